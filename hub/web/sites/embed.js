// The line for a site's pages, and a preview in which the real widget runs.

import { h } from '../chat/view/dom.js';
import { link } from '../chat/view/parts.js';
import { chatAddress } from './api.js';
import { button, card, checkbox, field, hint, line } from './dom.js';
import { sharingCards } from './sharing.js';
import { language, text } from './texts.js';

const COLOR = '#0b62d6';
const PLACES = ['bottom-right', 'bottom-left', 'top-right', 'top-left', 'inline'];

/**
 * A page of its own, because the widget goes into the corner of the page that it is in.
 * @param {string} markup
 */
const previewPage = (markup) => `<!doctype html><html lang="${language}"><title>${text('preview')}</title><link rel="stylesheet" href="front/site.css">
  <main><h1>${text('your-page')}</h1>${markup.replace(/ src="[^"]*"/, ' src="embed.js"')}</main>`;

/** @type {import('./api.js').Panel} */
export async function embed(site) {
  const code = h('textarea', { id: 'line', className: 'code', rows: 5, readOnly: true, ariaLabel: text('your-line') });
  const preview = h('iframe', { title: text('preview'), className: 'preview' });
  const [color, perPage] = [h('input', { type: 'color', value: COLOR }), checkbox(false)];
  const place = h('select', {}, ...PLACES.map((value) => new Option(text(value), value)));

  function draw() {
    const isInline = place.value === 'inline';
    const looks = [
      color.value !== COLOR && ` data-color="${color.value}"`,
      isInline ? ' data-target="#chat"' : place.value !== PLACES[0] && ` data-position="${place.value}"`,
    ].filter(Boolean).join('');
    const markup = (/** @type {string} */ more) => (isInline ? '<div id="chat"></div>\n' : '') + site.embed.replace(/ async><\/script>$/, (end) => looks + more + end);
    code.value = markup(perPage.checked ? ' data-per-page="normalized"' : '');
    preview.srcdoc = previewPage(markup(''));
  }

  const copy = button(text('copy'), async () => {
    code.select();
    await navigator.clipboard?.writeText(code.value);
    return text(navigator.clipboard ? 'copied' : 'selected');
  }, '');
  const looks = h('div', { className: 'columns', onchange: draw }, field('color', color), field('place', place));
  perPage.onchange = draw;
  draw();
  return [
    card('your-line', h('p', {}, text('embed-hint')), code, line(copy, link(chatAddress(`${site.id}/chat`), text('open-chat'))),
      ...(site.desk ? [] : [field('per-page', perPage), hint(text('per-page-hint')), hint(text('prefix-hint', `${site.id}/`))])),
    card('preview', looks, preview),
    ...await sharingCards(site),
  ];
}

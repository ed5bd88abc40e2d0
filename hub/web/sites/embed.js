// The line for a site's pages.

import { h } from '../chat/view/dom.js';
import { link } from '../chat/view/parts.js';
import { chatAddress } from './api.js';
import { card, checkbox, copyButton, field, hint, line } from './dom.js';
import { sharingCards } from './sharing.js';
import { text } from './texts.js';

/**
 * Returns the line with its choices. The site's appearance is not in it, so that a change needs no new line.
 * @param {import('./api.js').Site} site
 */
export function embedLine(site) {
  const code = h('textarea', { id: 'line', className: 'code', rows: 4, readOnly: true, ariaLabel: text('your-line') });
  const [inline, perPage] = [checkbox(false), checkbox(false)];

  function draw() {
    const more = (inline.checked ? ' data-target="#chat"' : '') + (perPage.checked ? ' data-per-page="url"' : '');
    code.value = (inline.checked ? '<div id="chat"></div>\n' : '') + site.embed.replace(/ async><\/script>$/, (end) => more + end);
  }

  inline.onchange = perPage.onchange = draw;
  draw();
  return {
    basics: [h('p', {}, text('embed-hint')), code, line(copyButton(code), link(chatAddress(`${site.id}/chat`), text('open-chat'))), field('inline', inline)],
    forPublicChat: [field('per-page', perPage), hint(text('per-page-hint')), hint(text('prefix-hint', `${site.id}/`))],
  };
}

/** @type {import('./api.js').Panel} */
export async function embed(site) {
  const { basics, forPublicChat } = embedLine(site);
  return [card('your-line', ...basics, ...(site.desk ? [] : forPublicChat)), ...await sharingCards(site)];
}

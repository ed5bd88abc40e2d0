// How a site's chat looks, beside a preview in which the real widget runs.

import { later } from '../chat/state/lifetime.js';
import { h } from '../chat/view/dom.js';
import { changeSettings, fetchSettings, uploadImage } from './api.js';
import { attempt, button, card, field, hint, line } from './dom.js';
import { settingsForm } from './fields.js';
import { logoOf } from './logo.js';
import { language, text } from './texts.js';

/** @typedef {import('./api.js').Site} Site */

/** The preview follows when a control has rested for this long. */
const RESTED_MS = 250;

/**
 * Returns a page of its own, because the widget goes into a corner of the page that it is in. It has the open chat and the button.
 * @param {Site} site
 * @param {import('./api.js').AllSettings} typed A line's own attributes come before what is stored, so these need not be saved.
 */
function previewPage(site, typed) {
  const page = document.implementation.createHTMLDocument(text('preview'));
  const looks = { color: typed.color || 'none', theme: typed.theme, position: typed.position, buttonText: typed.button_text };
  for (const place of [{ target: '#chat' }, {}]) {
    const script = page.createElement('script');
    script.setAttribute('src', 'embed.js');
    Object.assign(script.dataset, { forum: `${site.id}/chat`, title: site.settings.name, ...looks, ...place });
    page.head.append(script);
  }
  page.head.append(h('link', { rel: 'stylesheet', href: 'front/sites.css' }));
  // The chat is real, so nobody must write into it by mistake. `chat/state/inbox.js` recognises the preview by this element.
  page.body.append(h('main', {}, h('h1', {}, text('your-page')), h('div', { id: 'chat', inert: true })));
  Object.assign(page.documentElement, { lang: language, dir: document.dir, className: `sample ${typed.position}` });
  return `<!doctype html>${page.documentElement.outerHTML}`;
}

/**
 * A logo is stored as soon as it is chosen, because only the hub can show what becomes of the file.
 * @param {Site} site
 * @param {string} stored
 * @param {() => void} changed
 */
function logoParts(site, stored, changed) {
  const image = h('img', { className: 'logo', alt: text('logo') });
  const chooser = h('input', { type: 'file', accept: 'image/*' });
  const remove = button(text('remove'), () => save(''));
  const current = line(image, remove);

  /** @param {string} logo */
  function show(logo) {
    current.hidden = !logo;
    image.src = logo || 'favicon.svg';
  }

  /** @param {string} url */
  async function save(url) {
    show((await changeSettings(site.id, { logo: url })).logo);
    changed();
    return text('saved');
  }

  chooser.onchange = () => attempt(async () => {
    const [file] = chooser.files ?? [];
    chooser.value = '';
    return file ? save(await uploadImage(await logoOf(file))) : '';
  });
  show(stored);
  return [current, field('logo-file', chooser), hint(text('logo-hint'))];
}

/** @type {import('./api.js').Panel} */
export async function appearance(site) {
  const stored = await fetchSettings(site.id);
  const preview = h('div', { className: 'preview-place' });
  const { form, typed } = settingsForm(site.id, stored, ['color', 'theme', 'position', 'button_text']);
  let timer = 0;

  function draw() {
    // The panel may have been drawn again around an edited form.
    const shown = form.closest('.beside')?.querySelector('.preview-place') ?? preview;
    // A new page in the same frame would add an entry to the browser's history.
    shown.replaceChildren(h('iframe', { title: text('preview'), className: 'preview', srcdoc: previewPage(site, typed()) }));
  }

  form.addEventListener('input', () => {
    clearTimeout(timer);
    timer = later(draw, RESTED_MS);
  });
  draw();
  const cards = h('div', {}, card('brand', form, hint(text('appearance-hint'))), card('logo', ...logoParts(site, stored.logo, draw)));
  return [h('div', { className: 'beside' }, cards, card('preview', preview))];
}

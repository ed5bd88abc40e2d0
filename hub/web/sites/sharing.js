// The lines with which a site's own pages share their pictures, and what sharing has saved.

import { savingsSentence } from '../chat/core/savings.js';
import { h } from '../chat/view/dom.js';
import { call, savingsOf } from './api.js';
import { card, hint } from './dom.js';
import { language, text } from './texts.js';

const MESSAGES_SEARCHED = 100;
const PICTURES_OFFERED = 3;

/**
 * Returns the paths of a forum's newest pictures that browsers may share.
 * @param {string} forum
 */
async function newestPictures(forum) {
  const query = new URLSearchParams({ forum, limit: String(MESSAGES_SEARCHED) });
  /** @type {{ messages: { images?: { path: string, restricted?: boolean }[] }[] }} */
  const { messages } = await call('GET', `messages?${query}`).catch(() => ({ messages: [] }));
  const pictures = messages.flatMap(({ images }) => images ?? []).filter(({ restricted }) => !restricted);
  return [...new Set(pictures.map(({ path }) => path))].slice(0, PICTURES_OFFERED);
}

/**
 * None on a hub without sharing, and before the site's chat has a message.
 * @param {import('./api.js').Site} site
 */
export async function sharingCards({ id, desk, embed, settings }) {
  const savings = !desk && await savingsOf(`${id}/chat`);
  if (!savings) {
    return [];
  }
  const hub = / src="([^"]*)\/embed\.js"/.exec(embed)?.[1];
  const paths = await newestPictures(`${id}/chat`);
  const pictures = (paths.length ? paths : ['/ADDRESS-OF-YOUR-PICTURE']).map((path) => `<img data-assist-src="${hub}${path}" alt="">`);
  const value = [`<script src="${hub}/assist/embed.js" data-forum="${id}/chat" async></script>`, ...pictures].join('\n');
  return [card('sharing-title',
    h('p', {}, text('sharing-hint')),
    ...(settings.origins.length ? [] : [h('p', { id: 'sharing-origins', className: 'warning' }, text('sharing-origins'))]),
    h('textarea', { id: 'sharing-lines', className: 'code', rows: 5, readOnly: true, ariaLabel: text('sharing-title'), value }),
    hint(text('sharing-pictures')),
    h('p', { id: 'sharing-savings' }, savingsSentence(savings, text, language, Date.now())))];
}

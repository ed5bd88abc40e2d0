// The lines with which a site's own pages share their pictures, and what sharing has saved.

import { savingsSentence } from '../chat/core/savings.js';
import { h } from '../chat/view/dom.js';
import { savingsOf } from './api.js';
import { card } from './dom.js';
import { language, text } from './texts.js';

/**
 * None on a hub without sharing, and before the site's chat has a message.
 * @param {import('./api.js').Site} site
 */
export async function sharingCards({ id, desk, embed }) {
  const savings = !desk && await savingsOf(`${id}/chat`);
  if (!savings) {
    return [];
  }
  const hub = / src="([^"]*)\/embed\.js"/.exec(embed)?.[1];
  const value = `<script src="${hub}/assist/embed.js" data-forum="${id}/chat" async></script>\n<img data-assist-src="${hub}/ADDRESS-OF-YOUR-PICTURE" alt="">`;
  return [card('sharing-title',
    h('p', {}, text('sharing-hint')),
    h('textarea', { className: 'code', rows: 5, readOnly: true, ariaLabel: text('sharing-title'), value }),
    h('p', { id: 'sharing-savings' }, savingsSentence(savings, text, language, Date.now())))];
}

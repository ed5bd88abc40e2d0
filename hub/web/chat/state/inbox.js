// The conversation that this page shows in a site's inbox, which has the page in a frame.
//
// The inbox describes it on the frame's element. Only a page of the same origin can do that, so no link decides whom the team writes to.

import { asMessagePage } from '../core/arrival.js';
import { write } from './api.js';
import { personStore } from './storage.js';

/**
 * @typedef {import('./api.js').Answer} Answer
 * @typedef {object} Handover The inbox and the chat put these on the frame's element for one another.
 * @property {import('../core/retry.js').Envelope} [envelope]
 * @property {string[]} [pictures] The inbox has brought these from another hub.
 * @property {{ isBusy: () => boolean, hasUnstoredMessage: () => boolean, packPictures: () => Promise<string[]> }} [chat]
 *   The chat sets this when it begins to send.
 */

export const ownFrame = /** @type {HTMLElement & Handover | null} */ (window.frameElement);
const described = ownFrame?.dataset ?? {};

/** In the preview of the owners' page, the team sees the chat as visitors do. */
export const isPreview = Boolean(ownFrame?.ownerDocument.querySelector('#chat[inert]'));

export const inbox = {
  /** Its id; empty: the page is in no inbox. */
  conversation: described.conversation ?? '',
  visitor: Number(described.visitor ?? 0),
  /** Who the visitor was before they logged in; 0: nobody else. */
  guest: Number(described.guest ?? 0),
  /** At a desk, a conversation is a whole forum. In a public chat, it is the private messages between one visitor and the team. */
  isPrivate: described.kind === 'private',
};

/** Lists follow one another, so that none undoes a newer one. */
let newest = /** @type {Promise<unknown>} */ (Promise.resolve());

/** @returns {Promise<Answer>} */
async function listAll() {
  /** @type {import('../core/arrival.js').SiteMessage[]} */
  const all = [];
  for (let offset = 0; ; offset += 100) {
    const answer = await write('POST', 'site', { action: { show_conversation: { id: inbox.conversation, offset } } });
    if (!answer.value) {
      return answer;
    }
    all.push(...answer.value.messages);
    if (!answer.value.more) {
      return { ...answer, value: { ...asMessagePage(all), cursor: '' } };
    }
  }
}

/** A private conversation as one page of messages. It has no events of its own, so the page has no cursor. */
export function listConversation() {
  const listed = newest.then(listAll);
  newest = listed;
  return listed;
}

// The conversations of a public chat share its forum, but no draft and no read marker.
if (inbox.isPrivate) {
  personStore.prefix += `${inbox.conversation}/`;
}

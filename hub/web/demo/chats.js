// Shows the real chat of the sample forum or the sample desk, and reports when the user has written.
//
// The frames are made here and not by `embed.js`, so that no script of a hub runs in the page that has the token.
//
// The desk's frame continues the sample customer's session, which must not replace the user's own. So it is loaded from `localhost`,
// for which browsers keep separate storage inside this page. Its attribute `credentialless` ensures that in Chromium, whatever the settings.

import { byId } from '../chat/view/dom.js';

/**
 * @import { State } from './launcher.js'
 * @typedef {'forum' | 'desk'} Chat
 */

/** @type {Chat[]} */
const CHATS = ['forum', 'desk'];

/** @param {Chat} chat */
const frameOf = (chat) => /** @type {HTMLIFrameElement} */ (byId(chat));

/**
 * @param {Chat} chat
 * @param {State} state
 */
function addressOf(chat, state) {
  const desk = chat === 'desk' ? state.desk : null;
  const hub = desk ? state.hub.replace('127.0.0.1', 'localhost') : state.hub;
  const query = new URLSearchParams({
    uniqueFeedbackId: desk ? `${desk.id}/chat` : state.forum_name,
    title: desk ? 'Sample desk' : 'Sample forum',
    server: hub,
    clientremoteurl: `${location.origin}/`,
    widget: 'inline',
    lang: 'en',
    no_cookie: '1',
  });
  const fragment = desk ? `#${new URLSearchParams({ pass: desk.pass })}` : '';
  return `${hub}/search-secure.php?${query}${fragment}`;
}

/** @param {() => void} onWritten Is called when a new message has arrived in the forum. */
export function createChats(onWritten) {
  /** @type {Chat} */
  let chosen = 'forum';
  /** @type {State | null} */
  let latest = null;

  /** @param {State} state */
  function update(state) {
    latest = state;
    const shown = state.desk ? chosen : 'forum';
    byId('switch').hidden = !state.desk;
    for (const chat of CHATS) {
      frameOf(chat).hidden = chat !== shown;
      byId(`show-${chat}`).ariaPressed = String(chat === shown);
    }

    const address = addressOf(shown, state);
    if (frameOf(shown).getAttribute('src') !== address) {
      frameOf(shown).src = address;
    }
  }

  /** @param {Chat} chat */
  function choose(chat) {
    chosen = chat;
    if (latest) update(latest);
  }

  for (const chat of CHATS) {
    byId(`show-${chat}`).onclick = () => choose(chat);
  }
  window.addEventListener('message', ({ source, data }) => {
    // `isOwn` is not checked, because a visitor's first message can arrive before the chat knows their user id.
    if (source === frameOf('forum').contentWindow && data?.message) onWritten();
  });
  return { update, choose };
}

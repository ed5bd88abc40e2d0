// One conversation: who writes and from which page, and below that the chat page itself, in a frame.

import { h, isolated } from '../chat/view/dom.js';
import { link } from '../chat/view/parts.js';
import { ask, chatAddress, failed, isRefusal } from './api.js';
import { banButton } from './ban.js';
import { customerButtons } from './customer.js';
import { button, hint, line } from './dom.js';
import { markOf, nameOf } from './messages.js';
import { person } from './person.js';
import { language, text } from './texts.js';

/**
 * `ConversationInfo` of `sites.proto`.
 * @typedef {{ id: string, forum: string, user_id: number, name: string, page: string, at_s: number, done: boolean, answered: boolean,
 *   last_message_id: number, text: string, gets_mail: boolean, mail_refused: boolean, signed_on: boolean, sub: string, email: string, guest_id: number,
 *   found_message_id: number }} Conversation
 * @typedef {{ id: string, found_message_id?: number, pictures?: string[] }} Wanted Without a message's id, the first unread one is shown.
 * @typedef {HTMLIFrameElement & import('../chat/state/inbox.js').Handover & { isBroken?: boolean }} Frame
 */

/** A page beyond the last message: the reply has only what is known about the conversation. */
const NO_MESSAGES = 2 ** 31;

/**
 * `chat/state/inbox.js` reads what the element says.
 * @param {import('./api.js').Site} site
 * @param {Conversation} conversation
 * @param {Wanted} wanted
 */
function chatFrame(site, conversation, { found_message_id: found, pictures }) {
  const { id, forum, user_id: visitor, guest_id: guest = 0 } = conversation;
  /** @type {Frame} */
  const frame = h('iframe', { src: `${chatAddress(forum)}&theme=auto&lang=${language}${found ? `&mid=${found}` : ''}` });
  Object.assign(frame.dataset, { conversation: id, visitor, guest, kind: site.desk ? 'desk' : 'private' });
  frame.envelope = { site: site.id, conversation: id, forum, name: nameOf(conversation), author: person.user };
  frame.pictures = pictures;
  frame.onload = () => {
    // The page or its script has not arrived, so the next look makes a new frame.
    frame.isBroken = !frame.contentDocument?.querySelector('.in-inbox');
    if (frame.isBroken) {
      failed.emit();
    }
  };
  return frame;
}

/**
 * Returns the id of the conversation's last message if whoever is logged in wrote all that the page does not know yet, and otherwise `null`.
 * @param {string} site
 * @param {Conversation} known
 */
async function lastIdAfterOwnAnswers(site, known) {
  /** @type {{ messages: { id: number, user_id: number }[], conversations: Conversation[] }} */
  const { messages, conversations } = await ask(site, { show_conversation: { id: known.id } });
  // The newest message comes first. One that the hub cannot read now has no author, so it counts as somebody else's.
  const newCount = messages.findIndex(({ id }) => id === known.last_message_id);
  const areOwn = newCount > 0 && messages.slice(0, newCount).every((message) => message.user_id === person.user);
  return areOwn ? conversations[0].last_message_id : null;
}

/**
 * The hub refuses this if the conversation has a message that the page does not know yet. The page learns even of its user's own answers
 * a moment after the chat shows them, so it asks once more if nothing else is new.
 * @param {string} site
 * @param {Conversation} conversation
 */
export async function toggleDone(site, conversation) {
  const { id, done } = conversation;
  const resolveAt = (/** @type {number} */ lastId) => ask(site, { resolve_conversation: { id, done: !done, last_message_id: lastId } });
  try {
    await resolveAt(conversation.last_message_id);
  } catch (error) {
    const isConflict = isRefusal(error) && error.status === 409;
    const lastId = isConflict && await lastIdAfterOwnAnswers(site, conversation);
    if (!lastId) {
      throw error;
    }
    await resolveAt(lastId);
  }
}

/** @param {Conversation} conversation */
function factsOf({ sub, email, page, gets_mail: getsMail, mail_refused: isRefused }) {
  const facts = [
    sub && [`${text('customer-id')} `, h('code', {}, sub)],
    email && [h('a', { href: `mailto:${encodeURIComponent(email).replace('%40', '@')}`, dir: 'ltr' }, email)],
    page && [`${text('written-on')} `, Object.assign(link(page, page), { dir: 'ltr' })],
    [isRefused ? h('span', { className: 'failed' }, text('visitor-refused')) : text(getsMail ? 'gets-mail' : 'gets-no-mail')],
  ];
  return h('ul', { className: 'facts' }, ...facts.flatMap((fact) => (fact ? h('li', {}, ...fact) : [])));
}

/**
 * @param {import('./api.js').Site} site
 * @param {Wanted} wanted
 * @param {{ refresh: () => Promise<void>, close: () => Promise<void>, drop: () => Promise<void> }} inbox
 *   `close` steps back in the browser's history, and `drop` leaves a conversation that no longer exists.
 */
export function conversationView(site, wanted, inbox) {
  const { id } = wanted;
  const back = Object.assign(button('', inbox.close, 'plain back'), { ariaLabel: text('back'), title: text('back') });
  const [head, body] = [h('header', {}, line(back)), h('div', { className: 'chat' }, hint(text('connecting')))];
  const options = h('details', { className: 'menu' });
  /** @type {Conversation | undefined} */
  let info;
  /** @type {Frame | null} */
  let frame = null;
  let looks = 0;
  let answeredLook = 0;

  /**
   * @param {Conversation} now
   * @param {boolean} isTruncated
   */
  function drawHead(now, isTruncated) {
    const label = text(now.done ? 'reopen' : 'dismiss');
    const resolve = button(label, async () => {
      await toggleDone(site.id, now);
      await (now.done ? inbox.refresh() : inbox.close());
    }, `plain resolve${now.done ? ' reopen' : ''}`);
    // A phone shows a symbol in place of the label.
    resolve.ariaLabel = label;
    const hasMore = now.forum && !site.desk;
    options.replaceChildren(h('summary', { ariaLabel: text('more-options'), title: text('more-options') }, '⋯'), h('div', {},
      ...(hasMore ? [link(chatAddress(now.forum), text('open-chat'))] : []),
      ...customerButtons(site, now, inbox.drop),
      banButton(site.id, now, inbox.close)));
    head.replaceChildren(
      line(back, h('div', { className: 'person' }, h('h2', {}, h('bdi', {}, nameOf(now))), ...markOf(now)), resolve, options),
      factsOf(now),
      ...(hasMore && isTruncated ? [hint(text('older-in-chat', isolated(text('open-chat'))))] : []),
    );
  }

  async function refresh() {
    const look = ++looks;
    const reply = await ask(site.id, { show_conversation: { id, offset: NO_MESSAGES } });
    /** @type {Conversation} */
    const now = reply.conversations[0];
    // A newer look that is still under way is not waited for: the caller needs the frame now, to give it the focus.
    if (look < answeredLook) {
      return;
    }
    answeredLook = look;
    if (!frame?.isBroken && JSON.stringify(now) === JSON.stringify(info)) {
      return;
    }
    drawHead(now, reply.truncated);
    // A guest who logs in is another user from then on.
    if (now.forum !== info?.forum || now.user_id !== info.user_id || frame?.isBroken) {
      frame = now.forum ? chatFrame(site, now, frame?.chat ? { id } : wanted) : null;
      body.replaceChildren(frame ?? hint(text('deleted')));
    }
    frame?.setAttribute('title', text('answer-to', nameOf(now)));
    frame?.setAttribute('data-name', now.name);
    frame?.contentWindow?.postMessage('changed', window.location.origin);
    info = now;
  }

  return { id, element: h('section', { className: 'conversation' }, head, body), refresh, focus: () => frame?.focus(), chat: () => frame?.chat };
}

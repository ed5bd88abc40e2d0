// One conversation: who writes and from which page, and below that the chat page itself, in a frame.

import { h, isolated } from '../chat/view/dom.js';
import { link } from '../chat/view/parts.js';
import { ask, chatAddress } from './api.js';
import { button, hint, line } from './dom.js';
import { banButton, markOf, nameOf } from './messages.js';
import { language, text } from './texts.js';

/**
 * `ConversationInfo` of `sites.proto`.
 * @typedef {{ id: string, forum: string, user_id: number, name: string, page: string, at_s: number, done: boolean, answered: boolean,
 *   last_message_id: number, text: string, gets_mail: boolean, mail_refused: boolean, signed_on: boolean, sub: string, email: string, guest_id: number,
 *   found_message_id: number }} Conversation
 */

/** A page beyond the last message: the reply has only what is known about the conversation. */
const NO_MESSAGES = 2 ** 31;

/**
 * `chat/state/inbox.js` reads what the element says.
 * @param {import('./api.js').Site} site
 * @param {Conversation} conversation
 * @param {number} shownFirst A message's id; 0: the first unread one.
 */
function chatFrame(site, { id, forum, user_id: visitor, guest_id: guest = 0 }, shownFirst) {
  const frame = h('iframe', { src: `${chatAddress(forum)}&lang=${language}${shownFirst ? `&mid=${shownFirst}` : ''}` });
  Object.assign(frame.dataset, { conversation: id, visitor, guest, kind: site.desk ? 'desk' : 'private' });
  return frame;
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
 * @param {{ id: string, found_message_id?: number }} wanted
 * @param {{ refresh: () => Promise<void>, close: () => Promise<void> }} inbox
 */
export function conversationView(site, { id, found_message_id: found = 0 }, inbox) {
  const back = Object.assign(button('', inbox.close, 'plain back'), { ariaLabel: text('back'), title: text('back') });
  const [head, body] = [h('header', {}, line(back)), h('div', { className: 'chat' })];
  const options = h('details', { className: 'menu' });
  /** @type {Conversation | undefined} */
  let info;
  /** @type {HTMLIFrameElement | null} */
  let frame = null;
  let looks = 0;

  /**
   * @param {Conversation} now
   * @param {boolean} isTruncated
   */
  function drawHead(now, isTruncated) {
    const label = text(now.done ? 'reopen' : 'dismiss');
    const resolve = button(label, async () => {
      await ask(site.id, { resolve_conversation: { id, done: !now.done, last_message_id: now.last_message_id } });
      await (now.done ? inbox.refresh() : inbox.close());
    }, `plain resolve${now.done ? ' reopen' : ''}`);
    // A phone shows a symbol in place of the label.
    resolve.ariaLabel = label;
    const hasMore = now.forum && !site.desk;
    options.replaceChildren(h('summary', { ariaLabel: text('more-options'), title: text('more-options') }, '⋯'), h('div', {},
      ...(hasMore ? [link(chatAddress(now.forum), text('open-chat'))] : []), banButton(site.id, now, inbox.close)));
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
    if (look !== looks || JSON.stringify(now) === JSON.stringify(info)) {
      return;
    }
    drawHead(now, reply.truncated);
    // A guest who logs in is another user from then on.
    if (now.forum !== info?.forum || now.user_id !== info.user_id) {
      frame = now.forum ? chatFrame(site, now, found) : null;
      body.replaceChildren(frame ?? hint(text('deleted')));
    }
    frame?.setAttribute('title', text('answer-to', nameOf(now)));
    frame?.contentWindow?.postMessage('changed', window.location.origin);
    info = now;
  }

  return { id, element: h('section', { className: 'conversation' }, head, body), refresh, focus: () => frame?.focus() };
}

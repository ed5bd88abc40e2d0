// One conversation: its history, its page, and the field for the answer.

import { cleanName, isMadeUp } from '../chat/core/people.js';
import { h, isolated, isTouch } from '../chat/view/dom.js';
import { link } from '../chat/view/parts.js';
import { ask, call, chatAddress, collect, script } from './api.js';
import { button, hint, line, onSubmit } from './dom.js';
import { banButton, markRead, nameOf, renderMessage } from './messages.js';
import { text } from './texts.js';

/**
 * `ConversationInfo` of `sites.proto`.
 * @typedef {{ id: string, forum: string, user_id: number, name: string, page: string, at_s: number, done: boolean, answered: boolean,
 *   last_message_id: number, text: string, gets_mail: boolean }} Conversation
 */

/** @type {Map<string, string>} Unsent answers by their conversations, for as long as the page is open. */
const drafts = new Map();

export const forgetDrafts = () => drafts.clear();

/**
 * @param {string} id
 * @param {() => Conversation} current
 * @param {() => Promise<void>} sent
 */
function answerForm(id, current, sent) {
  const input = h('textarea', { rows: 2, required: true, dir: 'auto', value: drafts.get(id) ?? '', placeholder: text('write') });
  const name = h('input', { hidden: true, maxLength: 100, dir: 'auto', autocomplete: 'name', placeholder: text('your-name'), ariaLabel: text('your-name') });
  // Without a name, visitors would be answered by "Anon". If the hub does not say, the field stays away.
  script('session', {}).then(JSON.parse).then((own) => { name.hidden = Boolean(own.name) && !isMadeUp(own.name); }, () => {});
  const form = h('form', { className: 'answer' }, name, input, h('button', {}, text('send')));
  // The hub recognises by this key an answer that is sent again after an error.
  let key = '';
  input.oninput = () => drafts.set(id, input.value);
  input.onkeydown = (event) => {
    if (event.key === 'Enter' && !event.shiftKey && !event.isComposing && !isTouch()) {
      event.preventDefault();
      form.requestSubmit();
    }
  };
  onSubmit(form, async () => {
    const [{ forum, user_id: to }, typed] = [current(), input.value];
    await call('POST', 'messages', { forum, to, text: typed, name: cleanName(name.value), idempotency_key: key ||= `${Date.now()}-${Math.random()}` });
    // What was typed meanwhile stays.
    [key, input.value] = ['', input.value.startsWith(typed) ? input.value.slice(typed.length) : input.value];
    name.hidden ||= Boolean(cleanName(name.value));
    drafts.set(id, input.value);
    await sent();
  });
  return { form, input };
}

/**
 * @param {string} site
 * @param {string} id
 * @param {{ refresh: () => Promise<void>, close: () => Promise<void> }} inbox
 */
export function conversationView(site, id, inbox) {
  const [head, history] = [h('header', {}), h('div', { className: 'history', role: 'log', tabIndex: 0, ariaLabel: text('messages') })];
  /** @type {Conversation} */
  let info;
  let [pages, looks, shown] = [1, 0, ''];
  const { form, input } = answerForm(id, () => info, inbox.refresh);
  const older = button(text('show-older'), () => {
    pages += 1;
    return refresh();
  });

  function drawHead() {
    const resolve = button(text(info.done ? 'reopen' : 'dismiss'), async () => {
      await ask(site, { resolve_conversation: { id, done: !info.done, last_message_id: info.last_message_id } });
      await (info.done ? inbox.refresh() : inbox.close());
    });
    head.replaceChildren(
      line(button(text('back'), inbox.close, 'plain back'), h('h2', {}, h('bdi', {}, nameOf(info))), resolve),
      ...(info.page ? [h('p', { className: 'hint' }, `${text('written-on')} `, link(info.page, info.page))] : []),
      hint(text(info.gets_mail ? 'gets-mail' : 'gets-no-mail')),
      h('details', {}, h('summary', {}, text('more-options')), line(
        ...(info.forum ? [link(chatAddress(info.forum), text('open-chat'))] : []), banButton(site, info, inbox.close),
      )),
    );
    input.ariaLabel = text('answer-to', nameOf(info));
    form.hidden = !info.forum;
  }

  async function refresh() {
    const look = ++looks;
    const { items, reply } = await collect(site, (offset) => ({ show_conversation: { id, offset } }), 'messages', pages);
    // What is not shown must not count as read.
    if (look !== looks || !history.isConnected) {
      return;
    }
    const [before, isAtEnd] = [JSON.stringify(info), history.scrollHeight - history.scrollTop - history.clientHeight < 40];
    [info] = reply.conversations;
    if (JSON.stringify(info) !== before) {
      drawHead();
    }
    if (JSON.stringify(items) !== shown) {
      shown = JSON.stringify(items);
      const rows = items.map((message) => (message.unavailable ? hint(text('unavailable')) : renderMessage(message))).reverse();
      const top = reply.more ? [older] : reply.truncated ? [hint(text('older-in-chat', isolated(text('open-chat'))))] : [];
      history.replaceChildren(...top, ...(rows.length ? rows : [hint(text('deleted'))]));
      history.scrollTop = isAtEnd ? history.scrollHeight : history.scrollTop;
    }
    markRead(site, { message_ids: items.filter((message) => !message.unavailable).map((message) => message.id) });
  }

  return { id, element: h('section', { className: 'conversation' }, head, history, form), refresh, focus: () => input.focus() };
}

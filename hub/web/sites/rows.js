// The list of conversations. It keeps the focus in its place when rows come and go.

import { plainText } from '../chat/core/format.js';
import { h } from '../chat/view/dom.js';
import { avatar, renderTime } from '../chat/view/parts.js';
import { attempt } from './dom.js';
import { LIST_STEPS, moveByKeys, setTabStop } from './keys.js';
import { markOf, nameOf } from './messages.js';
import { describe, outbox } from './outbox.js';
import { briefly, text } from './texts.js';

/** @typedef {import('./conversation.js').Conversation} Conversation */

/**
 * @param {Conversation} conversation
 * @param {import('./outbox.js').Action | undefined} unsent This is the oldest of its actions that wait.
 */
function renderRow(conversation, unsent) {
  const { id, user_id: user, name, at_s: at, answered, done } = conversation;
  const state = unsent ? h('strong', { className: 'failed' }, `${text('not-sent')} · `) : answered && h('i', {}, `${text('answered')} · `);
  const excerpt = unsent?.change ? describe(unsent) : plainText(conversation.text, text('picture'));
  return h('button', { type: 'button', value: id, className: `row${answered || done ? '' : ' unanswered'}` },
    avatar({ user, shown: name || 'Anon 0' }),
    h('span', { className: 'by' }, h('b', {}, h('bdi', {}, nameOf(conversation))), ...markOf(conversation), renderTime(at, briefly(at))),
    h('span', { className: 'excerpt' }, state || '', h('bdi', {}, excerpt)));
}

/** @param {(conversation: Conversation) => Promise<void>} open */
export function createRows(open) {
  const element = moveByKeys(h('ul', { className: 'rows' }), (key) => LIST_STEPS[key]);
  /** @type {Conversation[]} */
  let shown = [];
  /** @type {HTMLButtonElement[]} */
  let rows = [];
  let drawn = '';
  const stopAt = () => Math.max(0, rows.findIndex((row) => row.tabIndex === 0));

  /**
   * @param {string | undefined} openId
   * @param {Conversation[]} [conversations]
   */
  function draw(openId, conversations = shown) {
    const unsent = outbox.overdue();
    const look = JSON.stringify([conversations, openId, unsent.map(({ number }) => number), new Date().getDate()]);
    if (look === drawn) {
      return;
    }
    const hadFocus = element.contains(document.activeElement);
    const at = stopAt();
    const stopId = (!hadFocus && openId) || shown[at]?.id;

    drawn = look;
    shown = conversations;
    rows = shown.map((one) => Object.assign(renderRow(one, unsent.find(({ envelope }) => envelope.conversation === one.id)), {
      ariaCurrent: one.id === openId ? 'true' : null,
      onclick: () => attempt(() => open(one)),
    }));
    element.replaceChildren(...rows.map((row) => h('li', {}, row)));

    // If a row has left the list, the next one takes its place.
    const stop = rows.find(({ value }) => value === stopId) ?? rows[at] ?? rows.at(-1);
    setTabStop(element, stop);
    if (hadFocus) {
      stop?.focus({ preventScroll: true });
    }
  }

  return {
    element,
    draw,
    focus: () => rows[stopAt()]?.focus(),
    focused: () => shown.find((_, at) => rows[at] === document.activeElement),
  };
}

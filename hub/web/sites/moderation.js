// What waits for a decision: held messages, reports, and private messages that are in no conversation.

import { h, isolated } from '../chat/view/dom.js';
import { ask, call, collect, isRefusal } from './api.js';
import { banButton } from './ban.js';
import { button, danger, hint, line, onSubmit } from './dom.js';
import { audienceOf, forumLink, nameOf, renderMessage } from './messages.js';
import { text } from './texts.js';

/**
 * @typedef {{ id: string, kind: string, forum: string, at_s: number, user_id: number, author: string, text: string, message_id: number,
 *   reason: string, state: string, signed_on: boolean, sub: string, private: boolean, recipient?: string }} Item
 * @typedef {(action: object) => Promise<void>} Act
 */

/**
 * Answers privately, in the item's forum. The number lets the hub recognise an answer that is sent again.
 * @param {Item} item
 * @param {Act} act
 */
function answerForm(item, act) {
  const name = nameOf({ ...item, name: item.author });
  const [input, number] = [h('input', { required: true, dir: 'auto', ariaLabel: text('answer-to', name) }), String(Date.now())];
  return onSubmit(h('form', {}, line(input, h('button', {}, text('send')))), async () => {
    await call('POST', 'messages', { forum: item.forum, text: input.value, idempotency_key: number, to: item.user_id, reply_to: item.message_id });
    await act({ dismiss: { id: item.id } });
  });
}

/**
 * @param {string} site
 * @param {Item} item
 * @param {() => Promise<void>} refresh
 */
function actions(site, item, refresh) {
  /** @type {Act} */
  const act = (action) => ask(site, action).then(refresh);
  const dismiss = (/** @type {string} */ name, className = 'plain') => button(text(name), () => act({ dismiss: { id: item.id } }), className);
  const ban = banButton(site, { user_id: item.user_id, name: item.author }, refresh);
  if (item.kind === 'held') {
    return [line(button(text('approve'), () => act({ approve: { id: item.id } }), ''), dismiss('discard', 'danger'), ban)];
  }
  if (item.state === 'deleted') {
    return [line(dismiss('dismiss'), ...(item.kind === 'report' ? [ban] : []))];
  }
  const remove = button(text('delete-one'), async () => {
    await call('DELETE', `messages/${item.message_id}?${new URLSearchParams({ forum: item.forum })}`).catch((error) => {
      // An earlier press, whose answer was lost, may have deleted it.
      if (!isRefusal(error) || error.status !== 404) {
        throw error;
      }
    });
    await act({ dismiss: { id: item.id } });
  }, 'danger');
  return item.kind === 'report' ? [line(dismiss('keep'), remove, ban)] : [...(item.user_id ? [answerForm(item, act)] : []), line(dismiss('dismiss'), ban)];
}

/**
 * @param {string} site
 * @param {Item} item
 * @param {() => Promise<void>} refresh
 */
function render(site, item, refresh) {
  const report = `${text('was-reported')}${item.reason ? `: “${isolated(item.reason)}”` : ''}`;
  const kind = item.kind === 'held' ? text(`held-${item.reason}`) : item.kind === 'report' ? report : text('private-message');
  const facts = [kind, audienceOf(item)].filter(Boolean).join(' · ');
  return h('li', {},
    h('p', { className: 'hint' }, facts, ...(item.forum ? [' · ', forumLink(site, item.forum)] : [])),
    renderMessage({ ...item, name: item.author }, item.state ? hint(text(item.state)) : undefined),
    ...actions(site, item, refresh));
}

/**
 * Keeps the items that come on the screen of a visible tab out of the next mail. The result takes all rows anew.
 * @param {string} site
 */
function watchReading(site) {
  /** @type {Map<Element, Item>} */
  let items = new Map();
  const told = new Set();
  const observer = new IntersectionObserver(async (entries) => {
    const seen = entries.flatMap(({ target, isIntersecting }) => (isIntersecting && items.get(target)) || []).filter(({ id }) => !told.has(id));
    if (seen.length && !document.hidden) {
      const messages = seen.filter(({ kind }) => kind === 'private').map((item) => item.message_id);
      // After a failure they are told with the next look.
      await ask(site, { mark_read: { items: seen.map(({ id }) => id), message_ids: messages } }).then(() => seen.forEach(({ id }) => told.add(id)), () => {});
    }
  }, { threshold: 0.1 });
  return (/** @type {Map<Element, Item>} */ now) => {
    items = now;
    observer.disconnect();
    items.forEach((_, row) => observer.observe(row));
  };
}

/**
 * @param {string} site
 * @param {() => Promise<void>} changed
 */
export function moderationView(site, changed) {
  const [list, empty] = [h('ul', {}), hint(text('moderation-empty'))];
  /** @type {Map<string, HTMLElement>} Rows that stay keep their focus, and what is typed into them. */
  let rows = new Map();
  let [pages, looks, isAimedAt] = [1, 0, false];
  const watch = watchReading(site);
  const more = button(text('find-more'), () => {
    pages += 1;
    return refresh();
  });
  const discardAll = danger(text('discard-all'), () => text('discard-all-question'), () => ask(site, { dismiss_held: {} }).then(changed));
  list.onpointerenter = ({ pointerType }) => { isAimedAt = pointerType === 'mouse'; };
  list.onpointerleave = () => { isAimedAt = false; };

  async function refresh() {
    const look = ++looks;
    const { items, reply } = await collect(site, (offset) => ({ list_moderation: { offset } }), 'inbox', { pages });
    if (look !== looks) {
      return;
    }
    const before = rows;
    rows = new Map(items.map((item) => [JSON.stringify(item), before.get(JSON.stringify(item)) ?? render(site, item, changed)]));
    before.forEach((row, key) => rows.has(key) || row.remove());
    // New items go below the others while a mouse is there, so that no click lands on another message.
    [...rows.values()].forEach((row, at) => row.parentNode || list.insertBefore(row, isAimedAt ? null : list.children[at] ?? null));
    [empty.hidden, more.hidden, discardAll.hidden] = [items.length > 0, !reply.more, items.filter(({ kind }) => kind === 'held').length < 2];
    watch(new Map([...rows].map(([key, row]) => [row, JSON.parse(key)])));
  }

  return { element: h('div', { className: 'moderation' }, empty, list, line(more, discardAll)), refresh };
}

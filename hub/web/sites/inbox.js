// The inbox: the conversations with visitors, open or done, and what waits for a moderator. It keeps itself current.

import { plainText } from '../chat/core/format.js';
import { h } from '../chat/view/dom.js';
import { avatar, renderTime } from '../chat/view/parts.js';
import { ask, collect } from './api.js';
import { conversationView } from './conversation.js';
import { attempt, button, hint } from './dom.js';
import { nameOf } from './messages.js';
import { moderationView } from './moderation.js';
import { dates, text } from './texts.js';

/**
 * @typedef {import('./conversation.js').Conversation} Conversation
 * @typedef {{ open: number, done: number, moderation: number }} Counts
 * @typedef {keyof Counts} Folder
 */

/** @type {Folder[]} */
const FOLDERS = ['open', 'done', 'moderation'];

/**
 * @param {string} site
 * @returns {Promise<Counts>}
 */
export const countsOf = async (site) => (await ask(site, { list_conversations: { offset: 2 ** 31 } })).counts;

/**
 * @param {Conversation} conversation
 * @param {boolean} isCurrent
 * @param {() => Promise<void>} open
 */
function renderRow(conversation, isCurrent, open) {
  const { id, user_id: user, name, at_s: at, answered, done } = conversation;
  const row = Object.assign(button('', open, `row${answered || done ? '' : ' unanswered'}`), { value: id, ariaCurrent: isCurrent ? 'true' : null });
  row.append(
    avatar({ user, shown: name || 'Anon 0' }),
    h('span', { className: 'by' }, h('b', {}, h('bdi', {}, nameOf(conversation))), renderTime(at, dates)),
    h('span', { className: 'excerpt' }, ...(answered ? [h('i', {}, `${text('answered')} · `)] : []), h('bdi', {}, plainText(conversation.text, text('picture')))),
  );
  return h('li', {}, row);
}

/**
 * @param {import('./api.js').Site} site
 * @param {string} wanted A conversation's id or a folder's name, from a link.
 * @param {(counts: Counts) => void} counted
 */
export function createInbox(site, wanted, counted) {
  const [filters, list, side] = [h('div', { className: 'filters' }), h('ul', { className: 'rows' }), h('div', { className: 'side' })];
  const [panes, element] = [h('div', { className: 'panes' }), h('div', { className: 'inbox' })];
  let folder = FOLDERS.find((name) => name === wanted) ?? 'open';
  let [pages, looks, drawn] = [1, 0, ''];
  const more = button(text('find-more'), () => {
    pages += 1;
    return refresh();
  });
  const moderation = moderationView(site.id, refresh);
  /** @type {ReturnType<typeof conversationView> | null} */
  let current = null;
  const buttons = FOLDERS.map((name) => button('', () => {
    [folder, pages] = [name, 1];
    return select('');
  }));

  /** @param {string} id Empty: none. */
  function place(id) {
    current = id ? conversationView(site.id, id, { refresh, close: () => select('') }) : null;
    window.history.replaceState(null, '', `#${site.id}/${id || folder}`);
    element.classList.toggle('reading', Boolean(current));
    element.replaceChildren(filters, folder === 'moderation' ? moderation.element : panes);
    panes.replaceChildren(side, current?.element ?? h('div', { className: 'conversation unchosen' }, hint(text('choose'))));
  }

  /** @param {string} id */
  async function select(id) {
    place(id);
    await refresh();
    (current ?? buttons[FOLDERS.indexOf(folder)]).focus();
  }

  /** @param {Conversation[]} conversations */
  function drawList(conversations) {
    const look = JSON.stringify([conversations, current?.id, folder]);
    if (look !== drawn) {
      drawn = look;
      const focused = list.contains(document.activeElement) && document.activeElement?.getAttribute('value');
      list.replaceChildren(...conversations.map((one) => renderRow(one, one.id === current?.id, () => select(one.id))));
      [...list.querySelectorAll('button')].find(({ value }) => value === focused)?.focus();
      side.replaceChildren(...(conversations.length ? [list, more] : [hint(text(folder === 'done' ? 'done-empty' : 'open-empty'))]));
    }
  }

  async function refresh() {
    const look = ++looks;
    const action = (/** @type {number} */ offset) => ({ list_conversations: { done: folder === 'done', offset } });
    const [{ items, reply }] = await Promise.all([
      collect(site.id, action, 'conversations', pages),
      // Its visitor may have been erased, or banned by a colleague.
      folder === 'moderation' ? moderation.refresh() : current?.refresh().catch((error) => attempt(() => Promise.reject(error))),
    ]);
    if (look === looks) {
      buttons.forEach((one, at) => Object.assign(one, {
        textContent: `${text(`folder-${FOLDERS[at]}`)} (${reply.counts[FOLDERS[at]]})`, ariaPressed: String(FOLDERS[at] === folder),
      }));
      more.hidden = !reply.more;
      drawList(items);
      counted(reply.counts);
    }
  }

  filters.append(...buttons);
  place(/^[0-9a-f]{32}$/.test(wanted) ? wanted : '');
  return { element, refresh };
}

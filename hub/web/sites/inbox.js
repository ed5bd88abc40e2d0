// The inbox: the conversations with visitors, open, done or found by a search, and what waits for a moderator.

import { plainText } from '../chat/core/format.js';
import { h } from '../chat/view/dom.js';
import { avatar, renderTime } from '../chat/view/parts.js';
import { collect } from './api.js';
import { conversationView } from './conversation.js';
import { attempt, button, hint, onSubmit } from './dom.js';
import { markOf, nameOf } from './messages.js';
import { moderationView } from './moderation.js';
import { briefly, text } from './texts.js';

/**
 * @typedef {import('./conversation.js').Conversation} Conversation
 * @typedef {import('./api.js').Counts} Counts
 */

const FOLDERS = /** @type {const} */ (['open', 'done', 'moderation']);
/** Conversations in a page of a search. */
const FOUND_STEP = 20;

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
    h('span', { className: 'by' }, h('b', {}, h('bdi', {}, nameOf(conversation))), ...markOf(conversation), renderTime(at, briefly(at))),
    h('span', { className: 'excerpt' }, ...(answered ? [h('i', {}, `${text('answered')} · `)] : []), h('bdi', {}, plainText(conversation.text, text('picture')))),
  );
  return h('li', {}, row);
}

/**
 * @param {import('./api.js').Site} site
 * @param {string} wanted A conversation's id or a folder's name, from a link.
 */
export function createInbox(site, wanted) {
  const [list, note] = [h('ul', { className: 'rows' }), Object.assign(hint(''), { role: 'status' })];
  const words = h('input', { type: 'search', dir: 'auto', maxLength: 100, enterKeyHint: 'search', placeholder: text('find'), ariaLabel: text('find') });
  let folder = FOLDERS.find((name) => name === wanted) ?? 'open';
  /** What was searched for; empty: the folder is shown. */
  let sought = '';
  let [pages, looks, drawn] = [1, 0, ''];
  /** @type {ReturnType<typeof conversationView> | null} */
  let current = null;

  const more = Object.assign(button(text('find-more'), () => {
    pages += 1;
    return refresh();
  }), { hidden: true });
  const buttons = FOLDERS.map((name) => button('', () => {
    [folder, pages, sought, words.value] = [name, 1, '', ''];
    return select(null);
  }));
  const search = onSubmit(h('form', { role: 'search' }, words), find);
  const side = h('div', { className: 'side' }, note, list, more);
  const moderation = moderationView(site.id, refresh);
  const unchosen = h('div', { className: 'conversation unchosen' }, hint(text('choose')));
  const element = h('div', { className: 'inbox' }, h('div', { className: 'filters' }, ...buttons, search), side, unchosen);

  /** @param {{ id: string, found_message_id?: number } | null} chosen */
  function place(chosen) {
    const isModerating = folder === 'moderation' && !sought;
    current = chosen && conversationView(site, chosen, { refresh, close: () => select(null) });
    window.history.replaceState(null, '', `#${site.id}/${chosen?.id ?? folder}`);
    buttons.forEach((one, at) => { one.ariaPressed = String(FOLDERS[at] === folder && !sought); });
    element.classList.toggle('reading', Boolean(current));
    side.hidden = isModerating;
    element.lastElementChild?.replaceWith(isModerating ? moderation.element : current?.element ?? unchosen);
  }

  /** @param {Conversation | null} chosen */
  async function select(chosen) {
    place(chosen);
    await refresh();
    (current ?? (sought ? words : buttons[FOLDERS.indexOf(folder)])).focus();
  }

  function find() {
    [sought, pages] = [words.value.trim(), 1];
    return select(null);
  }

  /** @param {Conversation[]} conversations */
  function drawList(conversations) {
    const look = JSON.stringify([conversations, current?.id, new Date().getDate()]);
    if (look !== drawn) {
      drawn = look;
      const focused = list.contains(document.activeElement) && document.activeElement?.getAttribute('value');
      list.replaceChildren(...conversations.map((one) => renderRow(one, one.id === current?.id, () => select(one))));
      [...list.querySelectorAll('button')].find(({ value }) => value === focused)?.focus();
    }
  }

  async function refreshList() {
    const look = ++looks;
    const { items, reply } = await (sought
      ? collect(site.id, (offset) => ({ search_conversations: { q: sought, offset } }), 'conversations', { pages, step: FOUND_STEP })
      : collect(site.id, (offset) => ({ list_conversations: { done: folder === 'done', offset } }), 'conversations', { pages }));
    if (look === looks) {
      more.hidden = !reply.more;
      const none = items.length ? '' : text(sought ? 'nothing-found' : `${folder}-empty`);
      note.textContent = reply.unsearched ? `${none} ${text('unsearched')}` : none;
      drawList(items);
    }
  }

  async function refresh() {
    // The visitor of the current conversation may have been erased, or banned by a colleague.
    await (side.hidden ? moderation.refresh() : Promise.all([refreshList(), current?.refresh().catch((error) => attempt(() => Promise.reject(error)))]));
  }

  /** @param {Counts} counts */
  const showCounts = (counts) => buttons.forEach((one, at) => { one.textContent = `${text(`folder-${FOLDERS[at]}`)} (${counts[FOLDERS[at]]})`; });

  words.oninput = () => !words.value && sought && attempt(find);
  place(/^[0-9a-f]{32}$/.test(wanted) ? { id: wanted } : null);
  // A search is not repeated with each event: it may be through thousands of conversations.
  return { element, showCounts, refresh: async () => (sought ? current?.refresh() : refresh()) };
}

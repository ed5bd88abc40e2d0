// Searches all messages of the forum. With every third page the hub tells the hashes of the next two, so that other readers can send them.

import { messageOf } from '../core/timeline.js';
import { read, refusalOf } from '../state/api.js';
import { feed } from '../state/feed.js';
import { page, text } from '../state/page.js';
import { button, byId, dialogById, h, icon, inputById, say } from './dom.js';
import { media } from './media.js';
import { audienceLabel, badgeOf, nameOf, renderWords } from './message.js';
import { avatar, renderTime } from './parts.js';
import { deleted, labelModeration, moderate } from './moderation.js';
import { flash, goTo, loadUpTo } from './reading.js';

/** A message that is too old for the chat's list is shown with so many messages on each side. */
const NEIGHBOURS = 10;

const dialog = dialogById('search');
const [words, more] = ['search-words', 'search-more'].map(inputById);
const [said, found] = ['search-said', 'found'].map(byId);
const dates = new Intl.DateTimeFormat(page.language, { dateStyle: 'medium', timeStyle: 'short' });

/** @param {string} sought */
const newSearch = (sought) => ({ sought, pages: 0, mayLack: false, expected: /** @type {import('./media.js').Resource[]} */ ([]) });
let current = newSearch('');
/** This is the id of the result that was pressed last, until the dialog closes. */
let pressed = 0;

/** @param {import('../core/timeline.js').Message} message */
function render(message) {
  const { author, isPrivate, at } = message;
  const control = button('icon moderate', () => moderate(message), icon('shield'));
  labelModeration(control, message);
  const by = h('div', { className: 'by' }, h('b', {}, nameOf(author)), ...badgeOf(author), ...(isPrivate ? [audienceLabel(message)] : []), renderTime(at, dates), control);
  const item = h('li', { className: isPrivate ? 'message whisper' : 'message' }, avatar(author), by, renderWords(message));
  item.dataset.id = String(message.id);
  // The whole result takes a press, and its time is the button for the keyboard.
  const time = /** @type {HTMLElement} */ (by.querySelector('time'));
  time.replaceWith(h('button', { type: 'button', className: 'link' }, time.cloneNode(true)));
  item.onclick = ({ target, detail }) => {
    const hasOwnAction = /** @type {Element} */ (target).closest('a, video, audio, button:not(.link)');
    const isSelecting = detail > 0 && document.getSelection()?.isCollapsed === false;
    if (!hasOwnAction && !isSelecting) {
      showAmongNeighbours(message.id);
    }
  };
  return item;
}

/**
 * Goes to a message in the chat's list. If it is too old for that, it and its neighbours take the place of the results.
 * @param {number} id
 */
async function showAmongNeighbours(id) {
  pressed = id;
  say(said, text('saving'));
  const isInList = await loadUpTo(id);
  const side = (/** @type {string} */ name) => read('messages', { [name]: id, limit: NEIGHBOURS });
  const answers = isInList ? [] : await Promise.all([side('after'), read(`messages/${id}`), side('before')]);
  if (pressed !== id) {
    return;
  }

  const failed = answers.find(({ value }) => !value);
  if (failed) {
    say(said, failed.status === 404 ? text('quote-missing') : refusalOf(failed), true);
    said.scrollIntoView({ block: 'center' });
  } else if (isInList) {
    say(said, '');
    dialog.close();
    goTo(id);
  } else {
    reset();
    found.append(...answers.flatMap(({ value }) => value.messages ?? value).reverse().map(messageOf).map(render));
    const item = /** @type {HTMLElement} */ (found.querySelector(`[data-id="${id}"]`));
    item.querySelector('button')?.focus();
    item.scrollIntoView({ block: 'center' });
    flash(item);
  }
}

const nextQuery = () => ({ q: current.sought, page: current.pages + 1 });

async function showNext() {
  const search = current;
  more.disabled = true;
  say(said, text('saving'));
  const answer = await media.search(nextQuery(), search.expected[0]);
  if (search !== current) {
    return;
  }
  more.disabled = false;
  if (!answer.value) {
    say(said, refusalOf(answer), true);
    return;
  }
  const { messages = [], unsearched, more: hasMore } = answer.value;
  const told = (answer.value.next ?? []).map((/** @type {{ sha256: string, size: number }} */ { sha256, size }) => ({ hash: sha256, size }));
  const next = told.length ? told : search.expected.slice(1);
  Object.assign(search, { pages: search.pages + 1, expected: next, mayLack: search.mayLack || unsearched });
  found.append(...messages.map(messageOf).map(render));
  more.hidden = !hasMore;
  const count = found.childElementCount;
  const sentence = count ? text('found', hasMore ? `${count}+` : count) : text('nothing-found');
  say(said, search.mayLack ? `${sentence} ${text('older-unsearched')}` : sentence);
  if (hasMore && next.length) {
    media.expectSearch(nextQuery(), next[0]);
  }
}

function reset() {
  current = newSearch(words.value.trim());
  pressed = 0;
  found.replaceChildren();
  more.hidden = true;
  say(said, '');
}

export function startSearch() {
  byId('search-form').addEventListener('submit', (event) => {
    event.preventDefault();
    reset();
    showNext();
  });
  // Escape empties the field before it closes the dialog.
  words.addEventListener('input', () => words.value || reset());
  more.addEventListener('click', showNext);
  feed.applied.on((changes) => changes.forEach((message, id) => found.querySelector(`[data-id="${id}"]`)?.replaceWith(...(message ? [render(message)] : []))));
  deleted.on(() => {
    reset();
    if (dialog.open && current.sought) {
      showNext();
    }
  });
  byId('search-open').addEventListener('click', () => {
    dialog.showModal();
    words.focus();
    words.select();
  });
  dialog.addEventListener('close', () => { pressed = 0; });
  byId('search-close').addEventListener('click', () => dialog.close());
}

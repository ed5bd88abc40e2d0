// What is unread: the line above it, the buttons that lead there, and what is read out. Also the way to older messages.

import { plainText } from '../core/format.js';
import { account } from '../state/account.js';
import { feed, timeline } from '../state/feed.js';
import { later, lifetime, listen } from '../state/lifetime.js';
import { page, text } from '../state/page.js';
import { noteSeen } from '../state/seen.js';
import { unread } from '../state/unread.js';
import { byId } from './dom.js';
import { list } from './list.js';
import { nameOf } from './message.js';
import { scroll } from './scroll.js';

/** @typedef {import('../core/timeline.js').Message} Message */

/** Somebody who listens is not talked over by a busy forum. */
const ANNOUNCE_EVERY_MS = 5000;

const [newest, forYou, more] = ['newest', 'for-you', 'more'].map(byId);
const title = document.title;

/** The message above which the line is. */
let line = 0;
/** The line stays after its messages are read, until there are new ones that the reader has not seen arrive. */
let isLineOld = true;
let isOpening = true;
/** Messages for the visitor to which the button has led. */
const visited = new Set();
/** @type {Message[]} */
let unheard = [];
let announcer = 0;

const isOnScreen = () => !scroll.isHidden() && document.visibilityState === 'visible';
const isWatching = () => scroll.isAtEnd && isOnScreen();
const addressed = () => unread.messages.filter((message) => account.isAddressed(message) && !visited.has(message.id));

/**
 * This runs on every scroll event, and setting even the same text would lay out the whole list again.
 * @param {HTMLElement} button
 * @param {string} label
 */
function setLabel(button, label) {
  if (button.textContent !== label) {
    button.textContent = label;
  }
}

function showCounts() {
  const [count, forVisitor] = [unread.count(), addressed().length];
  newest.hidden = scroll.isAtEnd || !(count || scroll.isFar());
  setLabel(newest, count ? text(count === 1 ? 'one-new' : 'many-new', count) : text('to-newest'));
  forYou.hidden = scroll.isAtEnd || !forVisitor;
  setLabel(forYou, text('for-you', forVisitor));
  if (!page.isFramed) {
    document.title = count ? `(${count}${forVisitor ? ' @' : ''}) ${title}` : title;
  }
}

/** @param {number} id */
function drawLine(id) {
  const [before, item] = [list.elementOf(line), list.elementOf(id)];
  line = id;
  if (before !== item || (item && !item.dataset.line)) {
    scroll.keep(() => {
      before?.removeAttribute('data-line');
      item?.setAttribute('data-line', text('new'));
    });
  }
}

function update() {
  if (!feed.isLoaded || (isOpening && (feed.gap || scroll.isHidden()))) {
    return;
  }
  const [first] = unread.messages;
  const isNews = first && isLineOld && (isOpening || !isWatching());
  const item = isOpening && first && list.scrollTo(first.id);
  drawLine(isNews ? first.id : line);
  isLineOld &&= !isNews;
  // The line has taken room above its message.
  if (item) {
    scroll.to(item);
  }
  isOpening = false;
  if (isWatching() && !feed.gap) {
    unread.markThrough(timeline.messages.at(-1));
    isLineOld = true;
  }
  if (isOnScreen()) {
    noteSeen(list.inView());
  }
  showCounts();
}

function announce() {
  if (unheard.length) {
    const [first] = unheard;
    byId('news').textContent = unheard.length === 1 ? `${nameOf(first.author)}: ${plainText(first.text, text('picture')).trim()}` : text('many-new', unheard.length);
  }
  announcer = unheard.length ? later(announce, ANNOUNCE_EVERY_MS) : 0;
  unheard = [];
}

/**
 * Loads older messages until the timeline has this one, or has no more room. Resolves with whether it is there.
 * @param {number} id
 */
export async function loadUpTo(id) {
  const target = timeline.byId.get(id) ?? await feed.find(id);
  while (target && !timeline.byId.has(id) && timeline.indexAfter(target) === 0 && await feed.readOlder());
  return timeline.byId.has(id);
}

/** @param {Element} item */
export const flash = (item) => item.animate({ backgroundColor: ['var(--flash)', 'var(--flash)', 'transparent'] }, 2000);

/**
 * Goes to a message, and resolves with whether it was found.
 * @param {number} id
 */
export async function goTo(id) {
  await loadUpTo(id);
  const item = list.scrollTo(id);
  if (item) {
    item.focus({ preventScroll: true });
    flash(item);
    update();
  }
  return Boolean(item);
}

/** Whoever writes has read all before. */
export function catchUp() {
  drawLine(0);
  scroll.toEnd();
  update();
}

function showOlder() {
  more.hidden = !feed.hasOlder || !feed.hasRoom();
  byId('older').hidden = !feed.hasOlder || feed.hasRoom();
}

list.drawn.on(() => {
  scroll.keep(showOlder);
  update();
});
unread.changed.on(showCounts);
listen(document, 'visibilitychange', update);
// A frame has no event for being shown.
new IntersectionObserver(() => lifetime.hasEnded() || update()).observe(byId('scroller'));
scroll.moved.on(() => {
  const last = list.messageAt(scroll.itemAt('bottom')?.previousElementSibling);
  // Passing a message that is for the visitor does not count as reading it.
  const [waiting] = addressed();
  const isPassed = waiting && last && timeline.indexAfter(waiting) < timeline.indexAfter(list.messageAt(scroll.itemAt('top')) ?? last);
  if (waiting && last && !isPassed && timeline.indexAfter(waiting) <= timeline.indexAfter(last)) {
    visited.add(waiting.id);
  }
  if (!isOpening && !isPassed) {
    unread.markThrough(last);
  }
  update();
});
feed.changed.on((arrived) => {
  unheard.push(...arrived.filter((message) => !account.wrote(message)));
  announcer ||= later(announce);
});

newest.addEventListener('click', () => {
  byId('scroller').focus({ preventScroll: true });
  scroll.toEnd();
  update();
});
forYou.addEventListener('click', () => {
  const [{ id }] = addressed();
  visited.add(id);
  goTo(id);
});
more.addEventListener('click', async () => {
  if (more.getAttribute('aria-busy') !== 'true') {
    more.setAttribute('aria-busy', 'true');
    more.textContent = text('saving');
    scroll.isAtEnd = false;
    await feed.readOlder();
    more.textContent = text('show-older');
    more.removeAttribute('aria-busy');
    scroll.isAtEnd = scroll.distance() < 2;
  }
});

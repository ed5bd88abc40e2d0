// Shows the timeline. Only messages near the view have an element, which lasts while its message is unchanged, so focus and selection stay.

import { plainText } from '../core/format.js';
import { shortened } from '../core/text.js';
import { handleOf } from '../core/people.js';
import { Signal } from '../core/signal.js';
import { compare } from '../core/timeline.js';
import { chooseRows } from '../core/windowing.js';
import { account } from '../state/account.js';
import { feed, timeline } from '../state/feed.js';
import { every, later, listen } from '../state/lifetime.js';
import { text } from '../state/page.js';
import { site } from '../state/site.js';
import { byId, h } from './dom.js';
import { gaps } from './gaps.js';
import { nameOf } from './message.js';
import { dayOf, group, personalise, renderRow } from './row.js';
import { scroll } from './scroll.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {import('./row.js').Row} Row
 */

/** Besides a screenful, so many messages on each side of the reader have an element. */
const REACH = 100;
/** In pixels. */
const ROW_HEIGHT_MIN = 24;
/** The list is drawn again when the reader has passed so many messages. */
const STEP = 10;
const CHECK_EVERY_MS = 15_000;

const element = byId('messages');
const empty = h('li', { className: 'empty' }, text('empty'));

/** @type {Map<number, Row>} */
const rows = new Map();
/** @type {Map<number, Message | null | undefined>} Quoted messages that the timeline lacks; `null`: deleted. */
const originals = new Map();
/** The timeline as it was last drawn. */
let shown = /** @type {Message[]} */ ([]);
/** The index in `shown` around which there are elements. */
let centre = 0;
/** It only grows, because a hidden frame has no height. */
let reach = REACH;
let timer = 0;

/** @param {Message} message */
export const excerptOf = (message) => shortened(plainText(message.text, text('picture')).trim(), 200);

/** @type {Set<Element>} */
const quotesInView = new Set();
const quotes = new IntersectionObserver((entries) => {
  entries.forEach(({ target, isIntersecting }) => (isIntersecting ? quotesInView.add(target) : quotesInView.delete(target)));
  findOriginals();
});

/** Asks for what the quotes in view refer to, unless the timeline has it. */
function findOriginals() {
  new Set([...quotesInView].map((quote) => list.messageAt(quote)?.replyTo)).forEach(async (id) => {
    if (id && !timeline.byId.has(id) && !originals.has(id)) {
      originals.set(id, undefined);
      const found = await feed.find(id);
      if (found !== undefined) {
        originals.set(id, found);
        list.draw();
      }
    }
  });
}

/** @param {Row} row */
function showQuote(row) {
  const { replyTo } = row.message;
  if (timeline.byId.has(replyTo)) {
    originals.delete(replyTo);
  }
  const original = timeline.byId.get(replyTo) ?? originals.get(replyTo);
  const quote = /** @type {HTMLElement} */ (row.element.querySelector('.quote'));
  quotes.observe(quote);
  if (original !== row.original) {
    row.original = original;
    const missing = original === null ? text('quote-missing') : '…';
    quote.replaceChildren(...(original ? [h('b', {}, nameOf(original.author)), ' ', h('span', { dir: 'auto' }, excerptOf(original))] : [missing]));
    personalise(row);
  }
}

/** The index in `shown` of the message at the top of the view, also where that is a gap. At the end, the last one. */
function indexInView() {
  if (scroll.isHidden() && !scroll.isAtEnd) {
    return centre;
  }
  const item = scroll.isAtEnd ? undefined : scroll.itemAt('top');
  const message = list.messageAt(item);
  return item && message ? shown.indexOf(message) - gaps.depthAt(item, scroll.edge('top')) : shown.length - 1;
}

/** The ids at the ends of the selected text. A selection that goes past the list ends with it. */
function selectedIds() {
  const selection = document.getSelection();
  const selected = selection?.isCollapsed ? [] : [...element.children].filter((item) => selection?.containsNode(item, true));
  return [selected[0], selected.at(-1)].map((item) => list.messageAt(item)?.id);
}

/** The ids of messages whose elements have a state that new ones would lack: the focus, a selection, a started player, a revealed picture. */
function idsInUse() {
  // A player that loads from other readers is in a frame.
  const begun = [...element.querySelectorAll('video, audio, iframe')].filter((one) => {
    const player = one instanceof HTMLIFrameElement ? one.contentDocument?.querySelector('video, audio') : one;
    return /** @type {HTMLMediaElement | undefined} */ (player)?.readyState;
  });
  return [...[document.activeElement, ...begun, ...element.querySelectorAll('.revealed')].map((one) => list.messageAt(one)?.id), ...selectedIds()];
}

/**
 * Makes or finds the element of a message, and puts it before another.
 * @param {number} at Its index in `shown`.
 * @param {HTMLElement | null} next
 */
function place(at, next) {
  const message = shown[at];
  let row = rows.get(message.id);
  if (row?.message !== message) {
    const old = row?.element;
    row = { message, element: renderRow(message) };
    rows.set(message.id, row);
    personalise(row);
    const hadFocus = old?.contains(document.activeElement);
    old?.remove();
    element.insertBefore(row.element, next);
    if (hadFocus) {
      row.element.focus({ preventScroll: true });
    }
  }
  if (row.before !== (shown[at - 1] ?? null)) {
    group(row, shown[at - 1]);
  }
  if (message.replyTo) {
    showQuote(row);
  }
  // Screen readers would count only the messages that have an element.
  return Object.assign(row.element, { ariaPosInSet: String(at + 1), ariaSetSize: String(shown.length) });
}

/**
 * Gives elements to the messages around one, and takes them from the others.
 * @param {Message | undefined} middle It may be gone from the timeline.
 * @param {number[]} [ids] These get elements too.
 * @returns {HTMLElement | undefined} The element in the middle.
 */
function reconcile(middle, ids = []) {
  const kept = new Set([...idsInUse(), scroll.heldId(), ...ids]);
  shown = timeline.messages;
  centre = Math.max(0, shown.findLastIndex((message) => !middle || compare(message, middle) <= 0));
  reach = Math.max(reach, REACH + window.innerHeight / ROW_HEIGHT_MIN);
  const { indexes, isComplete } = chooseRows(shown, { centre, reach, rendered: rows, kept });
  const chosen = new Set(indexes.map((at) => shown[at].id));
  for (const [id, row] of rows) {
    if (!chosen.has(id)) {
      row.element.remove();
      rows.delete(id);
    }
  }
  /** @type {import('./gaps.js').Gap[]} */
  const found = [];
  indexes.reduceRight((next, at, number) => {
    const [item, count] = [place(at, next), number && at - indexes[number - 1] - 1];
    if (count) {
      found.push({ item, count, side: at <= centre ? 'above' : 'below' });
    }
    return item;
  }, /** @type {HTMLElement | null} */ (null));
  gaps.replace(found);
  if (shown.length || !feed.isLoaded) {
    empty.remove();
  } else {
    element.append(empty);
  }
  clearTimeout(timer);
  timer = isComplete ? 0 : later(() => list.draw());
  return list.elementOf(shown[centre]?.id);
}

export const list = {
  /** Elements may have come or gone. */
  drawn: new Signal(),

  /** @param {number[]} [ids] Messages that get an element until the next time, however far they are from the view. */
  draw(ids) {
    scroll.update();
    const middle = scroll.isAtEnd ? undefined : shown[indexInView()];
    scroll.keep(() => reconcile(middle, ids));
    findOriginals();
    list.drawn.emit();
  },

  /**
   * Brings a message into view.
   * @param {number} id
   * @returns {HTMLElement | undefined} Its element, if the timeline has it.
   */
  scrollTo(id) {
    const message = shown.find((one) => one.id === id);
    const item = message && reconcile(message);
    if (item) {
      scroll.to(item);
    }
    return item;
  },

  /**
   * The element of the message so many further down, which is made if need be.
   * @param {Message} message
   * @param {number} step
   */
  neighbour(message, step) {
    const id = shown[shown.indexOf(message) + step]?.id;
    if (id && !rows.has(id)) {
      list.draw([id]);
    }
    return list.elementOf(id);
  },

  /**
   * Messages far from the view have none.
   * @param {number} id
   */
  elementOf: (id) => rows.get(id)?.element,

  /**
   * The message that an element is, or is in.
   * @param {EventTarget | null | undefined} target
   */
  messageAt: (target) => (target instanceof Element ? rows.get(Number(target.closest('#messages > li')?.getAttribute('data-id')))?.message : undefined),

  /** The messages of whose text a line is in view. */
  inView() {
    const [found, bottom] = [/** @type {Message[]} */ ([]), scroll.edge('bottom') - ROW_HEIGHT_MIN / 2];
    const isAbove = (/** @type {Element} */ item) => (item.querySelector('.words') ?? item).getBoundingClientRect().top < bottom;
    for (let item = /** @type {Element | null | undefined} */ (scroll.itemAt('top')); item && isAbove(item); item = item.nextElementSibling) {
      found.push(...[list.messageAt(item) ?? []].flat());
    }
    return found;
  },

  /** Who has written here, the latest first. */
  people() {
    const authors = timeline.messages.flatMap(({ author }) => (author.shown ? author : [])).reverse();
    return [...new Map(authors.map((author) => [handleOf(author), author])).values()];
  },
};

scroll.changed.on(() => {
  const passed = Math.abs(indexInView() - centre);
  // Near the end, drawing would pull the view to it.
  if (passed < (scroll.isAtEnd ? REACH : STEP)) {
    return;
  }
  // This task also paints the frame, so drawing gets one of its own. It cannot wait if it is behind already, or after a jump.
  if (timer || passed > REACH / 2) {
    list.draw();
  } else {
    timer = later(() => list.draw());
  }
});

// The browser copies after this event, and would leave out the selected messages that have no element.
listen(document, 'copy', () => {
  const [first, last] = selectedIds().map((id) => shown.findIndex((message) => message.id === id));
  if (first < last) {
    list.draw(shown.slice(first, last).map(({ id }) => id));
  }
});

feed.applied.on((changes) => changes.forEach((message, id) => originals.has(id) && originals.set(id, message)));
feed.relisted.on(() => originals.clear());
feed.changed.on(() => list.draw());

let identity = '';
account.changed.on(() => {
  const now = `${account.user} ${account.standing?.guests ?? ''} ${account.name}`;
  if (identity !== now) {
    identity = now;
    originals.clear();
    rows.forEach(personalise);
    list.draw();
  }
});

let staff = '[]';
site.changed.on(() => {
  if (staff !== JSON.stringify(site.status.staff)) {
    staff = JSON.stringify(site.status.staff);
    rows.forEach(personalise);
  }
});

let today = dayOf(Date.now() / 1000);
every(() => {
  if (today !== dayOf(Date.now() / 1000)) {
    today = dayOf(Date.now() / 1000);
    rows.forEach((row) => delete row.before);
    list.draw();
  }
  // The hub has not answered for these.
  originals.forEach((original, id) => original === undefined && originals.delete(id));
  findOriginals();
}, CHECK_EVERY_MS);

// Shows the timeline, grouped by author and day. An element lasts as long as its message is unchanged, so focus and selection stay.

import { format, plainText } from '../core/format.js';
import { handleOf } from '../core/people.js';
import { Signal } from '../core/signal.js';
import { continues } from '../core/timeline.js';
import { account } from '../state/account.js';
import { feed, timeline } from '../state/feed.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { byId, h } from './dom.js';
import { avatar, badgeOf, nameOf, privateLabel, renderTime, renderWords } from './message.js';
import { scroll } from './scroll.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {{ message: Message, element: HTMLElement, shownAt: number, before?: Message | null, original?: Message | null }} Row
 */

/** New elements in one task, so that a page of older messages blocks no input. */
const SLICE = 40;
/** Of somebody who types for longer, the browser is gone and could not say so. */
const TYPING_MS = 300_000;
const CHECK_EVERY_MS = 15_000;
/** What can take the focus in a message. */
export const CONTROLS = 'a, button, video, audio, iframe';

const element = byId('messages');
const empty = h('li', { className: 'empty' }, text('empty'));
const clock = new Intl.DateTimeFormat(page.language, { timeStyle: 'short' });
const calendar = new Intl.DateTimeFormat(page.language, { dateStyle: 'full' });
const recent = new Intl.RelativeTimeFormat(page.language, { numeric: 'auto' });

/** @type {Map<number, Row>} */
const rows = new Map();
/** @type {Map<number, Message | null | undefined>} Quoted messages that the timeline lacks; `null`: deleted. */
const originals = new Map();
/** Names of several words, by which mentions are marked. */
let longNames = /** @type {string[]} */ ([]);
let timer = 0;

/** @param {number} at */
const dayOf = (at) => new Date(1000 * at).setHours(0, 0, 0, 0);

/** @param {number} at */
function dayLabel(at) {
  const days = Math.round((dayOf(at) - dayOf(Date.now() / 1000)) / 86_400_000);
  const label = days === 0 || days === -1 ? recent.format(days, 'day') : calendar.format(Math.min(1000 * at, 2e14));
  return label[0].toUpperCase() + label.slice(1);
}

/** @param {Message} message */
export const excerptOf = (message) => plainText(format(message.tokens), text('picture')).trim().slice(0, 200);

/** @param {Message} message */
function render(message) {
  const { author, isTyping, isPrivate } = message;
  const name = author ? [h('button', { type: 'button', className: /^[ -ÿ]{0,16}$/.test(nameOf(author)) ? 'author' : 'author long', title: text('write-privately', nameOf(author)) }, nameOf(author))] : [];
  const by = h('div', { className: 'by' }, ...name, ...(isPrivate ? [privateLabel()] : []), ...(isTyping ? [] : [renderTime(message.at, clock)]));
  const item = h('li', { className: `message${isTyping ? ' typing' : ''}${isPrivate ? ' whisper' : ''}`, tabIndex: -1 }, avatar(author), by);
  item.dataset.id = String(message.id);
  if (message.replyTo) {
    item.append(h('button', { type: 'button', className: 'quote' }, '…'));
  }
  item.append(renderWords(isTyping ? [{ kind: 'text', text: text('typing') }] : message.tokens, longNames));
  if (message.isEdited) {
    item.append(h('span', { className: 'edited' }, text('edited')));
  }
  if (message.reactions.length) {
    item.append(h('div', { className: 'reactions' }, ...message.reactions.map(({ emoji, users }) => (
      h('button', { type: 'button', className: 'reaction', value: emoji }, `${emoji} ${users.length}`)
    ))));
  }
  // The list is one tab stop.
  item.querySelectorAll(CONTROLS).forEach((control) => control.setAttribute('tabindex', '-1'));
  return item;
}

/**
 * What depends on who the visitor is.
 * @param {Row} row
 */
function personalise({ message, element: item }) {
  item.querySelector('.role')?.remove();
  item.querySelector('.author')?.after(...badgeOf(message.author));
  item.classList.toggle('mine', account.wrote(message));
  item.classList.toggle('for-you', !message.isPrivate && account.isAddressed(message));
  item.querySelectorAll('.reaction').forEach((reaction, at) => {
    reaction.setAttribute('aria-pressed', String(message.reactions[at]?.users.includes(account.user)));
  });
}

/** @type {Set<Element>} */
const quotesInView = new Set();
const quotes = new IntersectionObserver((entries) => {
  entries.forEach(({ target, isIntersecting }) => (isIntersecting ? quotesInView.add(target) : quotesInView.delete(target)));
  findOriginals(false);
});

/**
 * Asks for what the quotes in view refer to, unless the timeline has it.
 * @param {boolean} isAgain Also for those that are known: they may have been edited or deleted since.
 */
function findOriginals(isAgain) {
  new Set([...quotesInView].map((quote) => list.messageAt(quote)?.replyTo)).forEach(async (id) => {
    if (id && !timeline.byId.has(id) && (isAgain || !originals.has(id))) {
      originals.set(id, originals.get(id));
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

/**
 * What depends on the message above.
 * @param {Row} row
 * @param {Message | undefined} before
 */
function group(row, before) {
  const isNewDay = !before || dayOf(before.at) !== dayOf(row.message.at);
  row.before = before ?? null;
  row.element.classList.toggle('goes-on', !isNewDay && continues(row.message, before));
  if (isNewDay) {
    row.element.dataset.day = dayLabel(row.message.at);
  } else {
    delete row.element.dataset.day;
  }
}

/** Returns whether all messages are shown. */
function reconcile() {
  const isHidden = (/** @type {Message} */ message) => message.isTyping
    && (account.wrote(message) || Date.now() - (rows.get(message.id)?.shownAt ?? Date.now()) > TYPING_MS);
  const shown = timeline.messages.filter((message) => !isHidden(message));
  for (const [id, row] of rows) {
    const message = timeline.byId.get(id);
    if (!message || isHidden(message)) {
      row.element.remove();
    }
    if (!message) {
      rows.delete(id);
    }
  }
  let [budget, next] = [SLICE, /** @type {HTMLElement | null} */ (null)];
  for (let at = shown.length - 1; at >= 0; at -= 1) {
    const message = shown[at];
    let row = rows.get(message.id);
    if (row?.message !== message) {
      if (--budget < 0) {
        return false;
      }
      const old = row?.element;
      row = { message, element: render(message), shownAt: Date.now() };
      rows.set(message.id, row);
      personalise(row);
      const hadFocus = old?.contains(document.activeElement);
      old?.remove();
      element.insertBefore(row.element, next);
      if (hadFocus) {
        row.element.focus({ preventScroll: true });
      }
    } else if (!row.element.isConnected) {
      element.insertBefore(row.element, next);
    }
    if (row.before !== (shown[at - 1] ?? null)) {
      group(row, shown[at - 1]);
    }
    if (message.replyTo) {
      showQuote(row);
    }
    next = row.element;
  }
  if (shown.length || !feed.isLoaded) {
    empty.remove();
  } else {
    element.append(empty);
  }
  return true;
}

export const list = {
  /** All messages of the timeline have their elements. */
  drawn: new Signal(),
  isDrawn: false,

  draw() {
    clearTimeout(timer);
    scroll.keep(() => { list.isDrawn = reconcile(); });
    if (list.isDrawn) {
      findOriginals(false);
      list.drawn.emit();
    } else {
      timer = window.setTimeout(list.draw);
    }
  },

  /** @param {number} id */
  elementOf: (id) => rows.get(id)?.element,

  /**
   * The message that an element is, or is in.
   * @param {EventTarget | null | undefined} target
   */
  messageAt: (target) => (target instanceof Element ? rows.get(Number(target.closest('#messages > li')?.getAttribute('data-id')))?.message : undefined),

  /** Who has written here, the latest first. */
  people() {
    const authors = timeline.messages.flatMap(({ author }) => author ?? []).reverse();
    return [...new Map(authors.map((author) => [handleOf(author), author])).values()];
  },
};

feed.changed.on(() => {
  longNames = [account.name, ...list.people().map(handleOf)].filter((name) => name.includes(' ')).slice(0, 200);
  list.draw();
});

let identity = '';
account.changed.on(() => {
  if (identity !== `${account.user} ${account.name}`) {
    identity = `${account.user} ${account.name}`;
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
setInterval(() => {
  if (today !== dayOf(Date.now() / 1000)) {
    today = dayOf(Date.now() / 1000);
    rows.forEach((row) => delete row.before);
    list.draw();
  } else if (timeline.messages.some((message) => message.isTyping)) {
    // Drawing walks every row, and only a mark of typing expires by itself.
    list.draw();
  }
  const [first, last] = [list.messageAt(scroll.itemAt('top')), list.messageAt(scroll.itemAt('bottom')) ?? timeline.messages.at(-1)];
  if (document.visibilityState !== 'visible') {
    return;
  }
  findOriginals(true);
  if (first && last) {
    feed.refresh(first, last);
  }
}, CHECK_EVERY_MS);

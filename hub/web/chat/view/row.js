// A message's element in the list, with what depends on the visitor and on the message above.

import { isLong } from '../core/text.js';
import { continues } from '../core/timeline.js';
import { account } from '../state/account.js';
import { inbox } from '../state/inbox.js';
import { page, text } from '../state/page.js';
import { h } from './dom.js';
import { audienceLabel, badgeOf, nameOf, renderWords } from './message.js';
import { avatar, renderTime } from './parts.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {{ message: Message, element: HTMLElement, before?: Message | null, original?: Message | null }} Row
 */

/** What can take the focus in a message. */
export const CONTROLS = 'a, button, video, audio, iframe';

const clock = new Intl.DateTimeFormat(page.language, { timeStyle: 'short' });
const calendar = new Intl.DateTimeFormat(page.language, { dateStyle: 'full' });
const recent = new Intl.RelativeTimeFormat(page.language, { numeric: 'auto' });

/** @param {number} at */
export const dayOf = (at) => new Date(1000 * at).setHours(0, 0, 0, 0);

/** @param {number} at */
function dayLabel(at) {
  const days = Math.round((dayOf(at) - dayOf(Date.now() / 1000)) / 86_400_000);
  const label = days === 0 || days === -1 ? recent.format(days, 'day') : calendar.format(Math.min(1000 * at, 2e14));
  return label[0].toUpperCase() + label.slice(1);
}

/** The ids of long messages that the visitor has opened. Their elements come and go. */
const unfolded = new Set();

/**
 * Folds or opens a long message.
 * @param {HTMLElement} item
 * @param {boolean} isOpen
 */
export function unfold(item, isOpen) {
  unfolded[isOpen ? 'add' : 'delete'](Number(item.dataset.id));
  item.classList.toggle('folded', !isOpen);
  Object.assign(item.querySelector('.fold') ?? {}, { textContent: text(isOpen ? 'fold' : 'unfold'), ariaExpanded: String(isOpen) });
}

/** @param {Message} message */
export function renderRow(message) {
  const { author } = message;
  // In the inbox of a public chat every message is private, so none is marked.
  const isPrivate = message.isPrivate && !inbox.isPrivate;
  const name = nameOf(author);
  const className = /^[ -ÿ]{0,16}$/.test(name) ? 'author' : 'author long';
  // Only a user can be written to.
  const isRecipient = author.user && !inbox.conversation;
  const signature = isRecipient ? h('button', { type: 'button', className, title: text('write-privately', name) }, name) : h('b', { className }, name);
  const by = h('div', { className: 'by' }, signature, ...(isPrivate ? [audienceLabel(message)] : []), renderTime(message.at, clock));
  const item = h('li', { className: isPrivate ? 'message whisper' : 'message', tabIndex: -1 }, avatar(author), by);
  item.dataset.id = String(message.id);
  if (message.replyTo) {
    item.append(h('button', { type: 'button', className: 'quote' }, '…'));
  }
  item.append(renderWords(message));
  if (isLong(message.text)) {
    item.append(h('button', { type: 'button', className: 'fold link' }));
    unfold(item, unfolded.has(message.id));
  }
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
export function personalise({ message, element: item }) {
  item.querySelector('.role')?.remove();
  item.querySelector('.author')?.after(...badgeOf(message.author));
  item.classList.toggle('mine', account.wrote(message));
  item.classList.toggle('for-you', !message.isPrivate && account.isAddressed(message));
  item.querySelectorAll('.reaction').forEach((reaction, at) => {
    reaction.setAttribute('aria-pressed', String(message.reactions[at]?.users.includes(account.user)));
  });
}

/**
 * What depends on the message above.
 * @param {Row} row
 * @param {Message | undefined} before
 */
export function group(row, before) {
  const isNewDay = !before || dayOf(before.at) !== dayOf(row.message.at);
  row.before = before ?? null;
  row.element.classList.toggle('goes-on', !isNewDay && continues(row.message, before));
  if (isNewDay) {
    row.element.dataset.day = dayLabel(row.message.at);
  } else {
    delete row.element.dataset.day;
  }
}

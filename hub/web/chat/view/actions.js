// What a reader does with a message, by pointer or keyboard. One toolbar moves to the message in question.

import { account } from '../state/account.js';
import { feed, timeline } from '../state/feed.js';
import { inbox } from '../state/inbox.js';
import { later } from '../state/lifetime.js';
import { outbox } from '../state/outbox.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { composer, recipientOf } from './composer.js';
import { button, byId, h, stepOf } from './dom.js';
import { list } from './list.js';
import { labelModeration, moderate } from './moderation.js';
import { goTo } from './reading.js';
import { CONTROLS, unfold } from './row.js';
import { scroll } from './scroll.js';

/** @typedef {import('../core/timeline.js').Message} Message */

const QUICK = ['👍', '❤️', '😂', '🎉', '😮', '😢'];
/** A second press within this time confirms a deletion. */
const CONFIRM_MS = 4000;

const scroller = byId('scroller');
const messages = byId('messages');
const toolbar = byId('actions');
const [picker, reactButton, replyButton, permalink, editButton, deleteButton, moderateButton] = /** @type {HTMLElement[]} */ ([...toolbar.children]);
let timer = 0;

/**
 * Leads to the site's own page where the widget is on one, because the hub lets no other page frame it.
 * @param {Message} message
 */
function linkTo({ id }) {
  const { desk, has_origins: hasOrigins } = site.status;
  const around = page.options.get('canonical') ?? page.options.get('clientremoteurl') ?? '';
  const host = hasOrigins && !desk && page.isFramed && page.options.has('widget') ? around : '';
  const query = new URLSearchParams({ uniqueFeedbackId: desk?.forum ?? page.forum, mid: String(id) });
  return /^https?:\/\//.test(host) ? `${host}#loop-chat?${query}` : `?${query}`;
}

/**
 * Shows an error below a message.
 * @param {Message} message
 * @param {string} error Empty: there is none.
 */
function report(message, error) {
  const item = list.elementOf(message.id);
  item?.querySelector('.refusal')?.remove();
  if (error && item) {
    item.appendChild(h('p', { className: 'refusal' }, error)).setAttribute('role', 'alert');
  } else if (error) {
    // Only messages near the view have elements.
    composer.complain(error);
  }
}

/** Marks the messages that have a change on its way. */
function markBusy() {
  for (const item of /** @type {HTMLCollectionOf<HTMLElement>} */ (messages.children)) {
    item.classList.toggle('busy', outbox.changesOf(Number(item.dataset.id)).length > 0);
  }
}

/**
 * @param {Message} message
 * @param {string} emoji
 */
function toggleReaction(message, emoji) {
  const isShown = message.reactions.some((reaction) => reaction.emoji === emoji && reaction.users.includes(account.user));
  const isOn = outbox.changesOf(message.id).findLast((change) => change.emoji === emoji)?.isOn ?? isShown;
  composer.change(message, { emoji, isOn: !isOn });
}

/** @param {Message} message */
function toggleFold(message) {
  const item = /** @type {HTMLElement} */ (list.elementOf(message.id));
  unfold(item, item.matches('.folded'));
  // The reader goes on in the message, and is not taken to its end.
  scroll.isAtEnd = scroll.distance() < 2;
  if (item.getBoundingClientRect().bottom < scroll.edge('top')) {
    scroll.to(item);
  }
}

/** @param {boolean} isAsked */
function askDeletion(isAsked) {
  clearTimeout(timer);
  deleteButton.classList.toggle('asked', isAsked);
  deleteButton.setAttribute('aria-label', text(isAsked ? 'delete-really' : 'delete'));
  timer = isAsked ? later(askDeletion, CONFIRM_MS, false) : 0;
}

/** @param {boolean} isOpen */
function showPicker(isOpen) {
  picker.hidden = !isOpen;
  reactButton.setAttribute('aria-expanded', String(isOpen));
}

/** @param {Event} event */
function attach({ target }) {
  const message = list.messageAt(target);
  const item = message && list.elementOf(message.id);
  if (!item || item === toolbar.parentElement) {
    return;
  }
  const [isOwn, mayChange] = [account.wrote(message), account.mayChange(message)];
  permalink.setAttribute('href', linkTo(message));
  const mayWrite = account.mayWrite();
  // The reply to a private message goes to its author.
  replyButton.hidden = !mayWrite || (message.isPrivate && !message.isNote && (isOwn || !message.author.user));
  editButton.hidden = !mayWrite || !mayChange;
  deleteButton.hidden = !(account.standing?.owner || site.isStaff() || mayChange);
  labelModeration(moderateButton, message);
  showPicker(false);
  askDeletion(false);
  item.append(toolbar);
}

/** @param {MouseEvent} event */
async function click({ target }) {
  const message = list.messageAt(target);
  const control = target instanceof Element ? target.closest('button') : null;
  if (!message || !control) {
    return;
  }
  if (control.matches('.author')) {
    composer.whisper(recipientOf(message.author));
  } else if (control.matches('.fold')) {
    toggleFold(message);
  } else if (control.matches('.quote')) {
    report(message, await goTo(message.replyTo) ? '' : text('quote-missing'));
  } else if (control.matches('.reaction, .emoji')) {
    list.elementOf(message.id)?.focus({ preventScroll: true });
    showPicker(false);
    toggleReaction(message, control.value);
  } else if (control === reactButton) {
    showPicker(Boolean(picker.hidden));
    picker.querySelector('button')?.focus();
  } else if (control === replyButton) {
    composer.reply(message);
  } else if (control === editButton) {
    composer.edit(message);
  } else if (control === moderateButton) {
    moderate(message);
  } else if (control === deleteButton) {
    const isConfirmed = control.matches('.asked');
    askDeletion(!isConfirmed);
    if (isConfirmed) {
      scroller.focus({ preventScroll: true });
      composer.change(message);
    }
  }
}

/**
 * Up and down lead through the messages, left and right through the controls of one.
 * @param {KeyboardEvent} event
 * @returns {Element | null | undefined}
 */
function nextFocus({ key, target }) {
  const message = list.messageAt(target);
  const item = message && list.elementOf(message.id);
  if (!item) {
    const isEntering = target === scroller && ['ArrowUp', 'ArrowDown', 'Enter'].includes(key);
    return isEntering ? scroll.itemAt('bottom') ?? messages.lastElementChild : null;
  }
  const controls = [...item.querySelectorAll(CONTROLS)].filter((control) => !control.closest('[hidden]'));
  const step = target instanceof HTMLMediaElement ? 0 : stepOf(key) || Number(key === 'Enter' && target === item);
  if (step) {
    const at = controls.indexOf(/** @type {Element} */ (target));
    return controls.at(at < 0 ? Math.min(0, step) : (at + step) % controls.length);
  }
  if (key === 'ArrowUp' || key === 'ArrowDown') {
    return list.neighbour(message, key === 'ArrowUp' ? -1 : 1);
  }
  return key === 'Escape' && target !== item ? item : null;
}

/** @param {number} id */
async function followLink(id) {
  if (!await goTo(id)) {
    composer.complain(text(feed.hasRoom() ? 'quote-missing' : 'older-elsewhere'));
  }
}

export function startActions() {
  let linked = Number(page.options.get('mid'));
  list.drawn.on(() => {
    // After the list has gone to the first unread message.
    // A guest's conversation is there only once they have taken the link's offer.
    if (linked && feed.isLoaded && (!page.resumeToken || timeline.byId.has(linked))) {
      later(followLink, 0, linked);
      linked = 0;
    }
  });
  [outbox.changed, list.drawn].forEach((signal) => signal.on(markBusy));
  // The forum's own page does not show a private conversation to all of the team.
  permalink.hidden = inbox.isPrivate;
  picker.append(...QUICK.map((emoji) => Object.assign(button('emoji', () => {}, emoji), { value: emoji, tabIndex: -1 })));
  scroller.addEventListener('click', click);
  scroller.addEventListener('pointerover', (event) => picker.hidden && attach(event));
  scroller.addEventListener('focusin', (event) => {
    attach(event);
    // Shift+Tab in a message leaves the list.
    scroller.tabIndex = list.messageAt(event.target) ? -1 : 0;
  });
  scroller.addEventListener('focusout', ({ relatedTarget }) => {
    scroller.tabIndex = 0;
    showPicker(!picker.hidden && relatedTarget instanceof Node && toolbar.contains(relatedTarget));
  });
  scroller.addEventListener('keydown', (event) => {
    // A pointer that rests on the list takes the toolbar to whatever scrolls under it.
    attach(event);
    const end = event.shiftKey ? null : { Home: messages.firstElementChild, End: messages.lastElementChild }[event.key];
    const next = end ?? nextFocus(event);
    if (next instanceof HTMLElement) {
      event.preventDefault();
      next.focus();
    }
    // The browser's own smooth scroll would aim at an end whose place is only estimated.
    if (end) {
      scroller.scrollTop = event.key === 'End' ? scroller.scrollHeight : 0;
    }
  });
  // Some browsers give a pressed button no focus, which would close the picker under the pointer.
  toolbar.addEventListener('mousedown', (event) => event.preventDefault());
  // The visitor's rights may have changed.
  const reattach = () => {
    const target = toolbar.parentElement;
    if (!toolbar.contains(document.activeElement)) {
      toolbar.remove();
      attach(/** @type {Event} */ ({ target }));
    }
  };
  account.changed.on(reattach);
  let role = '';
  site.changed.on(() => {
    if (role !== site.status.role + site.status.site) {
      role = site.status.role + site.status.site;
      reattach();
    }
  });
}

// The dialog in which moderators ban, delete and pin, and visitors report and block; and what the site says above and below the list.

import { BAN_SECONDS } from '../core/bans.js';
import { Signal } from '../core/signal.js';
import { account } from '../state/account.js';
import { denialOf } from '../state/api.js';
import { feed, timeline } from '../state/feed.js';
import { outbox } from '../state/outbox.js';
import { page, text } from '../state/page.js';
import { person } from '../state/person.js';
import { site } from '../state/site.js';
import { composer } from './composer.js';
import { body, button, byId, dialogById, durationOf, h, inputById, say } from './dom.js';
import { excerptOf } from './list.js';
import { nameOf, privateLabel } from './message.js';
import { goTo } from './reading.js';
import { scroll } from './scroll.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {{ id: string, kind: string, user_id: number, author: string, private?: boolean, recipient?: string, text: string }} InboxItem
 */

const SLOW_SECONDS = [5, 15, 30, 60, 300];

const dialog = dialogById('moderation');
const [said, choices, pinned] = ['moderation-said', 'moderation-choices', 'pinned'].map(byId);
const [withAddress, withAliases, reason] = ['ban-address', 'delete-aliases', 'report-reason'].map(inputById);
const slowMode = inputById('slow-mode');
const length = Object.assign(document.createElement('select'), { id: 'ban-length' });

/** @type {number[]} These users may be the same person as the author whom the dialog is about. */
let aliases = [];
/** This counts how often the dialog has been opened, so that a late answer is not taken for that of a later request. */
let openings = 0;
/** This says why the previous run has ended, until the visitor writes. */
let farewell = person.handover.isInSettings ? '' : person.handover.said;

/** Messages have been deleted from the dialog. */
export const deleted = new Signal();

/**
 * Shows or hides a message's button for the dialog.
 * @param {HTMLElement} control
 * @param {Message} message
 */
export function labelModeration(control, message) {
  const isVisitors = !site.roleOf(message.author.user) && !account.wrote(message);
  control.hidden = site.isStaff() ? !isVisitors && !site.status.site : !site.status.site || account.wrote(message);
  control.setAttribute('aria-label', control.title = text(site.isStaff() ? 'moderate' : 'report-or-block'));
}

/**
 * Sets what the dialog shows, and does not open it: its reader may have closed it while a request was under way.
 * @param {string} title
 * @param {string} excerpt
 * @param {string[]} parts The ids of the fields to show.
 * @param {HTMLElement[]} controls
 */
function fill(title, excerpt, parts, controls) {
  byId('moderation-title').textContent = title;
  byId('moderation-excerpt').textContent = excerpt;
  ['ban-fields', 'report-fields'].forEach((id) => { byId(id).hidden = !parts.includes(id); });
  choices.replaceChildren(...controls);
  say(said, '');
}

function open() {
  openings += 1;
  if (!dialog.open) {
    dialog.showModal();
  }
}

/** Notes that a request begins. Before its answer comes, the reader may close the dialog, or open it for something else. */
function beginRequest() {
  const opening = openings;
  const title = byId('moderation-title').textContent ?? '';
  const isCurrent = () => opening === openings;
  /**
   * Says how the request has ended. An error or an unfinished deletion opens the dialog again, so that nobody misses it.
   * @param {string} error
   * @param {string} success The name of the text that is shown if there is no error.
   */
  const conclude = (error, success) => {
    const sentence = error || text(success);
    const mustBeSeen = Boolean(error) || success === 'still-deleting';
    if (isCurrent() || mustBeSeen) {
      say(said, isCurrent() ? sentence : `${title}: ${sentence}`, Boolean(error));
    }
    if (mustBeSeen && !dialog.open) {
      dialog.showModal();
      // On the button that closes the dialog, the next space of somebody who is typing would dismiss it.
      said.focus();
    }
  };
  return { title, isCurrent, conclude };
}

/**
 * A button that makes a request. Afterwards the dialog says so, and offers only what undoes it.
 * @param {string} name Of its text.
 * @param {() => object} action
 * @param {() => HTMLElement[]} [undo]
 */
function choice(name, action, undo = () => []) {
  const control = button(name, async () => {
    const { title, isCurrent, conclude } = beginRequest();
    say(said, text('saving'));
    const { reply, error } = await site.act(action());
    if (!error && isCurrent()) {
      fill(title, '', [], undo());
      byId('moderation-close').focus();
    }
    if (!error && name.includes('delete')) {
      deleted.emit();
    }
    conclude(error, reply?.pending ? 'still-deleting' : name === 'report' ? 'reported' : 'done');
  }, text(name));
  return control;
}

/** @param {Message} message */
function staffChoices(message) {
  const user = { user_id: message.author.user };
  const ban = (/** @type {object} */ more) => () => ({ ban: { ...user, seconds: Number(length.value), address: withAddress.checked, ...more } });
  const unban = () => [choice('unban', () => ({ unban: user }))];
  const chosenAliases = () => (withAliases.checked ? { also_user_ids: aliases } : {});
  // User 0 stands for all robots, so the buttons must say that.
  const robots = [choice('ban-robots', ban({ address: false }), unban), choice('delete-robots', () => ({ delete_messages: user }))];
  const about = !user.user_id ? robots : site.roleOf(user.user_id) ? [] : [
    choice('ban-and-delete', () => ban({ delete_messages: true, ...chosenAliases() })(), unban),
    choice('ban', ban({}), unban),
    choice('mute', ban({ mute: true }), unban),
    choice('delete-all', () => ({ delete_messages: { ...user, ...chosenAliases() } })),
  ];
  const isPinned = site.status.pinned_message_id === message.id;
  const pin = choice(isPinned ? 'unpin' : 'pin', () => ({ pin: { message_id: isPinned ? 0 : message.id } }));
  const deleteOne = button('delete-one', () => {
    composer.change(message);
    dialog.close();
  }, text('delete-one'));
  return [...about, deleteOne, ...(site.status.site && !message.isPrivate ? [pin] : [])];
}

/** @param {Message} message */
function visitorChoices(message) {
  const user = message.author.user;
  /** @returns {HTMLElement[]} */
  const block = () => {
    const isBlocked = site.status.blocked.includes(user);
    return [choice(isBlocked ? 'unblock' : 'block', () => ({ block: { user_id: user, remove: isBlocked } }), block)];
  };
  const report = choice('report', () => ({ report: { message_id: message.id, reason: reason.value } }));
  return [report, ...(user && account.user && !site.roleOf(user) ? block() : [])];
}

/**
 * Says whom else a ban would cover, and offers to delete the messages of the user's aliases too.
 * @param {number} user
 */
async function showCovered(user) {
  const info = user ? (await site.ask({ show_user: { user_id: user } })).reply?.user : null;
  aliases = info?.alias_ids ?? [];
  withAliases.checked = false;
  byId('aliases-choice').hidden = !aliases.length;
  byId('aliases').textContent = aliases.length ? text('covers-aliases', `${aliases.length} (${info.alias_names.join(', ')}).`) : '';

  const others = info ? info.neighbours + info.aliases : 0;
  const sentences = [
    others && `${text('address-neighbours', others)}.`,
    info?.is_address_shared && text('address-shared'),
  ].filter(Boolean);
  Object.assign(byId('ban-covers'), { hidden: !sentences.length, textContent: sentences.join(' ') });
}

/** @param {Message} message */
export async function moderate(message) {
  reason.value = '';
  withAddress.disabled = !message.author.user;
  const fields = site.isStaff() ? (site.roleOf(message.author.user) ? [] : ['ban-fields']) : ['report-fields'];
  if (fields.includes('ban-fields')) {
    await showCovered(message.author.user);
  }
  fill(nameOf(message.author), excerptOf(message), fields, site.isStaff() ? staffChoices(message) : visitorChoices(message));
  open();
}

async function showBans() {
  /** @type {{ user_id: number, name: string }[]} */
  const bans = [];
  for (let more = true; more;) {
    const { reply, error } = await site.act({ list_bans: { offset: bans.length } });
    if (error) {
      say(byId('settings-said'), error, true);
      return;
    }
    bans.push(...reply.bans);
    more = reply.more;
  }
  const rows = bans.map(({ user_id: user, name }) => (
    h('div', { className: 'line' }, h('bdi', {}, nameOf({ shown: name || 'Anon 0', user })), choice('unban', () => ({ unban: { user_id: user } })))
  ));
  fill(text('banned-people'), rows.length ? '' : text('nobody-banned'), [], rows);
  open();
}

/** @param {InboxItem} item */
function renderInboxItem({ id, kind, user_id: user, author, private: isPrivate, recipient, text: words = '' }) {
  /** @type {(name: string, action: object) => HTMLElement} */
  const decision = (name, action) => button(name, async () => {
    const { isCurrent, conclude } = beginRequest();
    const { error } = await site.act(action);
    const listed = await site.ask({ list_inbox: {} });
    if (isCurrent()) {
      fillInbox(listed);
      byId('moderation-close').focus();
    }
    conclude(error || listed.error, 'done');
  }, text(name));
  const decisions = kind === 'held' ? [decision('approve', { approve: { id } }), decision('discard', { dismiss: { id } })] : [decision('dismiss', { dismiss: { id } })];
  const label = kind === 'private' ? '' : text(kind === 'held' ? 'for-approval' : 'was-reported');
  const reader = recipient ? nameOf({ shown: recipient, user: 0 }) : text('owners');
  const audience = isPrivate || kind === 'private' ? privateLabel(reader) : '';
  const quote = h('div', { className: 'words', dir: 'auto' }, h('b', {}, h('bdi', {}, nameOf({ shown: author || 'Anon 0', user }))), ': ', words || text('quote-missing'));
  return h('div', { className: 'inbox-item' }, h('p', {}, label, ' ', audience), quote, h('div', { className: 'line' }, ...decisions));
}

/**
 * Shows the newest items of the whole site. The site's own page has the others, and more ways to deal with them.
 * @param {{ reply?: { inbox?: InboxItem[] }, error: string }} listed
 */
function fillInbox({ reply, error }) {
  const items = (reply?.inbox ?? []).map(renderInboxItem);
  const manage = h('a', { href: site.managePage(), target: '_blank', rel: 'noopener' }, text('manage-site'));
  fill(text('moderation'), items.length || error ? '' : text('inbox-empty'), [], [...items, manage]);
  say(said, error, true);
}

async function showInbox() {
  fillInbox(await site.ask({ list_inbox: {} }));
  open();
  byId('moderation-close').focus();
}

function showSlowMode() {
  const now = site.status.slow_mode_s;
  const offered = [...new Set([0, now, ...SLOW_SECONDS])].sort((one, other) => one - other);
  slowMode.replaceChildren(...offered.map((seconds) => new Option(seconds ? durationOf(seconds, page.language) : text('slow-mode-off'), String(seconds))));
  slowMode.value = String(now);
}

async function saveSlowMode() {
  const { error } = await site.act({ set_slow_mode: { seconds: Number(slowMode.value) } });
  say(byId('settings-said'), error || text('saved'), Boolean(error));
  showSlowMode();
}

async function showPinned() {
  const id = site.status.pinned_message_id;
  const message = id ? timeline.byId.get(id) ?? await feed.find(id) : null;
  if (message !== undefined && id === site.status.pinned_message_id) {
    pinned.hidden = !message;
    byId('pinned-text').textContent = message ? `${nameOf(message.author)}: ${excerptOf(message)}` : '';
  }
}

function showNotice() {
  const { refusal, until_s: until, held } = site.status;
  const signIn = site.signInError && `${text('sign-in-failed')} ${site.signInError}`;
  const denial = site.hasSignOnEnded ? text('sign-on-ended') : refusal && denialOf(refusal, until);
  const standing = denial || signIn || (held && !byId('waiting').childElementCount ? text('held-count', held) : '');
  const sentence = [farewell, standing, feed.isIncomplete && text('incomplete')].filter(Boolean).join(' ');
  if (byId('site-said').textContent !== sentence) {
    byId('site-said').textContent = sentence;
  }
}

function showStatus() {
  const { refusal, inbox, site: id, members_only: isForMembers } = site.status;
  showNotice();
  body.classList.toggle('outsider', ['MEMBERS_ONLY', 'CLOSED'].includes(refusal) || (refusal === 'BANNED' && Boolean(isForMembers)));
  body.classList.toggle('signed-off', site.hasSignOnEnded);
  document.querySelectorAll('a.privacy').forEach((link) => link.setAttribute('href', site.status.privacy_url || 'chat-privacy'));
  byId('staff').hidden = !site.isStaff();
  Object.assign(byId('manage-site'), { hidden: !id, href: site.managePage() });
  Object.assign(byId('inbox-open'), { hidden: !inbox, textContent: text('inbox-count', inbox) });
  byId('slow-mode-field').hidden = !id;
  if (slowMode.value !== String(site.status.slow_mode_s)) {
    showSlowMode();
  }
  showPinned();
}

export function startModeration() {
  said.tabIndex = -1;
  length.append(new Option(text('for-good'), '0'), ...BAN_SECONDS.map((seconds) => new Option(durationOf(seconds, page.language), String(seconds))));
  byId('ban-fields').firstElementChild?.after(length);
  byId('moderation-close').addEventListener('click', () => dialog.close());
  byId('bans-open').addEventListener('click', showBans);
  byId('inbox-open').addEventListener('click', showInbox);
  slowMode.addEventListener('change', saveSlowMode);
  pinned.addEventListener('click', () => goTo(site.status.pinned_message_id));
  // The bars above the list come and go.
  site.changed.on(() => scroll.keep(showStatus));
  feed.applied.on((changes) => changes.has(site.status.pinned_message_id) && showPinned());
  feed.changed.on(showNotice);
  outbox.confirmed.on(() => {
    farewell = '';
    scroll.keep(showNotice);
  });
  showNotice();
  feed.relisted.on(showPinned);
  deleted.on(feed.read);
}

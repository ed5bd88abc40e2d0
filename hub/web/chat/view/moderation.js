// The dialog in which moderators ban, delete and pin, and visitors report and block; and what the site says above and below the list.

import { Signal } from '../core/signal.js';
import { account } from '../state/account.js';
import { denialOf } from '../state/api.js';
import { remove } from '../state/changes.js';
import { feed, timeline } from '../state/feed.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { button, byId, dialogById, h, inputById, say } from './dom.js';
import { excerptOf } from './list.js';
import { nameOf } from './message.js';
import { goTo } from './reading.js';

/** @typedef {import('../core/timeline.js').Message} Message */

/** @type {[number, string, number][]} An amount, its unit, and its seconds. */
const LENGTHS = [[10, 'minute', 600], [1, 'hour', 3600], [1, 'day', 86_400], [1, 'week', 604_800]];

const dialog = dialogById('moderation');
const [said, choices, pinned] = ['moderation-said', 'moderation-choices', 'pinned'].map(byId);
const [withAddress, reason] = ['ban-address', 'report-reason'].map(inputById);
const length = Object.assign(document.createElement('select'), { id: 'ban-length' });

/** Messages have been deleted from the dialog. */
export const deleted = new Signal();

/**
 * Shows or hides a message's button for the dialog.
 * @param {HTMLElement} control
 * @param {Message} message
 */
export function labelModeration(control, message) {
  const isVisitors = !site.roleOf(message.author?.user) && !account.wrote(message);
  control.hidden = site.isStaff() ? !isVisitors && !site.status.site : !site.status.site || message.isTyping || account.wrote(message);
  control.setAttribute('aria-label', control.title = text(site.isStaff() ? 'moderate' : 'report-or-block'));
}

/**
 * @param {string} title
 * @param {string} excerpt
 * @param {string[]} parts The ids of the fields to show.
 * @param {HTMLElement[]} controls
 */
function open(title, excerpt, parts, controls) {
  byId('moderation-title').textContent = title;
  byId('moderation-excerpt').textContent = excerpt;
  ['ban-fields', 'report-fields'].forEach((id) => { byId(id).hidden = !parts.includes(id); });
  choices.replaceChildren(...controls);
  say(said, '');
  if (!dialog.open) {
    dialog.showModal();
  }
}

/**
 * A button that makes a request. Afterwards the dialog says so, and offers only what undoes it.
 * @param {string} name Of its text.
 * @param {() => object} action
 * @param {() => HTMLElement[]} [undo]
 */
function choice(name, action, undo = () => []) {
  const control = button(name, async () => {
    say(said, text('saving'));
    const { reply, error } = await site.act(action());
    if (!error) {
      open(byId('moderation-title').textContent ?? '', '', [], undo());
      byId('moderation-close').focus();
      if (name.includes('delete')) {
        deleted.emit();
      }
    }
    say(said, error || text(reply.pending ? 'still-deleting' : name === 'report' ? 'reported' : 'done'), Boolean(error));
  }, text(name));
  return control;
}

/** @param {Message} message */
function staffChoices(message) {
  const user = { user_id: message.author?.user ?? 0 };
  const ban = (/** @type {object} */ more) => () => ({ ban: { ...user, seconds: Number(length.value), address: withAddress.checked, ...more } });
  const unban = () => [choice('unban', () => ({ unban: user }))];
  const about = site.roleOf(user.user_id) ? [] : [
    choice('ban-and-delete', ban({ delete_messages: true }), unban),
    choice('ban', ban({}), unban),
    choice('mute', ban({ mute: true }), unban),
    choice('delete-all', () => ({ delete_messages: user })),
  ];
  const isPinned = site.status.pinned_message_id === message.id;
  const pin = choice(isPinned ? 'unpin' : 'pin', () => ({ pin: { message_id: isPinned ? 0 : message.id } }));
  const deleteOne = button('delete-one', async () => {
    const error = await remove(message);
    say(said, error, true);
    if (!error) {
      dialog.close();
      deleted.emit();
    }
  }, text('delete-one'));
  return [...about, deleteOne, ...(site.status.site && !message.isPrivate && !message.isTyping ? [pin] : [])];
}

/** @param {Message} message */
function visitorChoices(message) {
  const user = message.author?.user ?? 0;
  /** @returns {HTMLElement[]} */
  const block = () => {
    const isBlocked = site.status.blocked.includes(user);
    return [choice(isBlocked ? 'unblock' : 'block', () => ({ block: { user_id: user, remove: isBlocked } }), block)];
  };
  const report = choice('report', () => ({ report: { message_id: message.id, reason: reason.value } }));
  return [report, ...(user && account.user && !site.roleOf(user) ? block() : [])];
}

/** @param {Message} message */
export function moderate(message) {
  reason.value = '';
  const fields = site.isStaff() ? (site.roleOf(message.author?.user) ? [] : ['ban-fields']) : ['report-fields'];
  open(nameOf(message.author), excerptOf(message), fields, site.isStaff() ? staffChoices(message) : visitorChoices(message));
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
  open(text('banned-people'), rows.length ? '' : text('nobody-banned'), [], rows);
}

async function showPinned() {
  const id = site.status.pinned_message_id;
  const message = id ? timeline.byId.get(id) ?? await feed.find(id) : null;
  if (message !== undefined && id === site.status.pinned_message_id) {
    pinned.hidden = !message;
    byId('pinned-text').textContent = message ? `${nameOf(message.author)}: ${excerptOf(message)}` : '';
  }
}

function showStatus() {
  const { refusal, until_s: until, held, site: id } = site.status;
  const signIn = site.signInError && `${text('sign-in-failed')} ${site.signInError}`;
  const sentence = refusal ? denialOf(refusal, until) : signIn || (held && !byId('waiting').childElementCount ? text('held-count', held) : '');
  if (byId('site-said').textContent !== sentence) {
    byId('site-said').textContent = sentence;
  }
  byId('staff').hidden = !site.isStaff();
  Object.assign(byId('manage-site'), { hidden: !id, href: `${window.location.pathname.replace(/(\/api)?\/[^/]*$/, '')}/sites#${id}` });
  showPinned();
}

export function startModeration() {
  const options = LENGTHS.map(([amount, unit, seconds]) => (
    new Option(new Intl.NumberFormat(page.language, { style: 'unit', unit, unitDisplay: 'long' }).format(amount), String(seconds))
  ));
  length.append(new Option(text('for-good'), '0'), ...options);
  byId('ban-fields').firstElementChild?.after(length);
  byId('moderation-close').addEventListener('click', () => dialog.close());
  byId('bans-open').addEventListener('click', showBans);
  pinned.addEventListener('click', () => goTo(site.status.pinned_message_id));
  site.changed.on(showStatus);
  deleted.on(() => {
    feed.read();
    // Only the newest messages are pushed.
    if (timeline.messages.length) {
      feed.refresh(timeline.messages.at(-500) ?? timeline.messages[0], timeline.messages[timeline.messages.length - 1]);
    }
  });
}

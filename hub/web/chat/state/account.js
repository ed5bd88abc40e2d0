// Who the visitor is, and what they may do in this forum.

import { format, leavesOf } from '../core/format.js';
import { cleanName, handleOf, isMadeUp } from '../core/people.js';
import { Signal } from '../core/signal.js';
import { get, identity, keepVisitor, post, refusalOf, session, setCookie, signedInSite } from './api.js';
import { feed, timeline } from './feed.js';
import { listen, sleep } from './lifetime.js';
import { field, page, text } from './page.js';
import { site } from './site.js';
import { forgetPerson, store } from './storage.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {object} Standing The hub's answer to `session`.
 * @property {number | null} user
 * @property {string} email
 * @property {string} name
 * @property {string} domain
 * @property {boolean} owner
 * @property {boolean} may_claim
 * @property {boolean} protected
 * @property {boolean} granted
 * @property {boolean} subscribed
 * @property {boolean} may_subscribe
 * @property {boolean} must_confirm
 * @property {boolean} assisted
 * @property {boolean} may_assist
 * @property {boolean} read_only
 */

const CHECK_AGAIN_MS = 1000;

/** The ids of messages that this page has written. */
const written = new Set();
/** The name on the visitor's last message, with the mark that tells them from others of that name. */
let shownName = '';
let requests = 0;
let shownRequest = 0;

/** @param {number} user */
function setUser(user) {
  if (account.user && user !== account.user) {
    written.clear();
    // Nothing private of the person before stays while the hub is asked.
    timeline.replace(timeline.messages.filter((message) => !message.isPrivate && !site.status.desk));
    feed.changed.emit([]);
    feed.reload();
  }
  account.user = user;
  store.set('user', user || store.get('user') ? [session(), user || null] : null);
}

/**
 * Whether a text names the visitor. Hubs know only those who have written here lately, so the page also looks for its own name.
 * @param {Message} message
 */
function isMentioned({ text: words, mentions }) {
  if (!words.includes('@') || mentions.some(({ user }) => user > 0 && user === account.user)) {
    return words.includes('@');
  }
  const others = mentions.map((person) => `@${handleOf(person).toLowerCase()}`);
  const leaves = leavesOf(format(words, { handles: [...mentions.map(handleOf), ...account.handles()] }));
  return leaves.some((leaf) => leaf.kind === 'mention' && !others.includes(leaf.text.toLowerCase()));
}

export const account = {
  changed: new Signal(),
  /** Somebody has logged out, here or on another page of this browser. */
  left: new Signal(),
  standing: /** @type {Standing | null} */ (null),
  user: 0,
  /** The name that was given; empty: none. */
  name: '',

  /** Whoever was logged in here may have left while no chat was open: on another page, or by a new password on another device. */
  async checkPerson() {
    const before = !page.subject && store.get('account');
    // Until the hub has answered, the draft and the waiting messages may be somebody else's.
    while (before) {
      const { value } = await get('session', [['ses', session()]]);
      if (value) {
        return Number(value.user) === before ? undefined : account.forget();
      }
      await sleep(CHECK_AGAIN_MS);
    }
  },

  /** The person has left, and all that the browser keeps of them goes. */
  forget() {
    forgetPerson();
    if (!page.subject) {
      store.set('account', null);
    }
    account.setName('');
    account.left.emit();
  },

  /** Takes what the browser remembers, so that nobody's own messages from another device are news to them. */
  restore() {
    const [known, user] = store.get('user') ?? [];
    account.user = known === session() ? Number(user) : 0;
    account.setName(field('your_name').value || store.get('name') || '');
  },

  /** @param {string} name */
  setName(name) {
    account.name = cleanName(name);
    // AtomJump's form has this field encoded twice.
    field('your_name').value = account.name.replaceAll('%', '%25').replaceAll('+', '%2B');
    if (!signedInSite()) {
      if (account.name) {
        keepVisitor();
      }
      setCookie('your_name', account.name);
      store.set('name', account.name || null);
    }
    account.changed.emit();
  },

  /** The visitor as an author. The hub tells staff without a name which one they write under. */
  self: () => ({ shown: account.name || site.status.staff.find((one) => one.user_id === account.user)?.name || 'Anon 0', user: account.user }),

  /** What follows `@` to mention the visitor. */
  handles: () => [account.name && shownName.startsWith(account.name) ? shownName : account.name, account.user ? `Anon ${account.user}` : ''].filter(Boolean),

  mayWrite: () => !account.standing?.read_only || account.standing.owner || account.standing.subscribed || site.isStaff(),

  /** @param {number} id */
  noteWritten(id) {
    written.add(id);
  },

  /** @param {Message} message */
  mayChange: (message) => written.has(message.id) || (account.user > 0 && message.author.user === account.user),

  /**
   * Also as the guest that they were before they logged in.
   * @param {Message} message
   */
  wrote: (message) => account.mayChange(message) || (message.author.user > 0 && message.author.user === site.status.desk?.guest_id),

  /**
   * Whether somebody else's message is private, mentions the visitor or answers them.
   * @param {Message} message
   */
  isAddressed(message) {
    const original = timeline.byId.get(message.replyTo);
    return !account.wrote(message) && (message.isPrivate || isMentioned(message) || Boolean(original && account.wrote(original)));
  },

  async refresh() {
    const request = ++requests;
    site.refresh();
    const { value } = await get('session', identity());
    if (!value || typeof value !== 'object' || request < shownRequest) {
      return;
    }
    shownRequest = request;
    // Subscribers see what was written to the owners.
    if (account.standing && account.standing.subscribed !== value.subscribed) {
      feed.reload();
    }
    const hasLeft = account.standing?.email && Number(value.user) !== account.standing.user;
    account.standing = value;
    if (hasLeft) {
      account.forget();
    }
    if (value.email && !page.subject) {
      store.set('account', Number(value.user));
    }
    setUser(Number(value.user));
    // With an account one has the same name everywhere. Others keep theirs where this browser has forgotten it.
    const isTaken = value.name && (value.email || signedInSite() || !account.name);
    account.setName(isTaken ? (isMadeUp(value.name) ? '' : value.name) : account.name);
  },

  /**
   * Sends a form of settings.
   * @param {import('./api.js').Fields} fields
   * @returns {Promise<{ code: string, error: string }>} The first word of the answer, or why there is none.
   */
  async confirm(fields) {
    const answer = await post('confirm.php', [['email_modified', 'false'], ['lang', page.language], ...fields, ...identity()]);
    // The hub has refused to change the forum, and has no more to say.
    if (answer.status === 403 && !answer.sentence) {
      return { code: 'FAILURE', error: '' };
    }
    return typeof answer.value === 'string' ? { code: answer.value.split(',')[0], error: '' } : { code: '', error: refusalOf(answer) };
  },

  /**
   * Changes settings of somebody who is logged in. Resolves with an error's text, or an empty one.
   * @param {import('./api.js').Fields} fields
   */
  async change(fields) {
    const { code, error } = await account.confirm([['email-opt', account.standing?.email ?? ''], ...fields]);
    if (code) {
      await account.refresh();
    }
    return code === 'LOGGED_IN' ? '' : error || text('refused');
  },

  /** Resolves with an error's text, or an empty one. */
  async logOut() {
    const answer = await post('logout.php', identity());
    if (answer.status !== 200) {
      return refusalOf(answer);
    }
    // A refresh notices by itself that an account has left.
    if (!account.standing?.email) {
      account.forget();
    }
    setUser(0);
    account.setName('');
    await account.refresh();
    return '';
  },
};

feed.changed.on(() => { shownName = timeline.messages.findLast(account.wrote)?.author.shown ?? ''; });
// Another page of this browser has logged in or out.
listen(window, 'storage', ({ key }) => key === 'loop-chat/user' && store.get('user')?.[0] === session() && account.refresh());
listen(document, 'visibilitychange', () => document.visibilityState === 'visible' && account.standing?.email && account.refresh());

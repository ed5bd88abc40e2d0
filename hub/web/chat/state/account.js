// Who the visitor is, and what they may do in this forum.

import { handleOf, isMadeUp, mentions } from '../core/people.js';
import { Signal } from '../core/signal.js';
import { get, identity, post, refusalOf, session, setCookie, signedInSite } from './api.js';
import { feed, timeline } from './feed.js';
import { field, page, text } from './page.js';
import { site } from './site.js';
import { store } from './storage.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {object} Standing The hub's answer to `session`.
 * @property {number | null} user
 * @property {string} email
 * @property {string} name
 * @property {string} domain
 * @property {boolean} owner
 * @property {boolean} protected
 * @property {boolean} granted
 * @property {boolean} subscribed
 * @property {boolean} may_subscribe
 * @property {boolean} must_confirm
 * @property {boolean} assisted
 * @property {boolean} may_assist
 * @property {boolean} read_only
 */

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
  }
  account.user = user;
  store.set('user', [session(), user || null]);
}

export const account = {
  changed: new Signal(),
  standing: /** @type {Standing | null} */ (null),
  user: 0,
  /** The name that was given; empty: none. */
  name: '',

  /** Takes what the browser remembers, so that nobody's own messages from another device are news to them. */
  restore() {
    const [known, user] = store.get('user') ?? [];
    account.user = known === session() ? Number(user) : 0;
    account.setName(field('your_name').value || store.get('name') || '');
  },

  /** @param {string} name */
  setName(name) {
    account.name = name;
    // The hub decodes this field twice.
    field('your_name').value = name.replaceAll('%', '%25').replaceAll('+', '%2B');
    if (!signedInSite()) {
      setCookie('your_name', name);
      store.set('name', name);
    }
    account.changed.emit();
  },

  /** The visitor as an author. */
  self: () => ({ shown: account.name || 'Anon 0', user: account.user }),

  mayWrite: () => !account.standing?.read_only || account.standing.owner || account.standing.subscribed || site.isStaff(),

  /** @param {string} id */
  noteWritten(id) {
    written.add(Number(id));
  },

  /** @param {Message} message */
  wrote: (message) => written.has(message.id) || (account.user > 0 && message.author?.user === account.user),

  /**
   * Whether somebody else's message is private, mentions the visitor or answers them.
   * @param {Message} message
   */
  isAddressed(message) {
    const original = timeline.byId.get(message.replyTo);
    const handles = [shownName.startsWith(account.name) && account.name ? shownName : account.name, account.user ? handleOf({ shown: 'Anon 0', user: account.user }) : ''].filter(Boolean);
    const isNamed = message.source.includes('@') && handles.some((handle) => mentions(message.source, handle));
    return !account.wrote(message) && (message.isPrivate || isNamed || Boolean(original && account.wrote(original)));
  },

  async refresh() {
    const request = ++requests;
    site.refresh();
    const { value } = await get('session', identity());
    if (!value || typeof value !== 'object' || request < shownRequest) {
      return;
    }
    shownRequest = request;
    account.standing = value;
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
    setUser(0);
    account.setName('');
    await account.refresh();
    return '';
  },
};

feed.changed.on(() => { shownName = timeline.messages.findLast(account.wrote)?.author?.shown ?? ''; });

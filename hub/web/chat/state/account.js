// Knows who the visitor is, and what they may do in this forum. It ends the run when the hub says that they are somebody else.

import { format, leavesOf } from '../core/format.js';
import { cleanName, handleOf, isMadeUp } from '../core/people.js';
import { Signal } from '../core/signal.js';
import { adoptSession, get, identity, insistOnUser, keepVisitor, post, refusalOf, session, sessionChanged, sessionRefused, setSession, signedInSite } from './api.js';
import { endPush, endSession, hasUnsent, isSessionChanging, logoutKeys, newSession, setCookie, verdictOn } from './departure.js';
import { foundDraft, withoutFound } from './drafts.js';
import { feed, timeline } from './feed.js';
import { later, listen, sleep } from './lifetime.js';
import { field, page, text } from './page.js';
import { person } from './person.js';
import { site } from './site.js';
import { store } from './store.js';

/**
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {object} Standing The hub's answer to `session`.
 * @property {number | null} user
 * @property {number[]} [guests] The user has taken these guests' messages along.
 * @property {boolean} [ended] A logout, a new password or an erasure has ended the session.
 * @property {string} [logout_key]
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

/** Returns the user whom the browser remembers for this session, or 0. */
function rememberedUser() {
  const [known, user] = store.get('user') ?? [];
  return known === session() ? Number(user) : 0;
}

/** @param {Standing} now */
function take(now) {
  // Subscribers see what was written to the owners.
  if (account.standing && account.standing.subscribed !== now.subscribed) {
    feed.reload();
  }
  const user = Number(now.user);
  // A session can be another user's in another site, so two pages would correct each other for ever.
  if (!account.standing || user !== account.user || store.get('user')?.[0] !== session()) {
    store.set('user', user || store.get('user') ? [session(), user || null] : null);
  }
  logoutKeys.set(session(), now.logout_key);
  account.standing = now;
  account.user = user;
  insistOnUser(user);
  if (now.email && !page.subject) {
    store.set('account', user);
  }
  // With an account one has the same name everywhere. Others keep theirs where this browser has forgotten it.
  const isTaken = now.name && (now.email || signedInSite() || !account.name);
  account.setName(isTaken ? (isMadeUp(now.name) ? '' : now.name) : account.name);
  // Hubs refuse writes in a session that has ended.
  if (now.ended && !signedInSite()) {
    setSession(newSession());
  }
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
  standing: /** @type {Standing | null} */ (null),
  user: 0,
  /** The name that was given; empty: none. */
  name: '',

  /**
   * Whoever was logged in here may have left while no chat was open: on another page, or by a new password on another device.
   * @param {import('./person.js').Handover} [handover] This belongs to whoever is here now.
   */
  async checkPerson(handover) {
    const before = !page.subject && store.get('account');
    // Until the hub has answered, the draft and the waiting messages may be somebody else's.
    while (before) {
      const { value } = await get('session', [['ses', session()]]);
      if (value && Number(value.user) === before) {
        return;
      }
      if (value && !isSessionChanging()) {
        person.leave({ ...handover, ...(value.user && { said: '' }) }, value.user ? session() : undefined);
      }
      await sleep(CHECK_AGAIN_MS);
    }
  },

  /** Takes what the browser remembers, so that nobody's own messages from another device are news to them. */
  restore() {
    account.user = rememberedUser();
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

  /**
   * Returns whether a user is the visitor, or a guest whom they have taken along.
   * @param {number} user
   */
  owns: (user) => user > 0 && [account.user, ...account.standing?.guests ?? []].includes(user),

  /** @param {Message} message */
  mayChange: (message) => written.has(message.id) || account.owns(message.author.user),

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

  /** Asks the hub for the site's status, and who the visitor is. Resolves with whether this run knows the visitor now. */
  refresh() {
    site.refresh();
    return account.identify();
  },

  /**
   * Asks only who the visitor is.
   * @returns {Promise<boolean>}
   */
  async identify() {
    const request = ++requests;
    const asked = session();
    const { value } = await get('session', identity());
    if (!value || typeof value !== 'object') {
      return false;
    }
    // A page that has slept may not have heard yet of a login on another one.
    adoptSession();
    if (asked !== session()) {
      return account.refresh();
    }
    if (request < shownRequest) {
      return true;
    }
    // The website says who its user is, so their drafts stay when a session of single sign-on ends.
    const hasEnded = value.ended && !signedInSite() && (account.standing?.user || rememberedUser());
    const verdict = verdictOn(value, account.standing, hasEnded ? asked : '');
    if (verdict === 'stays') {
      shownRequest = request;
      take(value);
    } else if (isSessionChanging()) {
      later(account.refresh, CHECK_AGAIN_MS);
    } else if (verdict === 'leaves') {
      person.leave({}, value.user ? asked : undefined);
    } else {
      store.set('user', null);
      person.change({ said: value.user || signedInSite() ? '' : text('logged-out') });
    }
    return verdict === 'stays';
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

  /**
   * Logs in, and ends the run. After a failure it resolves with the error's text, which is empty for a wrong password.
   * @param {string} address
   * @param {string} password
   * @param {boolean | undefined} leavesGuest Whether somebody else has written as the guest. It is undefined if the page has not asked.
   */
  async logIn(address, password, leavesGuest) {
    const guestName = leavesGuest ? '' : account.name;
    const answer = leavesGuest === undefined ? '' : `${Number(leavesGuest)}`;
    store.set('unanswered-login', leavesGuest ? null : session());
    const { code, error } = await account.confirm([['email-opt', address], ['pd', password], ['leave_guest', answer], ['your-name-opt', guestName]]);
    if (code) {
      store.set('unanswered-login', null);
    }
    if (!['LOGGED_IN', 'NEW_USER'].includes(code)) {
      return error;
    }
    const isNewAccount = code === 'NEW_USER';
    const handover = { said: text(isNewAccount ? 'new-account' : 'logged-in', address), isInSettings: true, guestName, newAddress: isNewAccount ? address : '' };
    if (leavesGuest) {
      person.leave(handover, session());
    } else {
      person.change(handover);
    }
    return '';
  },

  /**
   * Goes on as the guest to whom a mail was sent, and forgets another guest who has used this browser. Resolves with why that was not possible.
   * @param {() => import('./drafts.js').Draft | null} currentDraft
   */
  async resume(currentDraft) {
    const { user, name, standing } = account;
    const hasFormerGuest = (user || name || foundDraft() || hasUnsent('')) && !standing?.email && !page.subject;
    const error = await site.resume();
    if (!error && hasFormerGuest && (await get('session', identity())).value?.user !== user) {
      person.leave({ said: '', brought: { draft: withoutFound(currentDraft()), waiting: [] } }, session());
    }
    return error;
  },

  /**
   * Logs this browser out at once. The hub hears of it as soon as it can.
   * @param {import('./person.js').Handover} handover
   */
  logOut(handover) {
    endSession(session());
    if (!page.subject) {
      endPush();
    }
    person.leave(handover);
  },
};

feed.changed.on(() => { shownName = timeline.messages.findLast(account.wrote)?.author.shown ?? ''; });
sessionRefused.on(account.refresh);
sessionChanged.on(() => account.standing && account.refresh());
// Another page of this browser has written for the first time, or logged in.
listen(window, 'storage', ({ key }) => key === 'loop-chat/user' && store.get('user')?.[0] === session() && account.refresh());

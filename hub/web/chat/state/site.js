// What the forum's site says: who its staff are, what is pinned, and whether the visitor may write. Also single sign-on.

import { isRetryable } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { get, hasActed, keepVisitor, localRefusal, refusalOf, session, sessionChanged, setSignOnEnded, setSiteSession, signedInSite, write } from './api.js';
import { forgetInForums, PERSONAL, queueLogout, sendLogouts, setCookie, whileSessionChanges } from './departure.js';
import { feed } from './feed.js';
import { every, later, sleep } from './lifetime.js';
import { page, tellParent, text } from './page.js';
import { person } from './person.js';
import { store, storeOf } from './store.js';
import { stream } from './stream.js';

/**
 * @typedef {{ forum: string, greeting: string, away_notice: string, away: boolean, guest_id?: number, pass?: string,
 *   others?: { forum: string, at_s: number }[] }} Desk
 * @typedef {object} Status `ForumStatus` of `sites.proto`.
 * @property {string} site
 * @property {string} role
 * @property {{ user_id: number, role: string, name?: string }[]} staff
 * @property {number} pinned_message_id
 * @property {string} refusal
 * @property {number} until_s
 * @property {number[]} blocked
 * @property {number} held
 * @property {boolean} signed_in
 * @property {number} slow_mode_s
 * @property {number} inbox
 * @property {boolean} [volunteers_can_read]
 * @property {string} [privacy_url]
 * @property {boolean} [members_only]
 * @property {Desk | null} [desk]
 * @property {{ available: boolean, email: string, confirmed: boolean, topics: { replies: boolean } | null, shown?: boolean, from_token?: boolean,
 *   refused?: boolean } | null} [mail]
 * @property {boolean} [has_conversation]
 * @property {boolean} [has_origins]
 */

/** Only a stream says when the status has changed. */
const REFRESH_MS = 15_000;
/** All readers hear of a change at once, and must not all ask at once. */
const JITTER_MS = 1000;
const PASS_AGAIN_MS = 2000;

/** This is for the author of the page, and so it is not translated. */
const OUTSIDE_STATED_SITE = 'This chat is closed: its forum is outside the site in data-site, or the server has no such site. '
  + 'Copy the embed snippet from /sites again.';

/** @type {Status} */
const NO_SITE = { site: '', role: 'visitor', staff: [], pinned_message_id: 0, refusal: '', until_s: 0, blocked: [], held: 0, signed_in: false, slow_mode_s: 0, inbox: 0 };

let requests = 0;
let timer = 0;

function refreshSoon() {
  timer ||= later(() => {
    timer = 0;
    site.refresh();
  }, Math.random() * JITTER_MS);
}

/**
 * Makes a request that the hub answers whoever the session's user is.
 * @param {object} action
 * @param {string} [asWhom]
 */
const ask = (action, asWhom = session()) => write('POST', 'site', { action }, { 'loop-session': asWhom, 'loop-user': '' });

const slot = page.forum.split('/')[0];
/** Who was signed on here last, as this page began. */
const former = { session: store.get(`session/${slot}`), subject: store.get(`subject/${slot}`), at: store.get(`signed-on/${slot}`) ?? 0 };

/** @param {string} asWhom */
const askSignIn = (asWhom) => ask({ sign_in: { token: page.token, language: page.language } }, asWhom);

/** Returns the session that the page's person had last; empty: the browser has none, or it is somebody else's. */
const ownSession = () => (store.get(`subject/${slot}`) === page.subject && store.get(`session/${slot}`)) || '';

/**
 * Returns whether the page was signed on, and is no longer. Time, a retired key or a logout in another tab can end its session.
 * @param {Status} status
 */
async function hasSignOnEnded(status) {
  if (!signedInSite() || status.signed_in || status.refusal === 'CLOSED') {
    return false;
  }
  // The person may have logged in to an account since.
  const { value } = await get('session', [['ses', session()]]);
  return value ? !value.email : site.hasSignOnEnded;
}

/** Whether the browser's ordinary session is a guest with a conversation at this desk. */
async function isGuestHere() {
  const status = hasActed() ? (await ask({ status: {} })).value?.status : null;
  return Boolean(status?.desk && status.has_conversation) && (await get('session', [['ses', session()]])).value?.email === '';
}

/** A desk's page that was loaded after somebody signed on, and lacks their token, says that they have logged out of the site. */
function forgetFormer() {
  const isLater = Number(page.options.get('since')) > former.at;
  if (!former.session || former.subject === page.subject || !site.status.desk || !isLater || site.signInError) {
    return;
  }
  queueLogout({ ses: former.session });
  sendLogouts();
  forgetInForums(former.subject, slot);
  if (store.get(`session/${slot}`) === former.session) {
    ['session', 'subject', 'signed-on'].forEach((name) => store.set(`${name}/${slot}`, null));
  }
  if (store.get('user')?.[0] === former.session) {
    store.set('user', null);
  }
  tellParent({ left: former.subject });
  former.session = '';
}

export const site = {
  changed: new Signal(),
  status: NO_SITE,
  /** Whether the hub has told the status. */
  isKnown: false,
  /** The session of a guest who has written at this desk, in this browser, while the page is signed on; empty: there is none. */
  guest: '',
  /** Why the page's token was refused; empty: it was not. */
  signInError: '',
  /** Whether the page's session of single sign-on has ended, and no new token has renewed it. */
  hasSignOnEnded: false,

  isStaff: () => site.status.role !== 'visitor',

  /** Whether all that the visitor writes here goes to the team, and to nobody else. */
  isAtDesk: () => Boolean(site.status.desk) && !site.isStaff(),

  /** Whether one of a desk's team is in a visitor's conversation, where a message to the team is a note. */
  takesNotes: () => site.isStaff() && Boolean(site.status.desk?.forum.includes('/~')),

  /** The site's page for its team. */
  managePage: () => `${window.location.pathname.replace(/(\/api)?\/[^/]*$/, '')}/sites#${site.status.site}`,

  /** @param {number | undefined} user */
  roleOf: (user) => site.status.staff.find((one) => one.user_id === user)?.role ?? '',

  /** Resolves with whether the hub has answered. */
  async refresh() {
    const number = ++requests;
    const status = (await ask({ status: {} })).value?.status;
    const hasEnded = Boolean(status) && await hasSignOnEnded(status);
    if (status && number === requests) {
      site.status = { ...NO_SITE, ...status };
      // A members-only site does not tell its id to a stranger.
      if (page.statedSite && status.site !== page.statedSite && status.refusal !== 'MEMBERS_ONLY') {
        site.status.refusal ||= 'CLOSED';
        console.warn(OUTSIDE_STATED_SITE);
      }
      site.hasSignOnEnded = hasEnded;
      setSignOnEnded(hasEnded);
      site.isKnown = true;
      forgetFormer();
      site.changed.emit();
    }
    return Boolean(status);
  },

  follow() {
    feed.told.on(({ type }) => type === 'status' && refreshSoon());
    feed.shutOut.on(() => site.status.refusal || refreshSoon());
    stream.changed.on(() => stream.isLive && refreshSoon());
    // Another tab may have renewed the sign-on.
    sessionChanged.on(() => site.hasSignOnEnded && refreshSoon());
    every(() => !stream.isLive && site.status.staff.length && document.visibilityState === 'visible' && site.refresh(), REFRESH_MS);
  },

  /**
   * Makes a request of `sites.proto` about this forum.
   * @param {object} action
   * @returns {Promise<{ reply: any, error: string }>}
   */
  async ask(action) {
    keepVisitor();
    const answer = localRefusal() ?? await write('POST', 'site', { action });
    return { reply: answer.value, error: answer.value ? '' : refusalOf(answer) };
  },

  /**
   * The same for one that changes the status.
   * @param {object} action
   */
  async act(action) {
    const outcome = await site.ask(action);
    await site.refresh();
    return outcome;
  },

  /** Goes on in this site as the guest to whom a mail was sent. Resolves with why that was not possible. */
  async resume() {
    keepVisitor();
    const answer = await ask({ resume: { token: page.resumeToken } });
    return answer.value ? '' : answer.status === 401 ? text('resume-void') : refusalOf(answer);
  },

  /** Goes on as the guest whose pass the widget has kept, if this frame has forgotten them. */
  async showPass() {
    // Until the hub has answered, a message would make a second guest.
    while (page.pass) {
      let answer = await ask({ status: {} });
      if (answer.value && !answer.value.status.has_conversation) {
        keepVisitor();
        answer = await ask({ resume: { token: page.pass } });
      }
      if (answer.status && answer.status !== 429 && answer.status < 500) {
        return;
      }
      await sleep(PASS_AGAIN_MS);
    }
  },

  /** Makes that guest's conversation the signed-on visitor's. Resolves with why that was not possible. */
  async takeOver() {
    const answer = await askSignIn(site.guest);
    if (!answer.value) {
      return refusalOf(answer);
    }
    setSiteSession(slot, answer.value.session);
    // The guest's drafts and unsent messages come along too.
    const own = storeOf(page.subject);
    store.names(PERSONAL).filter((name) => name.startsWith(slot)).forEach((name) => own.set(name, own.get(name) ?? store.get(name)));
    forgetInForums('', slot);
    store.set('name', null);
    setCookie('your_name', '');
    return '';
  },

  /** Begins or renews a session with the page's token. Resolves with the hub's answer, or with `null` if an account is logged in. */
  async showToken() {
    const own = ownSession();
    // Owners and moderators log in with their accounts, and stay so.
    if (own && (await get('session', [['passcode', page.forum], ['ses', own]])).value?.email) {
      setSiteSession(slot, own);
      return null;
    }
    const { token } = page;
    return whileSessionChanges(async () => {
      const answer = await askSignIn(store.get(`session/${slot}`) ?? '');
      if (answer.value) {
        store.set(`signed-on/${slot}`, Date.now());
        setSiteSession(slot, answer.value.session);
      }
      person.shownToken = isRetryable(answer.status) ? '' : token;
      return answer;
    });
  },

  async signIn() {
    const { handover } = person;
    if (handover.site) {
      setSiteSession(handover.site, ownSession());
      person.shownToken = handover.token ?? '';
    }
    // Only a new token renews a session that has ended.
    if (!page.token || page.token === person.shownToken) {
      return;
    }
    // Signing in with that session would take its conversation along, so that waits until the visitor says that it is theirs.
    site.guest = !handover.site && await isGuestHere() ? session() : '';
    const answer = await site.showToken();
    if (!answer || answer.value) {
      return;
    }
    if (ownSession()) {
      // The page has been open for longer than its token lasts. The session lasts longer, but it may have ended too.
      setSiteSession(slot, ownSession());
      await site.refresh();
    } else {
      site.signInError = refusalOf(answer);
    }
  },
};

// What the forum's site says: who its staff are, what is pinned, and whether the visitor may write. Also single sign-on.

import { Signal } from '../core/signal.js';
import { get, keepVisitor, localRefusal, refusalOf, session, sessionChanged, setSiteSession, write } from './api.js';
import { feed } from './feed.js';
import { page, text } from './page.js';
import { store } from './storage.js';
import { stream } from './stream.js';

/**
 * @typedef {object} Status `ForumStatus` of `sites.proto`.
 * @property {string} site
 * @property {string} role
 * @property {{ user_id: number, role: string }[]} staff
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
 * @property {{ forum: string, greeting: string, away_notice: string, away: boolean } | null} [desk]
 * @property {{ available: boolean, email: string, confirmed: boolean, topics: { replies: boolean } | null } | null} [mail]
 * @property {boolean} [has_conversation]
 * @property {boolean} [has_origins]
 */

/** Only a stream says when the status has changed. */
const REFRESH_MS = 15_000;
/** All readers hear of a change at once, and must not all ask at once. */
const JITTER_MS = 1000;

/** @type {Status} */
const NO_SITE = { site: '', role: 'visitor', staff: [], pinned_message_id: 0, refusal: '', until_s: 0, blocked: [], held: 0, signed_in: false, slow_mode_s: 0, inbox: 0 };

let requests = 0;
let timer = 0;

function refreshSoon() {
  timer ||= window.setTimeout(() => {
    timer = 0;
    site.refresh();
  }, Math.random() * JITTER_MS);
}

/**
 * @param {object} action
 * @param {string} [asWhom]
 */
const ask = (action, asWhom = session()) => write('POST', 'site', { action }, { 'loop-session': asWhom });

export const site = {
  changed: new Signal(),
  status: NO_SITE,
  /** Why the page's token was refused; empty: it was not. */
  signInError: '',

  isStaff: () => site.status.role !== 'visitor',

  /** Whether all that the visitor writes here goes to the team, and to nobody else. */
  isAtDesk: () => Boolean(site.status.desk) && !site.isStaff(),

  /** The site's page for its team. */
  managePage: () => `${window.location.pathname.replace(/(\/api)?\/[^/]*$/, '')}/sites#${site.status.site}`,

  /** @param {number | undefined} user */
  roleOf: (user) => site.status.staff.find((one) => one.user_id === user)?.role ?? '',

  async refresh() {
    const number = ++requests;
    const status = (await ask({ status: {} })).value?.status;
    if (status && number === requests) {
      site.status = { ...NO_SITE, ...status };
      site.status.refusal ||= page.statedSite && status.site !== page.statedSite ? 'CLOSED' : '';
      site.changed.emit();
    }
  },

  follow() {
    feed.told.on(({ type }) => type === 'status' && refreshSoon());
    feed.shutOut.on(() => site.status.refusal || refreshSoon());
    stream.changed.on(() => stream.isLive && refreshSoon());
    setInterval(() => !stream.isLive && site.status.staff.length && document.visibilityState === 'visible' && site.refresh(), REFRESH_MS);
  },

  /**
   * Makes a request of `sites.proto` about this forum.
   * @param {object} action
   * @returns {Promise<{ reply: any, error: string }>}
   */
  async ask(action) {
    keepVisitor();
    const answer = localRefusal() ?? await ask(action);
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
    if (answer.value) {
      sessionChanged.emit();
    }
    return answer.value ? '' : answer.status === 401 ? text('resume-void') : refusalOf(answer);
  },

  async signIn() {
    const { token, subject } = page;
    if (!token) {
      return;
    }
    const slot = page.forum.split('/')[0];
    const before = store.get(`session/${slot}`) ?? '';
    const isSamePerson = before && store.get(`subject/${slot}`) === subject;
    // Owners and moderators log in with their accounts, and stay so.
    if (isSamePerson && (await get('session', [['passcode', page.forum], ['ses', before]])).value?.email) {
      setSiteSession(slot, before);
      return;
    }
    const answer = await ask({ sign_in: { token } }, before);
    if (answer.value) {
      setSiteSession(slot, answer.value.session);
    } else if (isSamePerson) {
      // The page has been open for longer than its token lasts.
      setSiteSession(slot, before);
    } else {
      site.signInError = refusalOf(answer);
    }
  },
};

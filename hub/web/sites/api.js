// The hub's API, in the session that the chat page on this hub has too.

/**
 * The messages of `sites.proto` that this page reads.
 * @typedef {{ open: number, done: number, moderation: number, unanswered: number, newest_question_id: number }} Counts
 * @typedef {{ name: string, origins: string[], slow_mode_s: number, accounts_only: boolean, hold_first: boolean, hold_links: boolean,
 *   hold_words: string[], allow_floods: boolean, privacy_url?: string }} Settings
 * @typedef {{ user_id: number, role: string, name: string, email: string, unconfirmed: boolean }} StaffMember
 * @typedef {{ id: string, role: string, settings: Settings, staff: StaffMember[], keys: string[], inbox: number, forums: number, embed: string,
 *   bots: { user_id: number, name: string, right: string }[], invitations: { id: string, until_s: number }[], desk: boolean,
 *   support: { mail: boolean, mail_delay_s: number, greeting: string, away_notice: string }, webhooks: Webhook[],
 *   mail: { available: boolean, email: string, confirmed: boolean, refused: boolean, topics: Topics | null }, sendsMail: boolean, device?: import('./push.js').Device,
 *   reply_to: { email: string, confirmed: boolean, refused: boolean } | null,
 *   confinement?: { members_only: boolean }, counts?: Counts, prefixes: string[] }} Site
 * @typedef {Record<string, any>} AllSettings This is `Settings` of `sites.proto`, whose fields `fields.js` describes.
 * @typedef {Record<string, boolean>} Topics
 * @typedef {{ id: number, url: string, topics: Topics, format: string, secret: string, waiting: number, failed: number, off: boolean }} Webhook
 * @typedef {{ at_s: number, id: string, type: string, delivered: boolean, outcome: string }} Delivery
 * @typedef {(site: Site, redraw: () => Promise<void>) => Promise<HTMLElement[]>} Panel
 */

import { isRetryable } from '../chat/core/retry.js';
import { Signal } from '../chat/core/signal.js';
import { knownSession, newSession, setCookie } from '../chat/state/departure.js';
import { lifetime, withinRun } from '../chat/state/lifetime.js';
import { store } from '../chat/state/store.js';
import { text } from './texts.js';

/** Items in a page of a list. */
export const PAGE = 100;
/** A hub that stands still keeps its connections open. One that works answers long before this. */
const TIMEOUT_MS = 30_000;

/** A request has failed in a way that may pass. */
export const failed = new Signal();
/** The hub has refused a request, because the session has ended or is another user's. */
export const sessionRefused = new Signal();

export class RequestError extends Error {
  /**
   * @param {string} sentence
   * @param {Response} [response]
   * @param {string} [code] This is the code of the hub's refusal.
   */
  constructor(sentence, response, code) {
    super(sentence);
    this.code = code;
    this.status = response?.status ?? 0;
    this.waitSeconds = Number(response?.headers.get('retry-after')) || 0;
  }
}

/**
 * Whether the hub has said no, so that asking again would not help. A session that looks ended may only have got a new id in another tab.
 * @param {unknown} error
 * @returns {error is RequestError}
 */
export const isRefusal = (error) => error instanceof RequestError && !isRetryable(error.status) && error.code !== 'SESSION_ENDED';

/**
 * Returns whether a request has failed because no hub has answered it. A proxy answers in the hub's place, and has no sentence.
 * @param {unknown} error
 */
export const isOutage = (error) => error instanceof RequestError && (!error.status || (error.status > 500 && error.message === text('server-error', error.status)));

/** The page has its own words for the refusals with these codes. */
const OWN_WORDS = /** @type {Record<string, string>} */ ({ SESSION_ENDED: 'logged-out', NO_VISITOR: 'no-recipient' });

/** @param {string} id */
function keep(id) {
  setCookie('ses', id);
  store.set('session', id);
  return id;
}

let session = keep(knownSession() || newSession());
/** @type {Record<string, string>} */
let userHeader = {};
/** The hub's clock is ahead of this browser's by so much. */
let aheadMs = 0;

// A late answer would set the cookie of the previous session again.
const requests = new AbortController();
lifetime.ending.on(() => requests.abort());

/** Continues in the browser's session, which another tab may have replaced. Returns whether it has changed. */
export function adoptSession() {
  const before = session;
  session = store.get('session') ?? session;
  return session !== before;
}

/**
 * From now on the hub refuses requests that would be made as somebody else.
 * @param {number} user
 */
export function insistOnUser(user) {
  userHeader = { 'loop-user': String(user) };
}

const callerHeaders = () => ({ 'loop-session': session, ...userHeader });

/** Returns the time on the hub's clock, in milliseconds. */
export const hubTime = () => Date.now() + aheadMs;

export const currentSession = () => session;

/** @param {string} id The page of another hub has had this session. */
export function continueSession(id) {
  session = keep(id);
}

/** @returns {never} */
function unreachable() {
  failed.emit();
  throw new RequestError(text('unreachable'));
}

/**
 * Rejects with the hub's sentence. It never settles once the run has ended.
 * @param {string} path
 * @param {RequestInit} options
 */
async function post(path, options) {
  const timeout = AbortSignal.timeout?.(TIMEOUT_MS);
  const signal = AbortSignal.any?.([timeout, requests.signal]) ?? timeout;
  const response = await withinRun(lifetime.hasEnded() ? Promise.reject() : fetch(path, { method: 'POST', signal, ...options })).catch(unreachable);
  const body = (await withinRun(response.text()).catch(unreachable)).trim();
  aheadMs = Date.parse(response.headers.get('date') ?? '') - Date.now() || 0;
  if (isRetryable(response.status)) {
    failed.emit();
  }
  if (!response.ok) {
    const type = response.headers.get('content-type') ?? '';
    const problem = type.startsWith('application/problem+json') ? JSON.parse(body) : null;
    const sentence = OWN_WORDS[problem?.code] ? text(OWN_WORDS[problem.code]) : problem?.detail ?? (type.startsWith('text/plain') && body);
    if (problem?.code === 'SESSION_ENDED') {
      sessionRefused.emit();
    }
    throw new RequestError(sentence ? sentence[0].toUpperCase() + sentence.slice(1) : text('server-error', response.status), response, problem?.code);
  }
  // Whoever logs in goes on under a new id. Only a new id is stored: another tab may have logged in since this one got its own.
  const nextSession = response.headers.get('loop-session');
  if (nextSession) {
    session = keep(nextSession);
  }
  return body;
}

/**
 * Asks one of AtomJump's scripts.
 * @param {string} path
 * @param {Record<string, string>} fields
 */
export const script = (path, fields) => post(path, { body: new URLSearchParams({ ...fields, ses: session }) });

/**
 * Calls a route of `/api/v1`.
 * @param {string} method
 * @param {string} route
 * @param {object} [body]
 */
export async function call(method, route, body) {
  return JSON.parse(await post(`api/v1/${route}`, { method, headers: { 'content-type': 'application/json', ...callerHeaders() }, body: body && JSON.stringify(body) }));
}

/**
 * @param {string} site
 * @param {object} action
 * @param {string} [forum]
 * @returns {Promise<any>} A `SiteReply`.
 */
export const ask = (site, action, forum = '') => call('POST', 'site', { site, forum, action });

/**
 * @param {string} site
 * @returns {Promise<AllSettings>}
 */
export const fetchSettings = (site) => call('GET', `settings?site=${site}`);

/**
 * Changes only the settings that `settings` has, and resolves with all of them.
 * @param {string} site
 * @param {AllSettings} settings
 * @returns {Promise<AllSettings>}
 */
export const changeSettings = (site, settings) => call('PATCH', 'settings', { site, settings });

/**
 * Resolves with the image's URL.
 * @param {Blob} image
 * @returns {Promise<string>}
 */
export async function uploadImage(image) {
  // A large file on a slow line takes longer than other requests may.
  return JSON.parse(await post('api/v1/images', { headers: callerHeaders(), body: image, signal: requests.signal })).url;
}

/**
 * The items of a list's pages, as far as they are wanted, with the last page's reply.
 * @param {string} site
 * @param {(offset: number) => object} action
 * @param {string} name Of the reply's field.
 * @param {{ pages?: number, step?: number }} [extent] How many pages, and how many items each has.
 */
export async function collect(site, action, name, { pages = Infinity, step = PAGE } = {}) {
  const items = [];
  for (let page = 1; ; page += 1) {
    const reply = await ask(site, action((page - 1) * step));
    items.push(...reply[name]);
    if (!reply.more || page >= pages) {
      return { items, reply };
    }
  }
}

/**
 * Opens a site's stream of events.
 * @param {string} site
 * @param {AbortSignal} signal
 */
export const openEvents = (site, signal) => fetch(`api/v1/events?site=${site}`, { signal, headers: callerHeaders() });

/**
 * What sharing has saved in a forum; `null`: the hub does not say.
 * @param {string} forum
 */
export async function savingsOf(forum) {
  const answer = await fetch(`assist/savings?${new URLSearchParams({ passcode: forum })}`, { headers: callerHeaders() }).catch(() => null);
  return answer?.ok ? answer.json() : null;
}

/** @param {string} forum */
export const chatAddress = (forum) => `search-secure.php?${new URLSearchParams({ uniqueFeedbackId: forum })}`;

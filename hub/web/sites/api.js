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
 *   confinement?: { members_only: boolean }, counts?: Counts }} Site
 * @typedef {Record<string, any>} AllSettings This is `Settings` of `sites.proto`, whose fields `fields.js` describes.
 * @typedef {Record<string, boolean>} Topics
 * @typedef {{ id: number, url: string, topics: Topics, format: string, secret: string, waiting: number, failed: number, off: boolean }} Webhook
 * @typedef {{ at_s: number, id: string, type: string, delivered: boolean, outcome: string }} Delivery
 * @typedef {(site: Site, redraw: () => Promise<void>) => Promise<HTMLElement[]>} Panel
 */

import { isRetryable } from '../chat/core/retry.js';
import { Signal } from '../chat/core/signal.js';
import { store } from './storage.js';
import { text } from './texts.js';

const STORED = 'loop-chat/session';
/** Items in a page of a list. */
const PAGE = 100;
const COOKIE_SECONDS = 3 * 365 * 86_400;
/** A hub that stands still keeps its connections open. One that works answers long before this. */
const TIMEOUT_MS = 30_000;

/** A request has failed in a way that may pass. */
export const failed = new Signal();

export class RequestError extends Error {
  /**
   * @param {string} sentence
   * @param {Response} [response]
   */
  constructor(sentence, response) {
    super(sentence);
    this.status = response?.status ?? 0;
    this.waitSeconds = Number(response?.headers.get('retry-after')) || 0;
  }
}

/**
 * Whether the hub has said no, so that asking again would not help.
 * @param {unknown} error
 * @returns {error is RequestError}
 */
export const isRefusal = (error) => error instanceof RequestError && !isRetryable(error.status);

/** The page has its own words for the refusals with these codes. */
const OWN_WORDS = /** @type {Record<string, string>} */ ({ SESSION_ENDED: 'logged-out', NO_VISITOR: 'no-recipient' });

/** @param {string} id */
function keep(id) {
  document.cookie = `ses=${id}; path=/; max-age=${COOKIE_SECONDS}`;
  store(STORED, id);
  return id;
}

const newSession = () => Array.from(crypto.getRandomValues(new Uint8Array(26)), (byte) => (byte % 32).toString(32)).join('');
const sessionOfCookie = () => /(?:^|; )ses=([\w,-]+)/.exec(document.cookie)?.[1];
let session = keep(sessionOfCookie() ?? newSession());

/** Continues in the browser's session, which a log-in in another tab may have replaced. Returns whether it has changed. */
export function adoptSession() {
  const before = session;
  session = sessionOfCookie() ?? session;
  return session !== before;
}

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
 * Rejects with the hub's sentence.
 * @param {string} path
 * @param {RequestInit} options
 */
async function post(path, options) {
  const response = await fetch(path, { method: 'POST', signal: AbortSignal.timeout?.(TIMEOUT_MS), ...options }).catch(unreachable);
  const body = (await response.text().catch(unreachable)).trim();
  if (isRetryable(response.status)) {
    failed.emit();
  }
  if (!response.ok) {
    const type = response.headers.get('content-type') ?? '';
    const problem = type.startsWith('application/problem+json') ? JSON.parse(body) : null;
    const sentence = OWN_WORDS[problem?.code] ? text(OWN_WORDS[problem.code]) : problem?.detail ?? (type.startsWith('text/plain') && body);
    throw new RequestError(sentence ? sentence[0].toUpperCase() + sentence.slice(1) : text('server-error', response.status), response);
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
  return JSON.parse(await post(`api/v1/${route}`, { method, headers: { 'content-type': 'application/json', 'loop-session': session }, body: body && JSON.stringify(body) }));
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
  return JSON.parse(await post('api/v1/images', { headers: { 'loop-session': session }, body: image, signal: null })).url;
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
export const openEvents = (site, signal) => fetch(`api/v1/events?site=${site}`, { signal, headers: { 'loop-session': session } });

/**
 * What sharing has saved in a forum; `null`: the hub does not say.
 * @param {string} forum
 */
export async function savingsOf(forum) {
  const answer = await fetch(`assist/savings?${new URLSearchParams({ passcode: forum })}`, { headers: { 'loop-session': session } }).catch(() => null);
  return answer?.ok ? answer.json() : null;
}

/** @param {string} forum */
export const chatAddress = (forum) => `search-secure.php?${new URLSearchParams({ uniqueFeedbackId: forum })}`;

/** Has the open chats of this browser ask who their visitor is now. */
export const tellChats = () => store('loop-chat/user', [session, null, Date.now()]);

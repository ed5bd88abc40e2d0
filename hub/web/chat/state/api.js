// Requests to the hub that served this page, and the session in which they are made.

import { Signal } from '../core/signal.js';
import { shortened } from '../core/text.js';
import { knownSession, newSession, setCookie } from './departure.js';
import { lifetime, withinRun } from './lifetime.js';
import { field, page, text } from './page.js';
import { keepStored, store } from './store.js';

/**
 * @typedef {[string, string][]} Fields
 * @typedef {object} Answer
 * @property {number} status 0: there was none.
 * @property {any} value Its JSON, or `null`.
 * @property {string} sentence What the hub says of a refusal.
 * @property {number} waitSeconds When it wants to be asked again.
 * @property {string} [reason] The refusal's code.
 * @property {string} [challenge] The proof of work that it asks for.
 * @property {number} [hubTime] The hub's clock showed these milliseconds.
 */

/** A hub answers a write within half of this. */
const TIMEOUT_MS = 20_000;
/** The reasons for which the page has texts. */
const DENIALS = ['CLOSED', 'BANNED', 'MUTED', 'ACCOUNTS_ONLY', 'BLOCKED', 'NAME', 'NEEDS_APPROVAL', 'INBOX_FULL', 'NEW_FORUM', 'HIDDEN'];
const API = 'api/v1/';
const SESSION = /^[A-Za-z0-9,-]{1,32}$/;

let sessionName = 'session';
/** Somebody who only reads in the widget gets no cookie, and no session that outlasts the page. */
let isVisitorKept = Boolean(knownSession()) || !page.options.has('widget');
/** @type {Answer | null} The answer to all that would change something, once the page's token was refused. */
let refusal = null;
/** @type {Answer | null} This is the same answer while the page's session of single sign-on has ended. A new token lifts it. */
let lapse = null;
/** The hub has confirmed that the session is this user's. */
let user = 0;

export const sessionChanged = new Signal();
/** The hub has refused a request, because the session has ended or is another user's. */
export const sessionRefused = new Signal();
/** @type {Signal<any>} The JSON of each answer and event. */
export const received = new Signal();

export const session = () => field('ses').value;

/** @param {string | null} id */
export function setSession(id) {
  if (id && !refusal && SESSION.test(id) && (id !== session() || id !== store.get(sessionName))) {
    const isOther = id !== session();
    field('ses').value = id;
    if (signedInSite() || isVisitorKept) {
      store.set(sessionName, id);
    }
    if (!signedInSite() && isVisitorKept) {
      setCookie('ses', id);
    }
    if (isOther) {
      sessionChanged.emit();
    }
  }
}

/**
 * From now on the hub refuses requests that would be made as somebody else.
 * @param {number} id
 */
export function insistOnUser(id) {
  user = id;
}

export const hasActed = () => isVisitorKept;

/** The visitor does more than read, so the browser has to know them again. */
export function keepVisitor() {
  if (!isVisitorKept && !refusal) {
    isVisitorKept = true;
    keepStored();
    // They may have acted on another page since this one was loaded.
    setSession((!signedInSite() && knownSession()) || session());
  }
}

/**
 * After a failed sign-on the browser's session is somebody else's. The page goes on in one of nobody, and only reads.
 * @param {string} sentence Why the token was refused.
 */
export function dropSession(sentence) {
  refusal = { status: 403, value: null, sentence, waitSeconds: 0 };
  field('ses').value = newSession();
  sessionChanged.emit();
}

/** @param {boolean} hasEnded While the session of single sign-on has ended, a change would be a new guest's, so none is sent. */
export function setSignOnEnded(hasEnded) {
  lapse = hasEnded ? { status: 403, value: null, sentence: text('sign-on-ended'), waitSeconds: 0 } : null;
}

/** The answer that a page without a session gets in place of a change; `null`: it may ask the hub. */
export const localRefusal = () => refusal ?? lapse;

/** The site whose single sign-on the session is of; empty: none. */
export const signedInSite = () => sessionName.split('/')[1] ?? '';

/**
 * Goes on in a session of a site's single sign-on. It is stored apart, so that pages without a token do not use it.
 * @param {string} site Empty: the ordinary session.
 * @param {string} id
 */
export function setSiteSession(site, id) {
  sessionName = site ? `session/${site}` : 'session';
  if (site) {
    keepStored();
    store.set('has-people', true);
    store.set(`subject/${site}`, page.subject);
  }
  setSession(id);
}

/** Goes on in the session that another page of this browser has stored, because it has written, logged in, or signed on. */
export function adoptSession() {
  if (store.get(sessionName)) {
    setSession(store.get(sessionName));
    keepVisitor();
  }
}

/**
 * What each of AtomJump's requests about accounts and settings says.
 * @returns {Fields}
 */
export const identity = () => [['passcode', page.forum], ['ses', session()]];

/** @param {string} body */
function valueOf(body) {
  try {
    // AtomJump's envelope, without a callback's name.
    return JSON.parse(body.replace(/^\((.*)\)$/s, '$1'));
  } catch {
    return null;
  }
}

/**
 * @param {number} status
 * @param {string} body
 * @param {(name: string) => string | null} header
 * @returns {Answer}
 */
export function answerOf(status, body, header) {
  const [isOk, type] = [status >= 200 && status < 300, header('content-type') ?? ''];
  const value = isOk ? valueOf(body.trim()) : null;
  const problem = type.startsWith('application/problem+json') ? valueOf(body) : null;
  return {
    // A page in place of JSON comes from a network that wants a login.
    status: isOk && body.trim() && value === null ? 0 : status,
    value,
    sentence: problem?.detail ?? (!isOk && type.startsWith('text/plain') ? shortened(body.trim(), 300) : ''),
    waitSeconds: Number(header('retry-after')) || 0,
    reason: problem?.code ?? header('loop-reason') ?? '',
    challenge: header('loop-challenge') ?? '',
    hubTime: Date.parse(header('date') ?? '') || undefined,
  };
}

/**
 * Never rejects, and never resolves in a run that has ended.
 * @param {string} url
 * @param {RequestInit} [options]
 * @returns {Promise<Answer>}
 */
async function request(url, options) {
  try {
    const response = await withinRun(lifetime.hasEnded() ? Promise.reject() : fetch(url, { cache: 'no-store', signal: AbortSignal.timeout?.(TIMEOUT_MS), ...options }));
    // Whoever gives a password goes on under a new id.
    setSession(response.headers.get('loop-session'));
    const answer = answerOf(response.status, await withinRun(response.text()), (name) => response.headers.get(name));
    received.emit(answer.value);
    if (answer.reason === 'SESSION_ENDED') {
      sessionRefused.emit();
    }
    // During an upgrade, a balancer may choose a hub that has no such route yet.
    return url.startsWith(API) && [404, 405].includes(answer.status) && !answer.reason ? { ...answer, status: 503, sentence: '' } : answer;
  } catch {
    return { status: 0, value: null, sentence: '', waitSeconds: 0 };
  }
}

/**
 * @param {string} route
 * @param {Record<string, string | number>} [query]
 */
export const apiUrl = (route, query) => `${API}${route}?${new URLSearchParams({ forum: page.forum, ...query })}`;

/** @returns {Record<string, string>} */
const callerHeaders = () => ({ 'loop-session': session(), ...(user && { 'loop-user': String(user) }), ...(page.statedSite && { 'loop-site': page.statedSite }) });

/**
 * Reads from the API, in this forum.
 * @param {Parameters<typeof apiUrl>} target
 */
export const read = (...target) => request(apiUrl(...target), { headers: callerHeaders() });

/**
 * Reads from the API about a whole site.
 * @param {string} route
 * @param {string} site
 */
export const readOfSite = (route, site) => request(`${API}${route}?${new URLSearchParams({ site })}`, { headers: { 'loop-session': session() } });

/** What sharing has saved in this forum, for its owner. */
export const readSavings = () => request(`assist/savings?${new URLSearchParams({ passcode: page.forum })}`, { headers: callerHeaders() });

/**
 * Changes something through the API, in this forum. The request goes on when the page is left.
 * @param {string} method
 * @param {string} route
 * @param {object} [body]
 * @param {Record<string, string>} [headers] An empty one is left out.
 * @param {string} [forum] It replaces the page's forum.
 * @returns {Promise<Answer>}
 */
export async function write(method, route, body, headers, forum = page.forum) {
  // Every reader asks a site for its status.
  if (route !== 'site') {
    const refused = localRefusal();
    if (refused) {
      return refused;
    }
    keepVisitor();
  }
  return request(apiUrl(route, { forum }), {
    method,
    headers: Object.entries({ 'content-type': 'application/json', ...callerHeaders(), ...headers }).filter(([, value]) => value),
    body: body && JSON.stringify(body),
    keepalive: true,
  });
}

/**
 * The hub would make a session of single sign-on the browser's own by its cookie.
 * @param {Fields} fields
 */
const encode = (fields) => new URLSearchParams(isVisitorKept && !page.token && !page.subject ? fields : [...fields, ['no_cookie', '1']]);

/**
 * @param {string} path
 * @param {Fields} fields
 */
export const get = (path, fields) => request(`${path}?${encode(fields)}`);

/**
 * @param {string} path
 * @param {Fields} fields
 */
export function post(path, fields) {
  keepVisitor();
  const refused = localRefusal();
  return refused ? Promise.resolve(refused) : request(path, { method: 'POST', body: encode(fields) });
}

/**
 * Hubs up to release 0.4.0 send no reason on AtomJump's routes, so their words stand in for it.
 * @type {[string, RegExp][]}
 */
const WORDS_OF_OLDER_HUBS = [['NO_PEER', /no peer that holds/], ['PENDING', /when a peer returns/], ['UPGRADING', /have been upgraded/]];

/** @param {Pick<Answer, 'sentence' | 'reason'>} answer */
const reasonOf = (answer) => answer.reason || (WORDS_OF_OLDER_HUBS.find(([, words]) => words.test(answer.sentence))?.[0] ?? '');

/** @type {Record<string, 'deserted' | 'unstored'>} */
const OUTAGES = { NO_PEER: 'deserted', PENDING: 'deserted', NO_STORAGE: 'unstored', DISK_FULL: 'unstored' };

/**
 * The name of the text for an answer that served nothing. The hub's own sentences are in English only.
 * @param {Pick<Answer, 'sentence' | 'reason'>} answer
 */
export const outageOf = (answer) => OUTAGES[reasonOf(answer)] ?? 'unserved';

/** @param {Answer} answer */
export const isAfterUpgrade = (answer) => reasonOf(answer) === 'UPGRADING';

/**
 * Why a site takes no message, and until when.
 * @param {string} reason One of `DENIALS`.
 * @param {number} untilSeconds 0: there is no end.
 */
export function denialOf(reason, untilSeconds) {
  const end = () => new Intl.DateTimeFormat(page.language, { dateStyle: 'medium', timeStyle: 'short' }).format(1000 * untilSeconds);
  return text(`denied-${reason.toLowerCase().replaceAll('_', '-')}`) + (untilSeconds ? ` ${text('until', end())}` : '');
}

/**
 * What to tell somebody whose request has failed.
 * @param {Omit<Answer, 'value'>} answer
 */
export function refusalOf(answer) {
  if (DENIALS.includes(answer.reason ?? '')) {
    return denialOf(answer.reason ?? '', answer.waitSeconds && Date.now() / 1000 + answer.waitSeconds);
  }
  if (['READ_ONLY', 'FORUM_PASSWORD'].includes(answer.reason ?? '')) {
    return text('may-not-write');
  }
  if (answer.reason === 'SESSION_ENDED') {
    return text('logged-out');
  }
  if (answer.status === 429) {
    return text('too-many-tries', answer.waitSeconds || 10);
  }
  return outageOf(answer) === 'deserted' ? text('deserted') : answer.sentence || text(answer.status ? 'unserved' : 'offline');
}

/**
 * Returns why a picture is given up. The sentences about an outage would say that it waits.
 * @param {Omit<Answer, 'value'>} answer
 */
export const uploadRefusalOf = (answer) => (answer.sentence && outageOf(answer) !== 'deserted' ? refusalOf(answer) : text('picture-lost'));

if (isVisitorKept) {
  keepStored();
}
setSession(knownSession() || session() || newSession());

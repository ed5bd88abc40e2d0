// Makes a browser forget a person who has left, with or without the hub. The chat and the inbox share this, so it knows nothing of either.

import { isRetryable, nextPause } from '../core/retry.js';
import { lifetime, listen, sleep, withinRun } from './lifetime.js';
import { store, storeOf, uniqueNumber, windowStore } from './store.js';

/**
 * @typedef {{ key: string } | { ses: string }} Logout These fields of `logout.php` name a session. A key can do nothing but end it.
 * @typedef {{ user: number | null, email: string | boolean }} Identity Only somebody who is logged in has an address.
 */

const COOKIE_SECONDS = 3 * 365 * 86_400;
/** A person stores these in each forum. */
export const PERSONAL = /\/(draft(\/\d+)?|waiting\/\d+|sent|read|read-place|\w+-dismissed)$/;
/** A request that changes the session has been answered or given up after this time. */
const CHANGE_MS = 25_000;

/** This stored number changes whenever the browser's ordinary person leaves. */
const lastDeparture = store.get('left');

/** Returns whether another page has made the browser forget its ordinary person, since this run began. */
export const hasLeftElsewhere = () => store.get('left') !== lastDeparture;

/**
 * The hub reads the cookie at the page's next load.
 * @param {string} name
 * @param {string} value
 */
export function setCookie(name, value) {
  if (!lifetime.hasEnded()) {
    document.cookie = `${name}=${encodeURIComponent(value)}; path=/; max-age=${value ? COOKIE_SECONDS : 0}`;
  }
}

/**
 * Returns the browser's ordinary session, if it has one. In other sites' pages, many browsers keep no cookies.
 * @returns {string | null}
 */
export function knownSession() {
  const ofCookie = /(?:^|; )ses=([^;]+)/.exec(document.cookie)?.[1];
  // Just after a logout on another page, its new cookie may not have reached this one.
  return (lifetime.isFirst && ofCookie) || store.get('session') || ofCookie;
}

export const newSession = () => uniqueNumber() + uniqueNumber();

/**
 * Returns whether a person has left something unsent in any forum.
 * @param {string} subject Empty: the browser's ordinary person.
 */
export const hasUnsent = (subject) => storeOf(subject).names(/\/waiting\/\d+$/).length > 0;

/**
 * Returns whether a person has left a draft or an unsent action in any forum.
 * @param {string} subject Empty: the browser's ordinary person.
 */
export const hasUnfinished = (subject) => hasUnsent(subject) || storeOf(subject).names(/\/draft(\/\d+)?$/).length > 0;

/**
 * Removes what a person has stored in forums.
 * @param {string} subject Empty: the browser's ordinary person.
 * @param {string} [site] This limits it to one site's forums.
 */
export function forgetInForums(subject, site = '') {
  const own = storeOf(subject);
  own.names(PERSONAL).filter((name) => name.startsWith(site)).forEach((name) => own.set(name, null));
}

/**
 * Removes all that the browser has of its ordinary person, and tells its other pages.
 * @param {string} session The browser goes on in this session.
 */
export function forgetOrdinaryPerson(session) {
  forgetInForums('');
  ['account', 'user', 'name', 'unanswered-login'].forEach((name) => store.set(name, null));
  ['your_name', 'email', 'phone', 'PHPSESSID'].forEach((name) => setCookie(name, ''));
  setCookie('ses', session);
  store.set('session', session);
  store.set('left', uniqueNumber());
}

/**
 * Returns what the hub's answer about the session means for a run.
 * @param {Identity} now
 * @param {Identity | null} before
 * @param {string} [endedSession] This is the session's id, if it has ended.
 * @returns {'stays' | 'changes' | 'leaves'} After a change, the same human is at the browser, for example a guest who has logged in.
 */
export function verdictOn(now, before, endedSession) {
  const isOther = before?.user && now.user !== before.user;
  // A login ends the guest's session. If its answer is lost, the new id is lost too, but the guest is still there.
  const hasLeft = endedSession && endedSession !== store.get('unanswered-login');
  if (hasLeft || (before?.email && (isOther || !now.email))) {
    return 'leaves';
  }
  return isOther || (before && !before.email && now.email) ? 'changes' : 'stays';
}

const logoutNames = () => store.names(/^logout\//);

/** Returns the logouts that no hub has confirmed. */
export const waitingLogouts = () => logoutNames().map((name) => /** @type {Logout} */ (store.get(name)));

/**
 * Stores a logout until `sendLogouts` has got it to a hub, on this page or a later one.
 * @param {Logout} logout
 */
export const queueLogout = (logout) => store.set(`logout/${uniqueNumber()}`, logout);

/** @type {Map<string, string | undefined>} A key ends only the id of the session for which the hub has made it. */
export const logoutKeys = new Map();

/**
 * Queues a session's logout. The browser keeps the session's id only if it has no key for it.
 * @param {string} ses
 */
export function endSession(ses) {
  const key = logoutKeys.get(ses);
  queueLogout(key ? { key } : { ses });
}

/** Ends the subscriptions to Web Push that `sites/push.js` has made, and removes their notifications and notes. This needs no hub. */
export async function endPush() {
  try {
    for (const registration of await window.navigator.serviceWorker.getRegistrations()) {
      // Behind a proxy, the website's own service worker has the same origin.
      if (registration.active?.scriptURL.endsWith('/sites-worker.js')) {
        (await registration.getNotifications()).forEach((shown) => shown.close());
        await registration.unregister();
      }
    }
    await window.caches.delete('loop-push');
  } catch {
    // A browser that keeps no data for this page has no subscription.
  }
}

/** Sends the stored logouts, and resolves when a hub has answered each. */
export async function sendLogouts() {
  let pauseMs = 0;
  while (logoutNames().length) {
    const [name] = logoutNames();
    const body = new URLSearchParams({ ...store.get(name), no_cookie: '1' });
    // The browser's cookie may be the next person's by now.
    const answer = await withinRun(fetch('logout.php', { method: 'POST', body, credentials: 'omit', keepalive: true }).catch(() => null));
    if (isRetryable(answer?.status ?? 0)) {
      pauseMs = nextPause(pauseMs, 0);
      await sleep(pauseMs);
    } else {
      store.set(name, null);
    }
  }
}

/** Returns whether a page of this browser awaits an answer that may replace the session. The old one looks ended until then. */
export const isSessionChanging = () => windowStore.names(/^changing\//).some((name) => Math.abs(Date.now() - windowStore.get(name)) < CHANGE_MS);

const OWN_MARK = `changing/${uniqueNumber()}`;
let changes = 0;
const endChanges = () => windowStore.set(OWN_MARK, null);
const abandonChanges = () => changes && endChanges();
lifetime.ending.on(abandonChanges);
listen(window, 'pagehide', abandonChanges);

/**
 * Runs requests that may give the session a new id, such as a login.
 * @template T
 * @param {() => Promise<T>} change
 */
export function whileSessionChanges(change) {
  changes += 1;
  windowStore.set(OWN_MARK, Date.now());
  return change().finally(() => --changes || endChanges());
}

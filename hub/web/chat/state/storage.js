// What this browser keeps: drafts, waiting messages, the read marker and the session. Never a password.
//
// Without storage, as in some private windows, values last as long as the page. So they do in a chat that nobody has asked for, until its
// visitor does more than read.

import { Signal } from '../core/signal.js';
import { page } from './page.js';

const PREFIX = 'loop-chat/';
/** @type {Map<string, string>} */
const inMemory = new Map();
let isKept = true;

class Store {
  /** @param {string} prefix */
  constructor(prefix) {
    this.prefix = prefix;
  }

  /**
   * @param {string} name
   * @returns {any} `null` if there is none.
   */
  get(name) {
    try {
      return JSON.parse(inMemory.get(this.prefix + name) ?? window.localStorage.getItem(this.prefix + name) ?? 'null');
    } catch {
      return null;
    }
  }

  /**
   * @param {string} name
   * @param {unknown} value `null` removes it.
   */
  set(name, value) {
    const key = this.prefix + name;
    inMemory.delete(key);
    try {
      if (value === null) {
        window.localStorage.removeItem(key);
      } else if (!isKept && this !== windowStore) {
        inMemory.set(key, JSON.stringify(value));
      } else {
        window.localStorage.setItem(key, JSON.stringify(value));
      }
    } catch {
      if (value !== null) {
        inMemory.set(key, JSON.stringify(value));
      }
    }
  }

  /**
   * The names that match.
   * @param {RegExp} pattern
   */
  names(pattern) {
    const keys = [...inMemory.keys()];
    try {
      keys.push(...Object.keys(window.localStorage));
    } catch {
      // There is no storage.
    }
    return keys.filter((key) => key.startsWith(this.prefix)).map((key) => key.slice(this.prefix.length)).filter((name) => pattern.test(name));
  }
}

export const store = new Store(PREFIX);
/** By this, the open windows of a browser share its connections. It says nothing of the visitor, and goes with the window. */
export const windowStore = new Store(PREFIX);
export const forumStore = new Store(`${PREFIX}${page.forum}/`);

/**
 * Each user of single sign-on has a store of their own, because a site's visitors may share a browser.
 * @param {string} subject Empty: the browser's ordinary session.
 */
const storeOf = (subject) => (subject ? new Store(`loop-person/${encodeURIComponent(subject)}/`) : store);

/** What a person has written in this forum and not sent, and how far they have read. */
export const personStore = new Store('');
const PERSONAL = /\/(draft(\/\d+)?|waiting\/\d+|read|read-place)$/;

/** @param {string} subject */
export function usePerson(subject) {
  page.subject = subject;
  personStore.prefix = `${storeOf(subject).prefix}${page.forum}/`;
}

/**
 * Removes what a person who has left had stored.
 * @param {string} [subject]
 * @param {string} [site] Only in this site's forums.
 */
export function forgetPerson(subject = page.subject, site = '') {
  const own = storeOf(subject);
  const isPersonal = (/** @type {string} */ name) => PERSONAL.test(name) || /\/\w+-dismissed$/.test(name);
  own.names(/./).filter((name) => name.startsWith(site) && isPersonal(name)).forEach((name) => own.set(name, null));
}

export const kept = new Signal();

/** From now on values outlast the page. */
export function keepStored() {
  isKept = true;
  [...inMemory].forEach(([key, json]) => new Store('').set(key, JSON.parse(json)));
  kept.emit();
}

/** Whether a waiting message would go with the page, because the storage is full or forbidden. */
export const hasUnstoredMessage = () => [...inMemory.keys()].some((key) => key.includes('/waiting/'));

export const isStored = () => isKept;

/** Release eed0c6ca had one store for everybody. A waiting message names its session, and the rest is of whoever has signed on there last. */
function migrate() {
  for (const site of store.names(/^session\//).map((name) => name.slice('session/'.length))) {
    const [session, own] = [store.get(`session/${site}`), storeOf(store.get(`subject/${site}`) ?? '')];
    const isTheirs = (/** @type {string} */ name) => session === (new Map(store.get(name)?.fields).get('ses') ?? session);
    for (const name of own === store ? [] : store.names(PERSONAL).filter((one) => one.startsWith(`${site}/`) && isTheirs(one))) {
      own.set(name, store.get(name));
      store.set(name, null);
    }
    store.set('has-people', true);
  }
}

if (!store.get('has-people')) {
  migrate();
}
usePerson(page.subject);
isKept = !page.options.has('unasked');

/** Decimal digits that no other message, draft or page has. */
export function uniqueNumber() {
  const [high, low] = window.crypto.getRandomValues(new Uint32Array(2));
  return String((high % 2 ** 21) * 2 ** 32 + low);
}

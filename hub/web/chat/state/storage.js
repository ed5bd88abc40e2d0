// What this browser keeps: drafts, waiting messages, the read marker and the session. Never a password.
//
// Without storage, as in some private windows, values last as long as the page.

import { page } from './page.js';

const PREFIX = 'loop-chat/';
/** @type {Map<string, string>} */
const inMemory = new Map();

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
export const forumStore = new Store(`${PREFIX}${page.forum}/`);
/** What a person has written and not sent. Each user of single sign-on has their own, because a site's visitors may share a browser. */
export const personStore = new Store(forumStore.prefix);

/** @param {string} subject Of their token; empty: the browser's ordinary session. */
export function usePerson(subject) {
  personStore.prefix = forumStore.prefix + (subject && `@${encodeURIComponent(subject)}/`);
}

/** Removes the drafts and waiting messages of the person who has logged out, in all forums. */
export function forgetPerson() {
  const own = personStore.prefix.slice(forumStore.prefix.length);
  const isOwn = (/** @type {string} */ name) => (/\/(@[^/]*\/)(draft|waiting)[/\d]*$/.exec(name)?.[1] ?? '') === own;
  store.names(/\/(draft(\/\d+)?|waiting\/\d+)$/).filter(isOwn).forEach((name) => store.set(name, null));
}

/** Decimal digits that no other message, draft or page has. */
export function uniqueNumber() {
  const [high, low] = window.crypto.getRandomValues(new Uint32Array(2));
  return String((high % 2 ** 21) * 2 ** 32 + low);
}

// Reads and writes the browser's storage, which the chat and the inbox share. It never has a password.
//
// Without storage, as in some private windows, values last as long as the page. So they do in a chat that nobody has asked for, until its
// visitor does more than read.

import { Signal } from '../core/signal.js';
import { lifetime } from './lifetime.js';

const PREFIX = 'loop-chat/';
const { unstored } = lifetime.kept;
let isHeldBack = false;
let hasActed = false;

export const isStored = () => hasActed || !isHeldBack;

export class Store {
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
      return JSON.parse(unstored.get(this.prefix + name) ?? window.localStorage.getItem(this.prefix + name) ?? 'null');
    } catch {
      return null;
    }
  }

  /**
   * @param {string} name
   * @param {unknown} value `null` removes it.
   */
  set(name, value) {
    if (lifetime.hasEnded()) {
      return;
    }
    const key = this.prefix + name;
    unstored.delete(key);
    try {
      if (value === null) {
        window.localStorage.removeItem(key);
      } else if (!isStored() && this !== windowStore) {
        unstored.set(key, JSON.stringify(value));
      } else {
        window.localStorage.setItem(key, JSON.stringify(value));
      }
    } catch {
      if (value !== null) {
        unstored.set(key, JSON.stringify(value));
      }
    }
  }

  /**
   * Returns the names that match.
   * @param {RegExp} pattern
   */
  names(pattern) {
    const keys = [...unstored.keys()];
    try {
      keys.push(...Object.keys(window.localStorage));
    } catch {
      // There is no storage.
    }
    return keys.filter((key) => key.startsWith(this.prefix)).map((key) => key.slice(this.prefix.length)).filter((name) => pattern.test(name));
  }
}

export const store = new Store(PREFIX);
/** The open windows of a browser tell one another things here. These say nothing of the visitor, and go with the window. */
export const windowStore = new Store(PREFIX);

/**
 * Each user of single sign-on has a store of their own, because a site's visitors may share a browser.
 * @param {string} subject Empty: the browser's ordinary session.
 */
export const storeOf = (subject) => (subject ? new Store(`loop-person/${encodeURIComponent(subject)}/`) : store);

export const kept = new Signal();

/** Keeps values in memory only, unless `keepStored` is called or has been. */
export function holdBack() {
  isHeldBack = true;
}

/** From now on values outlast the page. */
export function keepStored() {
  hasActed = true;
  [...unstored].forEach(([key, json]) => new Store('').set(key, JSON.parse(json)));
  kept.emit();
}

/** Whether a waiting message would go with the page, because the storage is full or forbidden. */
export const hasUnstoredMessage = () => [...unstored.keys()].some((key) => key.includes('/waiting/'));

/** Returns decimal digits that no other message, draft or page has. */
export function uniqueNumber() {
  const [high, low] = window.crypto.getRandomValues(new Uint32Array(2));
  return String((high % 2 ** 21) * 2 ** 32 + low);
}

// Reads and writes what this page shares with the chat in the browser's storage. Without a storage, nothing is there.

/** The chat stores drafts and waiting messages under these keys. */
export const UNSENT = /^loop-chat\/.*\/(draft|waiting)(\/\d+)?$/;

/**
 * @param {RegExp} pattern
 * @returns {[string, any][]} These are the keys that match, with their values.
 */
export function storedEntries(pattern) {
  try {
    return Object.keys(localStorage).filter((key) => pattern.test(key)).map((key) => [key, stored(key)]);
  } catch {
    return [];
  }
}

/** @param {string} key */
export function stored(key) {
  try {
    return JSON.parse(localStorage.getItem(key) ?? 'null');
  } catch {
    return null;
  }
}

/**
 * @param {string} key
 * @param {unknown} value `null` removes it.
 */
export function store(key, value) {
  try {
    if (value === null) {
      localStorage.removeItem(key);
    } else {
      localStorage.setItem(key, JSON.stringify(value));
    }
  } catch {
    // The session is also in a cookie, and the chat tells of an answer that it cannot store.
  }
}

/** Removes the drafts and waiting answers of somebody who has logged out. */
export const forgetDrafts = () => storedEntries(UNSENT).forEach(([key]) => store(key, null));

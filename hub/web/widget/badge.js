// Counts unread messages while the chat is closed, by small polls. A visitor who has never opened it has no marker, and asks nothing.

/**
 * @typedef {object} Marker What the frame has told. `reader` is good for counting, and for nothing else.
 * @property {string} reader
 * @property {number} at
 * @property {number} after
 * @property {string} [read] The id of the last message that was read.
 * @property {string[]} hubs
 * @property {string} words The page's text for a count.
 * @property {string} [unsent] The frame has had something to send, so the next page loads it although the chat is closed.
 * @property {boolean} [isAtDesk] Every message of somebody else is an answer.
 * @property {number} [dismissed] The visitor has closed the teaser of the message with this id.
 * @property {number} [renewedAt] The hub was last shown a token of single sign-on at this time.
 * @property {Fold} [fold]
 * @typedef {import('./embed.js').Unread & { at: number, after: number, until: number }} Fold Many messages that were counted before, so
 *   that the hub need not go through them with each poll. The newest of them is not included, and is counted again.
 */

const FOLD_AT = 100;
/** Messages may be deleted, so a fold lasts only this long for each message in it. */
const FOLD_MS = 100;

/**
 * What the page's storage has under a name; without storage, only what is given.
 * @template T
 * @param {string} name
 * @param {T} [value] Stores this.
 * @returns {T | undefined}
 */
export function stored(name, value) {
  const key = `loop-widget${name}`;
  try {
    if (value) {
      localStorage[key] = JSON.stringify(value);
    }
    return JSON.parse(localStorage[key]);
  } catch {
    return value;
  }
}

/**
 * Removes all that is stored under names with this beginning.
 * @param {string} name
 */
export function forget(name) {
  try {
    Object.keys(localStorage).filter((key) => key.startsWith(`loop-widget${name}`)).forEach((key) => localStorage.removeItem(key));
  } catch {
    // There is no storage.
  }
}

/**
 * Polls every few seconds at first, and every half minute on a page that has been open for long.
 * @param {string} forum
 * @param {(marker?: Marker) => Marker | undefined} markerOf Reads the visitor's marker in it, or stores one.
 * @param {Marker | undefined} fallback For browsers without storage.
 * @param {(unread: import('./embed.js').Unread, newest: number) => void} show
 * @param {AbortSignal} signal
 */
export async function poll(forum, markerOf, fallback, show, signal) {
  const since = Date.now();
  for (let failures = 0, marker; !signal.aborted && (marker = markerOf() ?? fallback);) {
    const { reader, hubs } = marker;
    const fold = marker.fold && marker.fold.until > Date.now() ? marker.fold : undefined;
    const { at, after } = fold ?? marker;
    try {
      const query = new URLSearchParams({ passcode: forum, reader, at: `${at}`, after: `${after}` });
      const response = await fetch(`${hubs[failures % hubs.length]}/unread?${query}`, { credentials: 'omit', signal });
      // Nothing is unread for a visitor who may not read the forum.
      const answer = response.status === 403 ? { count: 0, for_reader: 0, more: false, at, after } : await response.json();
      if (fold && !answer.count) {
        // The newest one was deleted, and perhaps all others with it.
        fallback = markerOf({ ...marker, fold: undefined });
        continue;
      }
      const unread = { count: (fold?.count ?? 0) + answer.count, isForYou: fold?.isForYou || answer.for_reader > 0, hasMore: fold?.hasMore || answer.more };
      if (answer.count >= FOLD_AT) {
        const until = fold?.until ?? Date.now() + FOLD_MS * answer.count;
        fallback = markerOf({ ...marker, fold: { ...unread, count: unread.count - 1, at: answer.at, after: answer.after - 1, until } });
      }
      show(unread, answer.after);
    } catch {
      failures += 1;
    }
    await new Promise((resolve) => { setTimeout(resolve, Math.min(3000 + (Date.now() - since) / 20, 30_000)); });
  }
}

// Counts unread messages while the chat is closed, by small polls. A visitor who has never opened it has no marker, and asks nothing.

import { NOTHING_UNREAD } from './person.js';

/**
 * @typedef {import('./embed.js').Unread & { at: number, after: number, until: number }} Fold Many messages that were counted before, so
 *   that the hub need not go through them with each poll. The newest of them is not included, and is counted again.
 */

const FOLD_AT = 100;
/** Messages may be deleted, so a fold lasts only this long for each message in it. */
const FOLD_MS = 100;

/**
 * Polls every few seconds at first, and every half minute on a page that has been open for long.
 * @param {string} forum
 * @param {import('./person.js').Person} person
 * @param {(unread: import('./embed.js').Unread, newest?: number) => void} show
 */
export async function poll(forum, person, show) {
  const { signal } = person.whileClosed;
  const since = Date.now();
  for (let failures = 0; !signal.aborted;) {
    const marker = person.marker();
    if (!marker) {
      show(NOTHING_UNREAD);
      return;
    }
    const { reader, hubs } = marker;
    const fold = marker.fold && marker.fold.until > Date.now() ? marker.fold : undefined;
    const { at, after } = fold ?? marker;
    try {
      const query = new URLSearchParams({ passcode: forum, reader, at: `${at}`, after: `${after}` });
      const response = await fetch(`${hubs[failures % hubs.length]}/unread?${query}`, { credentials: 'omit', signal });
      // Nothing is unread for a visitor who may not read the forum.
      const answer = response.status === 403 ? { count: 0, for_reader: 0, more: false, at, after } : await response.json();
      signal.throwIfAborted();
      if (fold && !answer.count) {
        // The newest one was deleted, and perhaps all others with it.
        person.amend({ fold: undefined });
        continue;
      }
      const unread = { count: (fold?.count ?? 0) + answer.count, isForYou: fold?.isForYou || answer.for_reader > 0, hasMore: fold?.hasMore || answer.more };
      if (answer.count >= FOLD_AT) {
        const until = fold?.until ?? Date.now() + FOLD_MS * answer.count;
        person.amend({ fold: { ...unread, count: unread.count - 1, at: answer.at, after: answer.after - 1, until } });
      }
      show(unread, answer.after);
    } catch {
      failures += 1;
    }
    await new Promise((resolve) => { setTimeout(resolve, Math.min(3000 + (Date.now() - since) / 20, 30_000)); });
  }
}

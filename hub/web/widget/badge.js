// Counts unread messages while the chat is closed, by small polls. A visitor who has never opened it has no marker, and asks nothing.

/**
 * @typedef {object} Marker What the frame has told. `reader` is good for counting, and for nothing else.
 * @property {string} reader
 * @property {number} at
 * @property {number} after
 * @property {string[]} hubs
 * @property {number} [count] Messages that were counted up to the marker, so that a large count costs the hub only once.
 * @property {boolean} [isForYou]
 */

const FOLD_AT = 100;

/**
 * @param {string} forum
 * @param {Marker} [marker] Stores this one.
 * @returns {Marker | null}
 */
export function markerOf(forum, marker) {
  const key = `loop-widget/${forum}`;
  try {
    if (marker) {
      localStorage.setItem(key, JSON.stringify(marker));
    }
    return JSON.parse(localStorage.getItem(key) ?? 'null');
  } catch {
    return marker ?? null;
  }
}

/**
 * Polls every few seconds at first, and every half minute on a page that has been open for long.
 * @param {string} forum
 * @param {Marker | null} fallback For browsers without storage.
 * @param {(unread: import('./embed.js').Unread) => void} show
 * @param {AbortSignal} signal
 */
export async function poll(forum, fallback, show, signal) {
  const since = Date.now();
  for (let failures = 0, marker; !signal.aborted && (marker = markerOf(forum) ?? fallback);) {
    const { reader, at, after, hubs, count = 0, isForYou = false } = marker;
    try {
      const query = new URLSearchParams({ passcode: forum, reader, at: `${at}`, after: `${after}` });
      const answer = await (await fetch(`${hubs[failures % hubs.length]}/unread?${query}`, { credentials: 'omit', signal })).json();
      const unread = { count: count + answer.count, isForYou: isForYou || answer.for_reader > 0 };
      if (answer.count >= FOLD_AT && !answer.more) {
        fallback = markerOf(forum, { ...marker, ...unread, at: answer.at, after: answer.after });
      }
      show({ ...unread, hasMore: answer.more });
    } catch {
      failures += 1;
    }
    await new Promise((resolve) => { setTimeout(resolve, Math.min(3000 + (Date.now() - since) / 20, 30_000)); });
  }
}

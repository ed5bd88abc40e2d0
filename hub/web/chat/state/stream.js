// The forum's events as the hub pushes them. `EventSource` cannot send the session in a header, so the stream is read with `fetch`.
//
// The feed polls while there is no stream.

import { Signal } from '../core/signal.js';
import { apiUrl, received, session } from './api.js';
import { later, listen } from './lifetime.js';
import { uniqueNumber, windowStore } from './store.js';

/**
 * @typedef {object} ForumEvent As in `forum.proto`.
 * @property {string} type
 * @property {string} [cursor]
 * @property {import('../core/timeline.js').Sent} [message]
 * @property {number[]} [ids]
 * @property {import('../core/people.js').Author[]} [typing]
 * @property {number} [count]
 */

// The pause after a stream has ended: short if it was live, then doubled each time.
const SOON_MS = 3000;
const LONGEST_MS = 60_000;
/** Hubs send a heartbeat every ten seconds. */
const SILENT_MS = 15_000;
/** In a busy forum, the events of so long are drawn together. */
const BATCH_MS = 80;
/** Over HTTP/1.1 a browser has six connections to a host, for all its pages. The others stay free for requests. */
const STREAMS_MAX = 3;
/** A page that has crashed frees its place after this. */
const LEASE_MS = 45_000;

/** By it a page that reconnects is counted once. */
const seat = uniqueNumber().slice(-9);
const LEASE = `stream/${seat}`;

/** @type {AbortController | null} */
let current = null;
let pauseMs = LONGEST_MS;
let retryAt = 0;
/** @type {ForumEvent[]} */
let waiting = [];
let [batchTimer, silenceTimer, leaseTimer] = [0, 0, 0];

/** Whether this page is among the first that want a stream. */
function hasPlace() {
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType('navigation'));
  if (/^h[23]/.test(navigation?.nextHopProtocol ?? '')) {
    return true;
  }
  const now = Date.now();
  const since = windowStore.get(LEASE)?.since ?? now;
  const earlier = windowStore.names(/^stream\/\d+$/).filter((name) => {
    const lease = windowStore.get(name);
    if (!(lease?.until > now)) {
      windowStore.set(name, null);
    }
    return lease?.until > now && (lease.since < since || (lease.since === since && name < LEASE));
  });
  windowStore.set(LEASE, earlier.length < STREAMS_MAX ? { since, until: now + LEASE_MS } : null);
  return earlier.length < STREAMS_MAX;
}

function keepPlace() {
  clearTimeout(leaseTimer);
  leaseTimer = later(keepPlace, LEASE_MS / 2);
  if (!hasPlace()) {
    stream.close();
  }
}

/** @param {boolean} isLive */
function setLive(isLive) {
  if (stream.isLive !== isLive) {
    stream.isLive = isLive;
    stream.changed.emit();
  }
}

function deliver() {
  const events = waiting.splice(0);
  batchTimer = events.length && later(deliver, BATCH_MS);
  if (events.length) {
    received.emit({ events });
    stream.pushed.emit(events);
  }
}

function fail() {
  // Not all browsers of a hub at once.
  retryAt = Date.now() + pauseMs * (0.5 + Math.random());
  pauseMs = Math.min(2 * pauseMs, LONGEST_MS);
  stream.close();
}

/** A proxy that buffers, or a hub that stands still, keeps the connection open. */
function expectMore() {
  clearTimeout(silenceTimer);
  silenceTimer = later(fail, SILENT_MS);
}

/**
 * Settles when the stream is over.
 * @param {string} cursor
 * @param {AbortSignal} signal
 */
async function read(cursor, signal) {
  const { ok, body } = await fetch(apiUrl('events', { cursor, seat }), { cache: 'no-store', headers: { 'loop-session': session() }, signal });
  const [reader, decoder] = [ok ? body?.getReader() : null, new TextDecoder()];
  let rest = '';
  for (let chunk = await reader?.read(); chunk?.value && !signal.aborted; chunk = await reader?.read()) {
    const lines = (rest + decoder.decode(chunk.value, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    waiting.push(...lines.filter((line) => line.startsWith('data:')).map((line) => JSON.parse(line.slice('data:'.length))));
    if (waiting.length) {
      pauseMs = SOON_MS;
      expectMore();
      setLive(true);
    }
    if (!batchTimer) {
      deliver();
    }
  }
}

export const stream = {
  isLive: false,
  changed: new Signal(),
  /** @type {Signal<ForumEvent[]>} */
  pushed: new Signal(),

  /**
   * Opens the stream, unless it is open or must wait.
   * @param {string} cursor
   */
  open(cursor) {
    if (!current && Date.now() >= retryAt && hasPlace()) {
      const own = new AbortController();
      const end = () => current === own && fail();
      current = own;
      expectMore();
      leaseTimer = later(keepPlace, LEASE_MS / 2);
      read(cursor, own.signal).then(end, end);
    }
  },

  /** Events that were not delivered come again after the feed's cursor. */
  close() {
    if (current) {
      current.abort();
      [batchTimer, silenceTimer, leaseTimer].forEach(clearTimeout);
      [current, waiting, batchTimer] = [null, [], 0];
      windowStore.set(LEASE, null);
      setLive(false);
    }
  },
};

// Pages that open at the same moment do not see one another's leases yet.
listen(window, 'storage', ({ key, oldValue }) => {
  if (current && key?.includes('/stream/') && oldValue === null) {
    keepPlace();
  }
});

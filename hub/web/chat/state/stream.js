// The forum's newest messages as the hub pushes them, by server-sent events. The feed polls while there is no stream.

import { Signal } from '../core/signal.js';
import { received } from './api.js';
import { store, uniqueNumber } from './storage.js';

/** @typedef {import('../core/timeline.js').Sent} Sent */

// The pause after a refusal: short if the stream was live a moment ago, then doubled each time.
const SOON_MS = 3000;
const LONGEST_MS = 60_000;
/** Over HTTP/1.1 a browser has six connections to a host, for all its pages. The others stay free for requests. */
const STREAMS_MAX = 3;
/** A page that has crashed frees its place after this. */
const LEASE_MS = 45_000;

/** By it a page that reconnects is counted once. */
const seat = uniqueNumber().slice(-9);
const LEASE = `stream/${seat}`;

/** @type {EventSource | null} */
let source = null;
let address = '';
let pauseMs = LONGEST_MS;
let retryAt = 0;
/** @type {Map<string, Sent>} */
let known = new Map();

/** Whether this page is among the first that want a stream. */
function hasPlace() {
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType('navigation'));
  if (/^h[23]/.test(navigation?.nextHopProtocol ?? '')) {
    return true;
  }
  const now = Date.now();
  const since = store.get(LEASE)?.since ?? now;
  const earlier = store.names(/^stream\/\d+$/).filter((name) => {
    const lease = store.get(name);
    if (!(lease?.until > now)) {
      store.set(name, null);
    }
    return lease?.until > now && (lease.since < since || (lease.since === since && name < LEASE));
  });
  store.set(LEASE, earlier.length < STREAMS_MAX ? { since, until: now + LEASE_MS } : null);
  return earlier.length < STREAMS_MAX;
}

/** @param {boolean} isLive */
function setLive(isLive) {
  stream.isLive = isLive;
  if (!isLive) {
    stream.company.emit(0);
  }
  stream.changed.emit();
}

/** @param {{ ids: string[], res: Sent[] }} change */
function take(change) {
  received.emit(change);
  change.res.forEach((message) => known.set(message.id, message));
  const messages = change.ids.flatMap((id) => known.get(id) ?? []);
  known = new Map(messages.map((message) => [message.id, message]));
  stream.pushed.emit(messages);
}

function fail() {
  // The browser itself opens a lost connection again.
  if (source?.readyState !== EventSource.CLOSED) {
    setLive(false);
    return;
  }
  // Not all browsers of a hub at once.
  retryAt = Date.now() + pauseMs * (0.5 + Math.random());
  pauseMs = Math.min(2 * pauseMs, LONGEST_MS);
  stream.close();
}

export const stream = {
  isLive: false,
  changed: new Signal(),
  /** @type {Signal<Sent[]>} The whole list, newest first. */
  pushed: new Signal(),
  /** @type {Signal<number>} How many pages show the forum; 100 stands for more, 0 for unknown. */
  company: new Signal(),

  /**
   * Opens the stream, or keeps it open. Other fields are another list: that of whoever has just logged in.
   * @param {import('./api.js').Fields} fields
   */
  open(fields) {
    const url = `watch?${new URLSearchParams([...fields, ['seat', seat]])}`;
    if (source && url !== address) {
      stream.close();
    }
    if (Date.now() < retryAt || !hasPlace()) {
      stream.close();
    } else if (!source) {
      address = url;
      source = new EventSource(url);
      source.onopen = () => {
        pauseMs = SOON_MS;
        setLive(true);
      };
      source.onmessage = (event) => take(JSON.parse(event.data));
      source.addEventListener('company', (event) => stream.company.emit(Number(event.data)));
      source.onerror = fail;
    }
  },

  close() {
    if (source) {
      source.close();
      source = null;
      known = new Map();
      store.set(LEASE, null);
      setLive(false);
    }
  },
};

// Pages that open at the same moment do not see one another's leases yet.
window.addEventListener('storage', ({ key, oldValue }) => {
  if (source && key?.includes('/stream/') && oldValue === null && !hasPlace()) {
    stream.close();
  }
});

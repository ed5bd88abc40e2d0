// Follows a site's events while the page is open, also in a hidden tab. That is what tells visitors that somebody is there, at all of the
// person's desks.

import { Signal } from '../chat/core/signal.js';
import { later, lifetime, sleep } from '../chat/state/lifetime.js';
import { openEvents } from './api.js';

/** The hub sends a heartbeat every ten seconds. */
const SILENT_MS = 15_000;
const RETRY_MS = 3000;
/** A flood of events costs one look at the inbox in this time. */
const GATHER_MS = 1000;
/** Public messages are not in the inbox, and a conversation's have an event of their own. */
const IGNORED = ['heartbeat', 'added'];

let following = '';
let connection = new AbortController();
let lookedAt = 0;
let timer = 0;

export const live = {
  /** The inbox may have changed. */
  changed: new Signal(),
  /** The hub is there, and has nothing to tell of this site. */
  idle: new Signal(),
  /** @type {Signal<boolean>} Whether the stream is open. */
  connected: new Signal(),

  /** @param {string} site Empty: none. */
  follow(site) {
    if (site !== following) {
      following = site;
      connection.abort();
      connection = new AbortController();
      live.connected.emit(true);
      run(site, connection.signal);
    }
  },
};

lifetime.ending.on(() => connection.abort());

function changeSoon() {
  timer ||= later(() => {
    [timer, lookedAt] = [0, Date.now()];
    live.changed.emit();
  }, Math.max(0, lookedAt + GATHER_MS - Date.now()));
}

/**
 * Reads one stream to its end.
 * @param {string} site
 * @param {AbortSignal} signal
 */
async function read(site, signal) {
  const attempt = new AbortController();
  const abort = () => attempt.abort();
  let watchdog = later(abort, SILENT_MS);
  signal.addEventListener('abort', abort);
  try {
    const response = await openEvents(site, attempt.signal);
    const reader = response.ok && response.body?.pipeThrough(new TextDecoderStream()).getReader();
    // Nothing is known of the time without a stream.
    if (reader) {
      live.connected.emit(true);
      changeSoon();
    }
    for (let rest = '', chunk; reader && !(chunk = await reader.read()).done;) {
      const lines = (rest + chunk.value).split('\n');
      rest = lines.pop() ?? '';
      const types = lines.filter((one) => one.startsWith('data:')).map((one) => JSON.parse(one.slice(5)).type);
      if (types.some((type) => !IGNORED.includes(type))) {
        changeSoon();
      } else if (types.includes('heartbeat')) {
        live.idle.emit();
      }
      clearTimeout(watchdog);
      watchdog = later(abort, SILENT_MS);
    }
  } finally {
    clearTimeout(watchdog);
    signal.removeEventListener('abort', abort);
  }
}

/**
 * @param {string} site
 * @param {AbortSignal} signal
 */
async function run(site, signal) {
  while (site && !signal.aborted) {
    await read(site, signal).catch(() => {});
    if (!signal.aborted) {
      live.connected.emit(false);
      await sleep(RETRY_MS);
    }
  }
}

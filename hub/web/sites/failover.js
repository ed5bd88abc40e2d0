// Watches a hub that has failed a request, until it is back. If that takes long, this page moves to another hub as the chat does.

import { isSentElsewhere } from '../chat/core/retry.js';
import { Signal } from '../chat/core/signal.js';
import { findOtherHub, moveTo, patienceMs, REACHED_WITHIN_MS, takeBrought, usableHubs } from '../chat/state/hubs.js';
import { ask, continueSession, currentSession, RequestError } from './api.js';
import { outbox } from './outbox.js';
import { forgetDrafts, store, stored, storedEntries, UNSENT } from './storage.js';

/** @typedef {{ panel: string, pictures: string[] }} View This is what the page has only in memory. */

const PROBE_EVERY_MS = 2000;
/** Under this key, the chat notes whose drafts the storage has. */
const ACCOUNT = 'loop-chat/account';
const CHOICES = /^loop-sites\//;

/** @type {string[]} */
let hubs = [];
let isWatching = false;
/** The page has moved so often since any hub has answered. */
let moves = 0;

const sleep = (/** @type {number} */ ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

/** If the hub does not answer, the list stays as it was. */
async function learnHubs() {
  hubs = await fetch('hubs.json').then((answer) => (answer.ok ? answer.json() : hubs)).catch(() => hubs);
  return hubs;
}

/** A hub that has lost the other hubs still serves files, so this asks for something that needs them. */
function isServing() {
  const answered = ask('', { list_sites: {} }).then(() => true, (error) => error instanceof RequestError && error.status > 0 && error.status < 500);
  return Promise.race([answered, sleep(REACHED_WITHIN_MS)]);
}

/**
 * @param {string} hub
 * @param {View} view
 */
function leave(hub, view) {
  const unsent = storedEntries(UNSENT).filter(([, value]) => value && !isSentElsewhere(value, Date.now()));
  // Another tab may have left before this one, and marked them.
  unsent.forEach(([, value]) => delete value.hasLeft);
  const entries = [...unsent, ...storedEntries(CHOICES)];
  const state = { ...view, entries, account: stored(ACCOUNT), session: currentSession(), place: window.location.hash, moves: moves + 1 };
  outbox.noteLeft();
  moveTo(`${hub}/sites`, state);
}

export const failover = {
  /** The hub has not answered a probe. */
  lost: new Signal(),
  /** The hub answers, so what has failed can be asked for again. */
  restored: new Signal(),

  /** @param {() => Promise<View | null>} pack It closes the open conversation, or resolves with `null` if the page must stay. */
  async watch(pack) {
    if (isWatching) {
      return;
    }
    isWatching = true;
    const since = Date.now();
    await sleep(PROBE_EVERY_MS);
    while (!await isServing()) {
      failover.lost.emit();
      const hub = Date.now() - since >= patienceMs(moves) && await findOtherHub(usableHubs(hubs));
      // It may have been this browser's line that was gone, and not the hub.
      const view = hub && !await isServing() && await pack();
      if (view) {
        leave(hub, view);
        return;
      }
      await sleep(PROBE_EVERY_MS);
    }
    isWatching = false;
    failover.restored.emit();
  },

  /** The hub works. */
  settle() {
    moves = 0;
    learnHubs();
  },

  /**
   * Takes over what the page of another hub has brought along, if there was one.
   * @returns {Promise<View | null>}
   */
  async arrive() {
    const state = await takeBrought(learnHubs);
    if (state) {
      moves = state.moves;
      continueSession(state.session);
      if (state.account && stored(ACCOUNT) !== state.account) {
        forgetDrafts();
        store(ACCOUNT, state.account);
      }
      for (const [key, value] of state.entries) {
        store(key, value);
      }
      window.history.replaceState(null, '', state.place);
    }
    return state;
  },
};

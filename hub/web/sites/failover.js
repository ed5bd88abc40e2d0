// Watches a hub that has failed a request, until it is back. If that takes long, this page moves to another hub as the chat does.

import { isSentElsewhere } from '../chat/core/retry.js';
import { Signal } from '../chat/core/signal.js';
import { forgetInForums, queueLogout, waitingLogouts } from '../chat/state/departure.js';
import { findOtherHub, moveTo, patienceMs, REACHED_WITHIN_MS, takeBrought, usableHubs } from '../chat/state/hubs.js';
import { lifetime, sleep, withinRun } from '../chat/state/lifetime.js';
import { Store, store } from '../chat/state/store.js';
import { ask, continueSession, currentSession, RequestError } from './api.js';
import { choices } from './choices.js';
import { outbox, sentNameOf } from './outbox.js';

/**
 * @typedef {object} View This is what the page has only in memory.
 * @property {string[]} pictures
 * @property {string} [error] The page says this of an action that has failed.
 */

const PROBE_EVERY_MS = 2000;
/** The chat stores drafts and waiting actions under these names. */
const UNSENT = /\/(draft|waiting)(\/\d+)?$/;

let hubs = lifetime.kept.hubs ?? [];
let isWatching = false;
/** The page has moved so often since any hub has answered. */
let moves = 0;

/** If the hub does not answer, the list stays as it was. */
async function learnHubs() {
  hubs = await withinRun(fetch('hubs.json').then((answer) => (answer.ok ? answer.json() : hubs)).catch(() => hubs));
  lifetime.kept.hubs = hubs;
  return hubs;
}

/** A hub that has lost the other hubs still serves files, so this asks for something that needs them. */
function isServing() {
  const answered = ask('', { list_sites: {} }).then(() => true, (error) => error instanceof RequestError && error.status > 0 && error.status < 500);
  return Promise.race([answered, sleep(REACHED_WITHIN_MS)]);
}

/**
 * Returns stored values with their whole keys.
 * @param {Store} source
 * @param {Iterable<string>} names
 * @returns {[string, any][]}
 */
const entriesOf = (source, names) => [...names].map((name) => [source.prefix + name, source.get(name)]);

/**
 * @param {string} hub
 * @param {View} view
 */
function leave(hub, view) {
  const names = new Set(store.names(UNSENT).flatMap((name) => [name, sentNameOf(name)]));
  const unsent = entriesOf(store, names).filter(([, value]) => value && !isSentElsewhere(value, Date.now()));
  // Another tab may have left before this one, and marked them.
  unsent.forEach(([, value]) => delete value.hasLeft);
  const entries = [...unsent, ...entriesOf(choices, choices.names(/./))];
  const person = { account: store.get('account'), session: currentSession(), logouts: waitingLogouts() };
  const state = { ...view, ...person, entries, place: window.location.hash, moves: moves + 1 };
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
      const hub = Date.now() - since >= patienceMs(moves) && await withinRun(findOtherHub(usableHubs(hubs)));
      // It may have been this browser's line that was gone, and not the hub.
      const view = hub && !await isServing() && await withinRun(pack());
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
      state.logouts?.forEach(queueLogout);
      if (state.account && store.get('account') !== state.account) {
        forgetInForums('');
        store.set('account', state.account);
      }
      for (const [key, value] of state.entries) {
        new Store('').set(key, value);
      }
      window.history.replaceState(null, '', state.place);
    }
    return state;
  },
};

// When the hub that served this page is gone, opens the same page on another one, with all that was not sent yet.

import { get, hasActed, keepVisitor, session, setSiteSession, signedInSite } from './api.js';
import { connection } from './connection.js';
import { forgetInForums, queueLogout, waitingLogouts } from './departure.js';
import { feed } from './feed.js';
import { findOtherHub, moveTo, patienceMs, REACHED_WITHIN_MS, takeBrought, usableHubs } from './hubs.js';
import { inbox } from './inbox.js';
import { lifetime, sleep } from './lifetime.js';
import { withoutFolder } from './page.js';
import { personStore, usePerson } from './storage.js';
import { store } from './store.js';

/**
 * @typedef {object} Unsent
 * @property {import('./drafts.js').Draft | null} draft
 * @property {import('../core/retry.js').Pending[]} waiting
 * @property {string} [subject] Whose it is, with single sign-on.
 * @property {string} [signInError]
 * @property {string[]} [pictures] Those that no hub has yet, as data URLs.
 */

let isLooking = false;
/** Since any hub has answered. */
let moves = 0;

/** It may have been the visitor's line that was gone, and not the hub. */
async function isBack() {
  await Promise.race([feed.read(), sleep(REACHED_WITHIN_MS)]);
  return connection.state === 'connected';
}

/** @returns {Promise<string[]>} */
async function learnHubs() {
  const { value } = await get('hubs.json', []);
  const listed = Array.isArray(value) ? value : failover.hubs;
  failover.hubs = usableHubs(listed);
  lifetime.kept.hubs = failover.hubs;
  return listed;
}

export const failover = {
  /** These are their addresses, this one's first. */
  hubs: lifetime.kept.hubs ?? [],
  hasLeft: false,

  /**
   * Moves if the trouble has lasted, and another hub is there.
   * @param {() => Promise<Unsent>} pack
   */
  async consider(pack) {
    // An inbox moves by itself, and takes its conversation along.
    if (isLooking || inbox.conversation || connection.troubleMs() < patienceMs(moves)) {
      return;
    }
    isLooking = true;
    const hub = await findOtherHub(failover.hubs);
    if (!hub || await isBack()) {
      isLooking = false;
      return;
    }
    connection.set('moving');
    const [read, readPlace] = [personStore.get('read'), personStore.get('read-place')];
    const state = { ...await pack(), session: session(), site: signedInSite(), name: store.get('name'), read, readPlace, moves: moves + 1, isReader: !hasActed(), logouts: waitingLogouts() };
    failover.hasLeft = true;
    moveTo(hub + withoutFolder(window.location.pathname), state);
  },

  /**
   * What the page before this one has brought along, if there was one.
   * @returns {Promise<Unsent | null>}
   */
  async arrive() {
    const state = await takeBrought(learnHubs);
    if (state) {
      moves = state.moves;
      state.logouts?.forEach(queueLogout);
      // Somebody else may have used this hub's address in this browser.
      if (!state.site && store.get('session') !== state.session) {
        forgetInForums('');
      }
      usePerson(state.subject ?? '');
      setSiteSession(state.site ?? '', state.session);
      if (!state.isReader) {
        keepVisitor();
      }
      store.set('name', state.name);
      personStore.set('read', state.read ?? null);
      personStore.set('read-place', state.readPlace ?? null);
    }
    return state;
  },
};

connection.restored.on(() => {
  if (moves || feed.isLoaded || !failover.hubs.length) {
    learnHubs();
  }
  moves = 0;
});

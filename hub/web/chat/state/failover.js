// When the hub that served this page is gone, opens the same page on another one, with all that was not sent yet.
//
// Storage belongs to one address, so that travels behind the `#`, which no server sees. It is taken only from the page of a known hub:
// a link in somebody's mail must not write in one's name.

import { get, hasActed, keepVisitor, session, setSiteSession, signedInSite } from './api.js';
import { connection } from './connection.js';
import { feed } from './feed.js';
import { inbox } from './inbox.js';
import { withoutFolder } from './page.js';
import { personStore, store, usePerson } from './storage.js';

/**
 * @typedef {object} Unsent
 * @property {import('./drafts.js').Draft | null} draft
 * @property {import('../core/retry.js').Pending[]} waiting
 * @property {string} [subject] Whose it is, with single sign-on.
 * @property {string} [signInError]
 * @property {string[]} [pictures] Those that no hub has yet, as data URLs.
 */

/** A hub that is restarted is back by then. */
const LEAVE_AFTER_MS = 8000;
const REACHED_WITHIN_MS = 4000;
const MARK = '#goes-on=';

let isLooking = false;
/** Since any hub has answered. */
let moves = 0;

/**
 * The page's policy lets it load pictures from elsewhere, and nothing more.
 * @param {string} hub
 * @returns {Promise<boolean>}
 */
function isReached(hub) {
  return new Promise((resolve) => {
    setTimeout(resolve, REACHED_WITHIN_MS, false);
    const onload = () => resolve(true);
    Object.assign(new Image(), { onload, onerror: () => resolve(false), referrerPolicy: 'no-referrer', src: `${hub}/favicon.svg?at=${Date.now()}` });
  });
}

/** @param {string} url */
const originOf = (url) => new URL(url).origin.replace(/\/\/localhost(?=:|$)/, '//127.0.0.1');

/** It may have been the visitor's line that was gone, and not the hub. */
async function isBack() {
  await Promise.race([feed.read(), new Promise((resolve) => { setTimeout(resolve, REACHED_WITHIN_MS); })]);
  return connection.state === 'connected';
}

/** @returns {Promise<string[]>} */
async function learnHubs() {
  const { value } = await get('hubs.json', []);
  const listed = Array.isArray(value) ? value : failover.hubs;
  // A page that came encrypted shows nothing that does not.
  failover.hubs = listed.filter((hub, at) => at === 0 || window.location.protocol === 'http:' || hub.startsWith('https:'));
  return listed;
}

export const failover = {
  /** @type {string[]} Their addresses, this one's first. */
  hubs: [],

  /**
   * Moves if the trouble has lasted, and another hub is there.
   * @param {() => Promise<Unsent>} pack
   */
  async consider(pack) {
    // Where all hubs are in the same trouble, the page does not wander for ever at the same pace.
    // A conversation stays with its inbox: on another hub, the page would not know whom it answers.
    if (isLooking || inbox.conversation || connection.troubleMs() < LEAVE_AFTER_MS * 2 ** Math.min(moves, 5)) {
      return;
    }
    isLooking = true;
    // Not all pages of a lost hub to the same one.
    for (const hub of failover.hubs.slice(1).sort(() => Math.random() - 0.5)) {
      if (await isReached(hub)) {
        if (await isBack()) {
          break;
        }
        connection.set('moving');
        const [read, readPlace] = [personStore.get('read'), personStore.get('read-place')];
        const state = { ...await pack(), session: session(), site: signedInSite(), name: store.get('name'), read, readPlace, moves: moves + 1, isReader: !hasActed() };
        const { pathname, search } = window.location;
        window.location.replace(hub + withoutFolder(pathname) + search + MARK + encodeURIComponent(JSON.stringify(state)));
        return;
      }
    }
    isLooking = false;
  },

  /**
   * What the page before this one has brought along, if there was one.
   * @returns {Promise<Unsent | null>}
   */
  async arrive() {
    const { hash, pathname, search } = window.location;
    const listed = learnHubs();
    if (!hash.startsWith(MARK)) {
      return null;
    }
    window.history.replaceState(null, '', pathname + search);
    try {
      const state = JSON.parse(decodeURIComponent(hash.slice(MARK.length)));
      if (!(await listed).some((hub) => originOf(hub) === originOf(document.referrer))) {
        return null;
      }
      moves = state.moves;
      usePerson(state.subject ?? '');
      setSiteSession(state.site ?? '', state.session);
      if (!state.isReader) {
        keepVisitor();
      }
      store.set('name', state.name);
      personStore.set('read', state.read ?? null);
      personStore.set('read-place', state.readPlace ?? null);
      return state;
    } catch {
      // The address was cut on its way, or no page has sent it.
      return null;
    }
  },
};

connection.restored.on(() => {
  if (moves || feed.isLoaded || !failover.hubs.length) {
    learnHubs();
  }
  moves = 0;
});

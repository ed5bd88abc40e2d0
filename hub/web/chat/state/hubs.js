// Moves a page to another hub. The chat and the inbox share this, so it knows nothing of either.
//
// Storage belongs to one address, so the page's state travels behind the `#`, which no server sees. It is taken only from the page of a
// known hub: a link in somebody's mail must not write in one's name.

import { later, sleep } from './lifetime.js';





/** A hub that is restarted is back by then. */
const LEAVE_AFTER_MS = 8000;
export const REACHED_WITHIN_MS = 4000;
const ASK_AGAIN_MS = 1000;
const MARK = '#goes-on=';

/**
 * Returns how long a page waits for its hub. That grows with each move, in case all hubs are in the same trouble.
 * @param {number} moves
 */
export const patienceMs = (moves) => LEAVE_AFTER_MS * 2 ** Math.min(moves, 5);

/**
 * A page that came encrypted moves only to hubs that encrypt too.
 * @param {string[]} listed The list begins with this hub.
 */
export const usableHubs = (listed) => listed.filter((hub, at) => at === 0 || window.location.protocol === 'http:' || hub.startsWith('https:'));

/**
 * The page's policy lets it load pictures from elsewhere, and nothing more.
 * @param {string} hub
 * @returns {Promise<boolean>}
 */
function isReached(hub) {
  return new Promise((resolve) => {
    later(resolve, REACHED_WITHIN_MS, false);
    const onload = () => resolve(true);
    Object.assign(new Image(), { onload, onerror: () => resolve(false), referrerPolicy: 'no-referrer', src: `${hub}/favicon.svg?at=${Date.now()}` });
  });
}

/**
 * Finds another hub that answers, if there is one. The random order spreads the pages of a lost hub.
 * @param {string[]} hubs The list begins with this hub.
 */
export async function findOtherHub(hubs) {
  for (const hub of hubs.slice(1).sort(() => Math.random() - 0.5)) {
    if (await isReached(hub)) {
      return hub;
    }
  }
  return '';
}

/**
 * @param {string} address This is the same page on another hub, without a query.
 * @param {object} state
 */
export function moveTo(address, state) {
  window.location.replace(address + window.location.search + MARK + encodeURIComponent(JSON.stringify(state)));
}

/** @param {string} url */
const originOf = (url) => new URL(url).origin.replace(/\/\/localhost(?=:|$)/, '//127.0.0.1');

/**
 * Takes the state that the page of another hub has sent along out of the address.
 * @param {() => Promise<string[]>} learnHubs It resolves with an empty list if the hub does not answer.
 * @returns {Promise<any>} It is `null` if there is none.
 */
export async function takeBrought(learnHubs) {
  let hubs = learnHubs();
  const { hash, pathname, search } = window.location;
  if (!hash.startsWith(MARK)) {
    return null;
  }
  // The state stays in the address until its sender can be checked, so neither a busy hub nor a reload loses it.
  while (!(await hubs).length) {
    hubs = sleep(ASK_AGAIN_MS).then(learnHubs);
  }
  window.history.replaceState(null, '', pathname + search);
  try {
    const isFromHub = (await hubs).some((hub) => originOf(hub) === originOf(document.referrer));
    return isFromHub ? JSON.parse(decodeURIComponent(hash.slice(MARK.length))) : null;
  } catch {
    // The address was cut on its way, or no page has sent it.
    return null;
  }
}

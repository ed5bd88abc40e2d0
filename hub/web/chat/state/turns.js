// Lets the pages of a browser take turns with the changes of a message. Otherwise one page's repetition of an edit could arrive after
// another page's next edit, and undo it. Posts need no turns, because hubs recognise a repeated one.

import { lifetime, withinRun } from './lifetime.js';

const ended = new Promise((resolve) => { lifetime.ending.on(resolve); });

/**
 * Runs a step of an action, when no other page sends a change of the same message. Where the browser gives no Web Lock, it does not wait.
 * @template T
 * @param {import('../core/retry.js').Pending} action
 * @param {() => Promise<T>} step
 * @returns {Promise<T>}
 */
export function inTurn({ change }, step) {
  /** @type {Promise<T> | undefined} */
  let result;
  const start = () => (result ??= step());
  // The step of an ended run never settles, and would keep the lock.
  const released = change && window.navigator?.locks?.request(`loop-chat/${change.id}`, () => lifetime.hasEnded() || Promise.race([start(), ended]));
  return released ? withinRun(released).then(start, start) : start();
}

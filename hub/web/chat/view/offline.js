// A picture that has failed to load: says so while its machines are offline, and loads it when one is back.

import { sleep } from '../state/lifetime.js';
import { text } from '../state/page.js';
import { h } from './dom.js';

const FIRST_PAUSE_MS = 3000;
const LONGEST_PAUSE_MS = 60000;
/** Answers in a row from a hub that is busy or away, after which the reader decides whether to try again. */
const BUSY_MAX = 4;

/**
 * What the hub says of a picture.
 * @param {URL} url
 * @returns {Promise<'served' | 'offline' | 'busy' | 'refused'>}
 */
async function stateOf(url) {
  try {
    const answer = await fetch(url);
    // Read to its end, so that the browser's cache has it for the image.
    await answer.blob();
    if (answer.headers.get('loop-reason') === 'offline') {
      return 'offline';
    }
    if (answer.status === 429 || answer.status >= 500) {
      return 'busy';
    }
    return answer.ok ? 'served' : 'refused';
  } catch {
    return 'busy';
  }
}

/**
 * Waits until the hub serves a picture. While its machines are offline, a note stands in the place of `shown`.
 * @param {HTMLElement} shown
 * @param {URL} url
 * @returns {Promise<boolean>} false: waiting does not help
 */
export async function awaitPicture(shown, url) {
  const note = h('span', { className: 'picture-offline' }, text('picture-offline'));
  let [state, busy, pause] = [await stateOf(url), 0, FIRST_PAUSE_MS];
  while ((state === 'offline' || state === 'busy') && busy < BUSY_MAX && (shown.isConnected || note.isConnected)) {
    if (state === 'offline') {
      shown.replaceWith(note);
    }
    await sleep(pause);
    pause = Math.min(2 * pause, LONGEST_PAUSE_MS);
    if (!document.hidden) {
      state = await stateOf(url);
      busy = state === 'busy' ? busy + 1 : 0;
    }
  }
  note.replaceWith(shown);
  return state === 'served';
}

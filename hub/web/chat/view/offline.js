// A picture that has failed to load: says so while its machines are offline, and loads it when one is back.

import { text } from '../state/page.js';
import { h } from './dom.js';

const FIRST_PAUSE_MS = 3000;
const LONGEST_PAUSE_MS = 60000;

/**
 * The hub's status for a picture; 0: the hub does not answer.
 * @param {URL} url
 */
async function statusOf(url) {
  try {
    const answer = await fetch(url);
    // Read to its end, so that the browser's cache has it for the image.
    await answer.blob();
    return answer.status;
  } catch {
    return 0;
  }
}

/**
 * Waits until the hub serves a picture. Meanwhile a note stands in the place of `shown`.
 * @param {HTMLElement} shown
 * @param {URL} url
 * @returns {Promise<boolean>} false: waiting does not help
 */
export async function awaitPicture(shown, url) {
  let status = await statusOf(url);
  if ([503, 504].includes(status)) {
    const note = h('span', { className: 'picture-offline' }, text('picture-offline'));
    shown.replaceWith(note);
    for (let pause = FIRST_PAUSE_MS; note.isConnected && ![200, 404].includes(status); pause = Math.min(2 * pause, LONGEST_PAUSE_MS)) {
      await new Promise((resolve) => { setTimeout(resolve, pause); });
      status = document.hidden ? status : await statusOf(url);
    }
    note.replaceWith(shown);
  }
  return status === 200;
}

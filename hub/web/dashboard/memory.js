// Remembers the steps of the set-up that only this browser knows of.
import { changed } from './state.js';

/** @type {Set<string>} */
const done = new Set();

/** @param {string} step */
export function remember(step) {
  done.add(step);
  try {
    localStorage.setItem(`setup-${step}`, 'done');
  } catch {
    // Without storage, the step stays done until the page is closed.
  }
  changed();
}

/** @param {string} step */
export function isRemembered(step) {
  try {
    return done.has(step) || localStorage.getItem(`setup-${step}`) !== null;
  } catch {
    return false;
  }
}

// Keeps a part of a panel up to date if no event tells of its changes.

import { every } from '../chat/state/lifetime.js';

const LOOK_EVERY_MS = 3000;

/** @type {Map<HTMLElement, () => Promise<void>>} */
const parts = new Map();
let isLooking = false;

/**
 * Repeats `refresh` while the element is in the page and the page is visible.
 * @param {HTMLElement} element It is about to be shown, in place of any earlier part.
 * @param {() => Promise<void>} refresh
 */
export function keepCurrent(element, refresh) {
  [...parts.keys()].filter((other) => !other.isConnected).forEach((other) => parts.delete(other));
  parts.set(element, refresh);
}

every(async () => {
  if (!isLooking && !document.hidden) {
    isLooking = true;
    // The page has its own notice for a hub that is away.
    await Promise.allSettled([...parts].filter(([element]) => element.isConnected).map(([, refresh]) => refresh()));
    isLooking = false;
  }
}, LOOK_EVERY_MS);

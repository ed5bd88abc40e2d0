// The room for messages that have no element: a margin above the next one that has.
//
// Their heights are estimates, so the view shifts when elements take the place of a gap above it. Correcting `scrollTop` would end a
// fling or a smooth scroll. So the gaps above stretch or shrink instead, as long as that leaves the scrollbar roughly true.

import { byId } from './dom.js';

/** @typedef {{ item: HTMLElement, count: number, isAbove: boolean }} Gap `count` messages are left out before `item`. */

/** Gaps stretch or shrink by at most this factor. */
const STRETCH_MAX = 4;

const list = byId('messages');
/** @type {Gap[]} */
let all = [];
/** Pixels for a message in a gap below the reader, and in one above. */
let [estimate, stretched] = [64, 64];

/** @param {Gap} gap */
const heightOf = ({ count, isAbove }) => count * (isAbove ? stretched : estimate);

function layOut() {
  all.forEach((gap) => { gap.item.style.marginTop = `calc(var(--top) + ${heightOf(gap)}px)`; });
}

export const gaps = {
  /** @param {Gap[]} next */
  replace(next) {
    all.forEach(({ item }) => { item.style.marginTop = ''; });
    all = next;
    layOut();
  },

  /**
   * By how many messages a height on the screen lies above an element, in its gap.
   * @param {HTMLElement} item
   * @param {number} y
   */
  depthAt(item, y) {
    const gap = all.find((one) => one.item === item);
    return gap ? Math.ceil(gap.count * Math.min(1, Math.max(0, item.getBoundingClientRect().top - y) / heightOf(gap))) : 0;
  },

  /**
   * Moves the reader's messages back by a shift. If that is too much, the estimate was bad, and is made again.
   * @param {number} shift
   */
  absorb(shift) {
    const above = all.reduce((sum, { count, isAbove }) => sum + (isAbove ? count : 0), 0);
    if (!above) {
      return;
    }
    const wanted = stretched - shift / above;
    if (wanted > estimate / STRETCH_MAX && wanted < estimate * STRETCH_MAX) {
      stretched = wanted;
    } else {
      stretched = estimate = all.reduce((rest, gap) => rest - heightOf(gap), list.offsetHeight) / list.childElementCount;
    }
    layOut();
  },
};

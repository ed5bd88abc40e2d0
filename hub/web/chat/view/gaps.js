// The room for messages that have no element: a margin above the next one that has.
//
// Their heights are estimates, so the view and the list's length change when elements take the place of a gap. Correcting `scrollTop`
// would end a fling, and with each new length Chromium lets the scrollbar slip under the pointer. So the remaining gaps stretch or
// shrink instead, as long as that leaves the scrollbar roughly true.

import { byId } from './dom.js';

/**
 * @typedef {'above' | 'below'} Side Of the reader.
 * @typedef {{ item: HTMLElement, count: number, side: Side }} Gap `count` messages are left out before `item`.
 */

/** A message in a gap has at most so many times more or less room than the average element. */
const STRETCH_MAX = 4;

const list = byId('messages');
/** Pixels for each message in a gap. */
const estimates = { above: 64, below: 64 };
/** @type {Gap[]} */
let all = [];

/** @param {Gap} gap */
const heightOf = ({ count, side }) => count * estimates[side];
/** @param {Gap[]} some */
const countOf = (some) => some.reduce((sum, { count }) => sum + count, 0);

function layOut() {
  all.forEach((gap) => { gap.item.style.marginTop = `calc(var(--top) + ${heightOf(gap)}px)`; });
}

export const gaps = {
  /** With and without elements. */
  messageCount: () => countOf(all) + list.childElementCount,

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
   * Takes pixels from the gaps of a side. If that is too much, their estimate was bad, and is made again.
   * @param {Side} side
   * @param {number} pixels
   */
  shrink(side, pixels) {
    const count = countOf(all.filter((gap) => gap.side === side));
    if (count && pixels) {
      const average = all.reduce((rest, gap) => rest - heightOf(gap), list.offsetHeight) / list.childElementCount;
      const wanted = estimates[side] - pixels / count;
      estimates[side] = wanted > average / STRETCH_MAX && wanted < average * STRETCH_MAX ? wanted : average;
      layOut();
    }
  },
};

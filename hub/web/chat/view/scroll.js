// Where the reader is: at the end of the list, which follows new messages, or further up, where nothing may move.

import { Signal } from '../core/signal.js';
import { byId } from './dom.js';

/** So many pixels from the end count as the end. */
const NEAR = 48;

const scroller = byId('scroller');
const list = byId('messages');
/** Where this module has last put the list. Any other position is the reader's doing. */
let placedAt = -1;

/** @param {number} top */
function place(top) {
  scroller.scrollTop = top;
  placedAt = scroller.scrollTop;
}

export const scroll = {
  isAtEnd: true,
  /** The reader has scrolled. */
  moved: new Signal(),

  distance: () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight,
  isFar: () => scroll.distance() > scroller.clientHeight,

  /**
   * The first message that ends below an edge of the view; found by halves, as there may be thousands.
   * @param {'top' | 'bottom'} edge
   */
  itemAt(edge) {
    const y = scroller.getBoundingClientRect()[edge];
    let [low, high] = [0, list.children.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      [low, high] = list.children[middle].getBoundingClientRect().bottom > y ? [low, middle] : [middle + 1, high];
    }
    return /** @type {HTMLElement | undefined} */ (list.children[low]);
  },

  toEnd() {
    scroll.isAtEnd = true;
    place(scroller.scrollHeight);
  },

  /**
   * Brings a message to the top of the view, with room for the lines above it.
   * @param {HTMLElement} item
   */
  to(item) {
    place(scroller.scrollTop + item.getBoundingClientRect().top - scroller.getBoundingClientRect().top - 1.5 * NEAR);
    scroll.isAtEnd = scroll.distance() < 2;
  },

  /**
   * Changes the list so that what the reader sees stays where it is.
   * @param {() => void} change
   */
  keep(change) {
    // Of a message the text is watched, because a name above it comes and goes with its neighbour.
    const first = scroll.isAtEnd ? undefined : scroll.itemAt('top');
    const anchors = [first, first?.nextElementSibling].flatMap((item) => item?.querySelector('.words') ?? []);
    const tops = anchors.map((anchor) => anchor.getBoundingClientRect().top);
    change();
    const kept = anchors.findIndex((anchor) => anchor.isConnected);
    const shift = kept < 0 ? 0 : anchors[kept].getBoundingClientRect().top - tops[kept];
    if (scroll.isAtEnd) {
      scroll.toEnd();
    } else if (shift) {
      place(scroller.scrollTop + shift);
    }
  },
};

scroller.addEventListener('scroll', () => {
  // The event of our own scrolling comes a frame later, when the list may have grown.
  if (Math.abs(scroller.scrollTop - placedAt) >= 1) {
    placedAt = -1;
    scroll.isAtEnd = scroll.distance() < NEAR;
    scroll.moved.emit();
  }
}, { passive: true });

// The keyboard of a phone, a longer draft, a picture that has loaded.
const sizes = new ResizeObserver(() => scroll.isAtEnd && scroll.toEnd());
[scroller, list, byId('waiting')].forEach((element) => sizes.observe(element));

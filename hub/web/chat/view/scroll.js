// Where the reader is: at the end of the list, which follows new messages, or further up, where nothing may move.

import { Signal } from '../core/signal.js';
import { byId } from './dom.js';
import { gaps } from './gaps.js';

/** So many pixels from the end count as the end. */
const NEAR = 48;

const scroller = byId('scroller');
const list = byId('messages');
/** Where this module has last put the list. Any other position is the reader's doing. */
let placedAt = -1;

/** @param {Element} element */
const topOf = (element) => element.getBoundingClientRect().top;

/** @param {number} top */
function place(top) {
  scroller.scrollTop = top;
  placedAt = scroller.scrollTop;
}

export const scroll = {
  isAtEnd: true,
  /** The view shows another part of the list, for whatever reason. */
  changed: new Signal(),
  /** The reader has scrolled. */
  moved: new Signal(),

  distance: () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight,
  isFar: () => scroll.distance() > scroller.clientHeight,

  /** @param {'top' | 'bottom'} edge */
  edge: (edge) => scroller.getBoundingClientRect()[edge],

  /**
   * The first element that ends below an edge of the view.
   * @param {'top' | 'bottom'} edge
   */
  itemAt(edge) {
    const y = scroll.edge(edge);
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
    place(scroller.scrollTop + topOf(item) - scroll.edge('top') - 1.5 * NEAR);
    scroll.isAtEnd = scroll.distance() < 2;
  },

  /**
   * Changes the list so that what the reader sees stays where it is.
   * @param {() => Element | void} change May return what to put at the top, in case the view was in a gap or its messages are gone.
   */
  keep(change) {
    // Of a message the text is watched, because a name above it comes and goes with its neighbour.
    const first = scroll.isAtEnd ? undefined : scroll.itemAt('top');
    const seen = first && topOf(first) < scroll.edge('bottom') ? [first, first.nextElementSibling] : [];
    const anchors = seen.flatMap((item) => item?.querySelector('.words') ?? []).map((words) => ({ element: words, top: topOf(words) }));
    const fallback = change();
    const anchor = anchors.find(({ element }) => element.isConnected) ?? (fallback && { element: fallback, top: scroll.edge('top') });
    if (scroll.isAtEnd) {
      scroll.toEnd();
    } else if (anchor) {
      const shift = () => topOf(anchor.element) - anchor.top;
      gaps.absorb(shift());
      if (Math.abs(shift()) >= 0.5) {
        place(scroller.scrollTop + shift());
      }
    }
  },
};

scroller.addEventListener('scroll', () => {
  // The event of our own scrolling comes a frame later, when the list may have grown.
  const isReaders = Math.abs(scroller.scrollTop - placedAt) >= 1;
  if (isReaders) {
    placedAt = -1;
    scroll.isAtEnd = scroll.distance() < NEAR;
  }
  scroll.changed.emit();
  if (isReaders) {
    scroll.moved.emit();
  }
}, { passive: true });
window.addEventListener('resize', () => scroll.changed.emit());

// The keyboard of a phone, a longer draft, a picture that has loaded.
const sizes = new ResizeObserver(() => scroll.isAtEnd && scroll.toEnd());
[scroller, list, byId('waiting')].forEach((element) => sizes.observe(element));

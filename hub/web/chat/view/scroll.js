// Where the reader is: at the end of the list, which follows new messages, or further up, where nothing may move.

import { Signal } from '../core/signal.js';
import { listen } from '../state/lifetime.js';
import { byId } from './dom.js';
import { gaps } from './gaps.js';

/** So many pixels from the end count as the end. */
const NEAR = 48;

const scroller = byId('scroller');
const list = byId('messages');
/** Where this module has last put or seen the list. Any other position is the reader's doing. */
let knownTop = 0;
let hasMoved = false;
/** The id of the message at which a mouse aims; empty: none. */
let held = '';
/** The list has left its end only because it was held. */
let isBehind = false;

/** @param {Element} element */
const topOf = (element) => element.getBoundingClientRect().top;

/** @param {number} top */
function place(top) {
  scroller.scrollTop = top;
  knownTop = scroll.isHidden() ? knownTop : scroller.scrollTop;
}

const heldItem = () => (held ? list.querySelector(`[data-id="${held}"]`) : null);

function letGo() {
  [held, isBehind, list.style.minHeight, list.style.paddingTop] = ['', false, '', ''];
}

/**
 * Changes the list so that one message stays where it is. Where scrolling cannot make up for deleted messages, empty room does.
 * @param {Element} item
 * @param {() => unknown} change
 */
function keepHeld(item, change) {
  const top = topOf(item);
  const shift = () => topOf(heldItem() ?? item) - top;
  list.style.minHeight = `${list.offsetHeight}px`;
  change();
  if (heldItem()) {
    place(scroller.scrollTop + shift());
    if (shift() <= -1) {
      list.style.paddingTop = `${(parseFloat(list.style.paddingTop) || 0) - shift()}px`;
    }
  }
  fallBehind();
}

function fallBehind() {
  if (scroll.isAtEnd && scroll.distance() >= 2) {
    [scroll.isAtEnd, isBehind] = [false, true];
  }
}

export const scroll = {
  isAtEnd: true,
  /** The view shows another part of the list, for whatever reason. */
  changed: new Signal(),
  /** The reader has scrolled. */
  moved: new Signal(),

  distance: () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight,
  isFar: () => scroll.distance() > scroller.clientHeight,
  /** In a hidden frame every position is 0, and the browser restores the real ones later. */
  isHidden: () => !scroller.clientHeight,

  /** Takes note of the reader's scrolling, whose event comes only with the next frame. */
  update() {
    if (!scroll.isHidden() && Math.abs(scroller.scrollTop - knownTop) >= 1) {
      [knownTop, hasMoved, isBehind] = [scroller.scrollTop, true, false];
      scroll.isAtEnd = scroll.distance() < NEAR;
    }
  },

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

  /** @param {string} id Of the message that must not move until `release`. */
  hold(id) {
    held = id;
  },

  heldId: () => Number(held),

  release() {
    const follows = isBehind;
    letGo();
    if (follows) {
      scroll.toEnd();
      scroll.moved.emit();
    }
  },

  toEnd() {
    letGo();
    scroll.isAtEnd = true;
    place(scroller.scrollHeight);
  },

  /**
   * Brings a message to the top of the view, with room for the lines above it.
   * @param {HTMLElement} item
   */
  to(item) {
    letGo();
    place(scroller.scrollTop + topOf(item) - scroll.edge('top') - 1.5 * NEAR);
    scroll.isAtEnd = scroll.distance() < 2;
  },

  /**
   * Changes the list so that what the reader sees stays where it is.
   * @param {() => Element | void} change May return what to put at the top, in case the view was in a gap or its messages were deleted.
   */
  keep(change) {
    const aimedAt = heldItem();
    // The reader may have scrolled it out of view.
    if (aimedAt && topOf(aimedAt) < scroll.edge('bottom') && aimedAt.getBoundingClientRect().bottom > scroll.edge('top')) {
      keepHeld(aimedAt, change);
      return;
    }
    // Of a message the text is watched, because a name above it comes and goes with its neighbour.
    const first = scroll.isAtEnd ? undefined : scroll.itemAt('top');
    const seen = first && topOf(first) < scroll.edge('bottom') ? [first, first.nextElementSibling] : [];
    // An edit or a reaction gives a message a new element, so it is found again by its id.
    const selectors = seen.flatMap((item) => (item?.matches('.message') ? `[data-id="${item.getAttribute('data-id')}"] .words` : []));
    const find = () => selectors.map((selector) => list.querySelector(selector));
    const tops = [...find().map((words) => (words ? topOf(words) : 0)), scroll.edge('top')];
    const [height, count] = [list.offsetHeight, gaps.messageCount()];
    const fallback = change();
    const anchors = [...find(), fallback];
    const anchor = anchors.find(Boolean);
    if (scroll.isAtEnd) {
      scroll.toEnd();
    } else if (anchor) {
      const shift = () => topOf(anchor) - tops[anchors.indexOf(anchor)];
      gaps.shrink('above', shift());
      gaps.shrink('below', count === gaps.messageCount() ? list.getBoundingClientRect().height - height : 0);
      if (Math.abs(shift()) >= 0.5) {
        place(scroller.scrollTop + shift());
      }
    }
  },
};

/** The message at the top after the last scroll, and the share of it that was above the view. */
let last = { item: /** @type {HTMLElement | undefined} */ (undefined), share: 0, width: 0 };

scroller.addEventListener('scroll', () => {
  scroll.update();
  scroll.changed.emit();
  const item = scroll.itemAt('top');
  last = { item, share: item ? (scroll.edge('top') - topOf(item)) / item.offsetHeight : 0, width: window.innerWidth };
  if (hasMoved) {
    hasMoved = false;
    scroll.moved.emit();
  }
}, { passive: true });

// At another width, as when a phone is turned, all text wraps anew.
listen(window, 'resize', () => {
  if (!scroll.isAtEnd && last.item?.isConnected && last.width !== window.innerWidth) {
    place(scroller.scrollTop + topOf(last.item) + last.share * last.item.offsetHeight - scroll.edge('top'));
  }
  scroll.changed.emit();
});

// The keyboard of a phone, a longer draft, a picture that has loaded.
const sizes = new ResizeObserver(() => scroll.isAtEnd && (heldItem() ? fallBehind() : scroll.toEnd()));
[scroller, list, byId('waiting')].forEach((element) => sizes.observe(element));

// Holds the list still while a mouse aims at a message, so that no click lands on one that has just arrived.

import { later, listen } from '../state/lifetime.js';
import { byId } from './dom.js';
import { scroll } from './scroll.js';

/** A mouse that has rested for so long aims at nothing, unless it is on a message's toolbar. */
const RESTED_MS = 1500;

const [scroller, toolbar] = ['scroller', 'actions'].map(byId);
let timer = 0;

function wait() {
  clearTimeout(timer);
  timer = later(() => (toolbar.matches(':hover') ? wait() : scroll.release()), RESTED_MS);
}

export function startPointer() {
  scroller.addEventListener('pointermove', ({ target, pointerType }) => {
    const id = pointerType !== 'touch' && target instanceof Element && target.closest('#messages > li')?.getAttribute('data-id');
    if (id) {
      scroll.hold(id);
      wait();
    }
  });
  scroller.addEventListener('pointerleave', scroll.release);
  listen(document, 'keydown', scroll.release, { capture: true });
}

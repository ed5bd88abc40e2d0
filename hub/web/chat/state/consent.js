// Whether this reader shares pictures with others. The answer holds for all forums of this hub that share.

import { prefersPrivacy } from '../../assist/privacy.js';
import { Signal } from '../core/signal.js';
import { keepStored, store } from './storage.js';

const NAME = 'shares';

export const consent = {
  changed: new Signal(),
  /** There is something to share, so the reader must be told. */
  wanted: new Signal(),

  /** @returns {boolean | null} `null`: they have not answered. */
  answer: () => store.get(NAME),

  /** @returns {boolean} */
  isGiven: () => consent.answer() ?? !prefersPrivacy(),

  /** @param {boolean} isGiven */
  set(isGiven) {
    keepStored();
    store.set(NAME, isGiven);
    consent.changed.emit();
  },
};

// The reader's other pages.
window.addEventListener('storage', ({ key }) => [store.prefix + NAME, null].includes(key) && consent.changed.emit());

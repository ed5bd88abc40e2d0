// Whether this reader shares pictures with others. The answer holds for all forums of this hub that share.

import { prefersPrivacy } from '../../assist/privacy.js';
import { Signal } from '../core/signal.js';
import { listen } from './lifetime.js';
import { keepStored, store } from './store.js';

const NAME = 'shares';

export const consent = {
  changed: new Signal(),
  /** There is something to share, so the reader may be asked. */
  wanted: new Signal(),

  /** Whether the reader has said yes. Until then, nothing is shared or stored. */
  isGiven: () => store.get(NAME) === true,

  /** Whether neither the reader nor their browser has answered. */
  isOpen: () => store.get(NAME) === null && !prefersPrivacy(),

  /** @param {boolean} isGiven */
  set(isGiven) {
    keepStored();
    store.set(NAME, isGiven);
    consent.changed.emit();
  },
};

// The reader's other pages.
listen(window, 'storage', ({ key }) => [store.prefix + NAME, null].includes(key) && consent.changed.emit());

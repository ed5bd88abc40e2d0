// Whether the hub answers, as far as its last answers tell.

import { Signal } from '../core/signal.js';
import { isAfterUpgrade, outageOf } from './api.js';

/** @typedef {'connecting' | 'connected' | 'slow' | 'offline' | 'unserved' | 'deserted' | 'unstored' | 'moving'} ConnectionState */

let troubleSince = Date.now();

export const connection = {
  state: /** @type {ConnectionState} */ ('connecting'),
  changed: new Signal(),
  /** The hub answers again. */
  restored: new Signal(),
  /** A request has failed, and will be tried again. */
  failed: new Signal(),

  troubleMs: () => (connection.state === 'connected' ? 0 : Date.now() - troubleSince),

  /** @param {ConnectionState} state */
  set(state) {
    if (state === connection.state) {
      return;
    }
    if (connection.state === 'connected') {
      troubleSince = Date.now();
    }
    connection.state = state;
    connection.changed.emit();
    if (state === 'connected') {
      connection.restored.emit();
    }
  },

  /**
   * A refusal shows that the hub is there.
   * @param {import('./api.js').Answer} answer
   */
  note(answer) {
    connection.set(answer.status >= 500 && !isAfterUpgrade(answer) ? outageOf(answer) : answer.status ? 'connected' : 'offline');
  },
};

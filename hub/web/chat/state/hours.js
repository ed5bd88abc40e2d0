// When a desk that is outside its opening hours opens again.

import { Signal } from '../core/signal.js';
import { readOfSite } from './api.js';
import { every } from './lifetime.js';
import { appearance } from './page.js';
import { site } from './site.js';

/** No event tells that the hours have ended while the team was away already, so the page asks. */
const ASK_EVERY_MS = 120_000;

export const hours = {
  changed: new Signal(),
  /** This is in seconds of Unix time. It is 0 while the desk is open. */
  opensAtS: appearance.opens_at_s ?? 0,
};

async function refresh() {
  const isAway = site.isAtDesk() && site.status.desk?.away;
  const opensAtS = isAway ? (await readOfSite('appearance', site.status.site)).value?.opens_at_s ?? hours.opensAtS : 0;
  if (opensAtS !== hours.opensAtS) {
    hours.opensAtS = opensAtS;
    hours.changed.emit();
  }
}

export function followHours() {
  site.changed.on(refresh);
  every(() => document.hidden || refresh(), ASK_EVERY_MS);
}

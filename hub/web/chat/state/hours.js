// When a desk opens again that is outside its opening hours, or has a closed date.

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
  /** This is the notice of the closed date that keeps the desk shut. It is empty if there is none. */
  closedNotice: appearance.closed_notice ?? '',
};

async function refresh() {
  const isAway = site.isAtDesk() && site.status.desk?.away;
  const now = isAway ? (await readOfSite('appearance', site.status.site)).value : {};
  const { opens_at_s: opensAtS = 0, closed_notice: closedNotice = '' } = now ?? {};
  if (now && (opensAtS !== hours.opensAtS || closedNotice !== hours.closedNotice)) {
    Object.assign(hours, { opensAtS, closedNotice });
    hours.changed.emit();
  }
}

export function followHours() {
  site.changed.on(refresh);
  every(() => document.hidden || refresh(), ASK_EVERY_MS);
}

// On a busy machine, two browsers need longer to meet than a page waits. Stories about what they do once they have met stretch that wait.
// `hub/web/tests/unreachable.mjs` tests the wait itself, with a clock of its own.
import { PATIENCE_MS } from '../../../hub/web/assist/patience.js';

export const bePatient = (page) => page.addInitScript((usual) => {
  const { setTimeout } = window;
  window.setTimeout = (act, delay, ...more) => setTimeout(act, delay === usual ? 60_000 : delay, ...more);
}, PATIENCE_MS);

/** Stretches the timer of `soon` in `hub/web/assist/store.js`, after which a page takes a slow disk for an empty one. */
export const waitsForDisk = ({ page }) => page.addInitScript(() => {
  const DISK_WITHIN = 500;
  const { setTimeout } = window;
  window.setTimeout = (act, delay, ...more) => {
    // Other timers have the same delay, but only this one passes `null` on.
    const isForDisk = delay === DISK_WITHIN && more[0] === null;
    return setTimeout(act, isForDisk ? 60_000 : delay, ...more);
  };
});

// On a busy machine, two browsers need longer to meet than a page waits. Stories about what they do once they have met stretch that wait.
// `hub/web/tests/unreachable.mjs` tests the wait itself, with a clock of its own.
import { PATIENCE_MS } from '../../../hub/web/assist/patience.js';

export const bePatient = (page) => page.addInitScript((usual) => {
  const { setTimeout } = window;
  window.setTimeout = (act, delay, ...more) => setTimeout(act, delay === usual ? 60_000 : delay, ...more);
}, PATIENCE_MS);

// Renews the session of single sign-on while the chat is closed. Otherwise the badge would stop counting when that session ends.

import { h } from './view.js';

const ANSWERED_WITHIN_MS = 30_000;

/**
 * Loads a hidden frame that only signs on.
 * @param {HTMLElement} opener
 * @param {string} src
 * @param {(reader: string) => void} renewed It gets the key with which the badge counts in the renewed session.
 * @param {AbortSignal} signal
 */
export function renewHidden(opener, src, renewed, signal) {
  const frame = /** @type {HTMLIFrameElement} */ (h('iframe', { class: 'teaser', src, hidden: '' }));
  signal.addEventListener('abort', () => frame.remove());
  setTimeout(() => frame.remove(), ANSWERED_WITHIN_MS);
  addEventListener('message', ({ source, data }) => {
    if (source && source === frame.contentWindow) {
      frame.remove();
      if (data.reader) {
        renewed(data.reader);
      }
    }
  }, { signal });
  opener.after(frame);
}

// The teaser: the beginning of an answer, beside the button of a closed chat.
//
// The answer is private, so a frame of the hub shows it, and the page around that frame never gets the text.

import { h } from './view.js';

/**
 * @param {HTMLElement} opener
 * @param {string} label
 * @param {{ open: () => void, dismiss: (newest: number) => void, forget: (person: string) => void }} chat
 */
export function createTeaser(opener, label, chat) {
  /** @type {HTMLIFrameElement | null} */
  let frame = null;
  /** This is the id of the newest message at the time when the frame was made. */
  let shownFor = 0;

  /** @param {MessageEvent} event */
  function hear({ source, data }) {
    if (!frame || source !== frame.contentWindow || !data) {
      return;
    }
    if (data.teaser) {
      frame.hidden = false;
    } else if (data.ready) {
      // A hub of release 0.4.0 has started a whole chat.
      frame.remove();
    } else if (data.left) {
      chat.forget(data.left);
    } else if (data.open) {
      chat.open();
    } else if (data.close) {
      chat.dismiss(shownFor);
      remove();
      opener.focus();
    }
  }

  function remove() {
    removeEventListener('message', hear);
    frame?.remove();
    frame = null;
    shownFor = 0;
  }

  /**
   * @param {number} newest
   * @param {() => string} address
   */
  function show(newest, address) {
    if (newest !== shownFor) {
      remove();
      shownFor = newest;
      frame = /** @type {HTMLIFrameElement} */ (h('iframe', { class: 'teaser', title: label, src: address(), hidden: '' }));
      addEventListener('message', hear);
      opener.after(frame);
    }
  }

  return { show, remove };
}

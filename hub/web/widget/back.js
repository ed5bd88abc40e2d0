// Lets the browser's Back close a chat that fills the screen.
//
// Opening such a chat adds an *entry* to the history. It is a copy of the page's own entry, so a router finds the address and the state
// that it expects. Back leaves that entry, and stays on the page.

import { coversPage } from './view.js';

/** @typedef {{ api: { isOpen: boolean }, dismiss: () => void }} Chat */

/** This is the entry's place. It is empty if there is no entry. */
let entry = '';
/** The widget itself is going back. */
let isReturning = false;
/** @type {Chat | undefined} This chat was opened last. */
let latest;

/** The place changes when the website adds an entry of its own, or changes its address. */
const place = () => history.length + location.href;

/**
 * Adds the entry for a chat that has opened.
 * @param {Chat} chat
 */
export function catchBack(chat) {
  latest = chat;
  if (coversPage() && window === top && entry !== place()) {
    // Routers and statistics replace `history.pushState`, and would take this for a new page.
    History.prototype.pushState.call(history, history.state, '');
    entry = place();
  }
}

/**
 * Leaves the entry when the visitor closes the chat.
 *
 * A script that closes the chat may go to another page next, and going back would cancel that. So the entry stays in that case, and the
 * next Back skips it. If the page has reloaded or gone on by then, the entry costs one press of Back.
 */
export function releaseBack() {
  if (entry === place() && !isReturning) {
    isReturning = true;
    history.back();
  }
}

addEventListener('popstate', (event) => {
  const left = entry;
  entry = '';
  const isOwn = left === place();
  if (isOwn) {
    // A router that hears of this would draw its page again. In Chromium, one that has listened before the widget still does.
    event.stopImmediatePropagation();
  }

  if (isReturning) {
    isReturning = false;
    // The visitor may have opened the chat again meanwhile.
    if (latest?.api.isOpen) {
      catchBack(latest);
    }
  } else if (left && latest?.api.isOpen) {
    latest.dismiss();
  } else if (isOwn) {
    history.back();
  }
}, true);

// One chat on a page: its frame, which exists only while it is open, and its API.

import { markerOf, poll } from './badge.js';
import { createView, h, MARK } from './view.js';

/** A frame that has not started by then is tried on another hub. */
const READY_WITHIN_MS = 6000;

/**
 * @param {DOMStringMap} options The line's `data-` attributes.
 * @param {string} forum
 * @param {Element | null} target The element that an inline chat fills.
 * @param {string[]} hubs Those of the page's lines, with more as their scripts load.
 * @param {() => void} changed The count has changed, or the chat is destroyed.
 */
export function createChat(options, forum, target, hubs, changed) {
  const view = createView(options, target);
  const { host, opener, closer, panel } = view;
  /** @type {HTMLIFrameElement | null} */
  let frame = null;
  let marker = markerOf(forum);
  /** @type {import('./embed.js').Unread} */
  let unread = { count: 0, isForYou: false };
  let polling = new AbortController();
  let timer = 0;

  /** @param {typeof unread} next */
  function show(next) {
    const isNew = next.count !== unread.count || next.isForYou !== unread.isForYou;
    view.showUnread(unread = next);
    if (isNew) {
      changed();
      api.dispatchEvent(new CustomEvent('unread', { detail: unread }));
    }
  }

  /**
   * @param {number} attempt
   * @param {boolean} [takesFocus]
   */
  function load(attempt, takesFocus) {
    const all = [...new Set([...hubs, ...marker?.hubs ?? []])];
    const server = all[attempt % all.length];
    // What stands behind the `?` of somebody's page may be nobody else's business.
    const query = { uniqueFeedbackId: forum, server, clientremoteurl: location.origin + location.pathname, widget: target ? 'inline' : 'popup' };
    const src = `${server}/search-secure.php?${new URLSearchParams({ ...query, ...view.parameters })}`;
    const next = /** @type {HTMLIFrameElement} */ (h('iframe', { title: view.label, loading: target ? 'lazy' : 'eager', src, allow: 'fullscreen' }));
    unload();
    next.onload = () => takesFocus && next.focus();
    panel.prepend(frame = next);
    [panel.hidden, opener.hidden, closer.hidden] = [false, true, Boolean(target)];
    timer = target ? 0 : window.setTimeout(load, READY_WITHIN_MS * (attempt + 1), attempt + 1, takesFocus);
  }

  function unload() {
    clearTimeout(timer);
    polling.abort();
    frame?.remove();
    frame = null;
    [panel.hidden, opener.hidden] = [true, Boolean(target)];
  }

  function rest() {
    unload();
    polling = new AbortController();
    poll(forum, marker, show, polling.signal);
  }

  function leave() {
    if (!target) {
      api.close();
      opener.focus();
    }
  }

  /** @param {MessageEvent} event */
  function hear({ source, data }) {
    if (!frame || source !== frame.contentWindow || !data) {
      return;
    }
    if (data.ready) {
      clearTimeout(timer);
      closer.hidden = true;
    } else if (data.close) {
      leave();
    } else if (data.message) {
      api.dispatchEvent(new CustomEvent('message', { detail: data.message }));
    } else if (data.unread) {
      // The visitor may close the chat before the frame has its key.
      const reader = data.reader || marker?.reader;
      marker = reader && data.marker ? markerOf(forum, { reader, at: data.marker.at, after: data.marker.id, hubs: [...new Set([...hubs, ...data.hubs])] }) : marker;
      show(data.unread);
    }
  }

  const api = /** @type {import('./embed.js').LoopChat} */ (Object.defineProperties(new EventTarget(), Object.getOwnPropertyDescriptors({
    get forum() { return forum; },
    get isOpen() { return Boolean(frame); },
    get unread() { return unread; },
    open() {
      if (!frame && host.isConnected) {
        document.querySelectorAll(`[${MARK}=${host.getAttribute(MARK)}]`).forEach((other) => other.dispatchEvent(new Event(MARK)));
        load(0, true);
      }
    },
    close: () => frame && rest(),
    /** @param {string} name */
    setForum(name) {
      if (name && name !== forum) {
        marker = markerOf(host.dataset.forum = forum = name);
        show({ count: 0, isForYou: false });
        (frame ? load : rest)(0);
      }
    },
    destroy() {
      unload();
      window.removeEventListener('message', hear);
      host.remove();
      changed();
    },
  })));

  host.dataset.forum = forum;
  // Another chat opens in this corner.
  host.addEventListener(MARK, () => target || api.close());
  opener.onclick = api.open;
  closer.onclick = leave;
  panel.onkeydown = ({ key }) => key === 'Escape' && leave();
  window.addEventListener('message', hear);
  view.showUnread(unread);
  // A column of text, and the chat beside it.
  if (target || ('open' in options && window.matchMedia('(min-width:1184px)').matches)) {
    load(0);
  } else {
    rest();
  }
  return { api, host };
}

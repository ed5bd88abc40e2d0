// One chat on a page: its frame, which exists only while it is open, and its API.

import { poll, stored } from './badge.js';
import { createView, h, MARK } from './view.js';

/** A frame that has not started by then is tried on another hub. */
const READY_WITHIN_MS = 6000;

/**
 * @param {DOMStringMap} options The line's `data-` attributes.
 * @param {string} forum
 * @param {Element | null} target The element that an inline chat fills.
 * @param {string[]} hubs Those of the page's lines, with more as their scripts load.
 * @param {() => void} changed The count has changed, or the chat is destroyed.
 * @param {boolean} isOpen It replaces an open chat.
 * @param {string} subject Whom the line's token names. Each has their own count.
 */
export function createChat(options, forum, target, hubs, changed, isOpen, subject) {
  const view = createView(options, target);
  const { host, shadow, opener, panel } = view;
  /** @type {HTMLIFrameElement | null} */
  let frame = null;
  /** @type {(next?: import('./badge.js').Marker) => typeof next} */
  const markerOf = (next) => stored(`${subject && `@${subject}`}/${forum}`, next);
  let marker = markerOf();
  /** The chat shows by itself. Nothing is stored then, until the visitor does more than read. */
  let isUnasked = true;
  let isDestroyed = false;
  let home = '';
  /** What a link has said, for the frame that it opens. */
  let link = new URLSearchParams();
  /** @type {import('./embed.js').Unread} */
  let unread = { count: 0, isForYou: false };
  let polling = new AbortController();
  /** Negative once the frame has answered. */
  let timer = 0;

  /** @param {typeof unread} next */
  function show(next) {
    const isNew = next.count !== unread.count || next.isForYou !== unread.isForYou;
    view.showUnread(unread = next, marker?.words);
    if (isNew) {
      changed();
      api.dispatchEvent(new CustomEvent('unread', { detail: unread }));
    }
  }

  /**
   * @param {number} attempt
   * @param {boolean} [takesFocus]
   */
  function load(attempt, takesFocus = panel.contains(shadow.activeElement)) {
    // Each hub's address has its own session and drafts, so of several lines the same one is used each time, whichever runs first.
    home = [...document.querySelectorAll('script')].some(({ src }) => src === `${stored('')}/embed.js`) ? String(stored('')) : hubs[0];
    const all = [...new Set([home, ...hubs, ...marker?.hubs ?? []])];
    const server = all[attempt % all.length];
    // What stands behind the `?` of somebody's page may be nobody else's business.
    const query = new URLSearchParams({
      uniqueFeedbackId: forum, server, clientremoteurl: location.origin + location.pathname, widget: target ? 'inline' : 'popup',
      read: (markerOf() ?? marker)?.read ?? '', no_cookie: '1', mid: link.get('mid') ?? '', ...(isUnasked && { unasked: '1' }), ...view.parameters,
    });
    const src = `${server}/search-secure.php?${query}${options.token ? `#token=${options.token}` : link.has('resume') ? `#resume=${link.get('resume')}` : ''}`;
    const next = /** @type {HTMLIFrameElement} */ (h('iframe', { title: view.label, loading: target ? 'lazy' : 'eager', src, allow: 'fullscreen' }));
    unload();
    const retry = () => { timer = window.setTimeout(load, READY_WITHIN_MS * (attempt + 1), attempt + 1); };
    // A lazy frame may wait for long before it loads.
    let isWatched = !target;
    next.onload = () => {
      // By now the visitor may be in the chat's field, or in one of the page.
      if (shadow.activeElement === panel) {
        next.focus();
      }
      if (!isWatched && timer >= 0) {
        retry();
      }
      isWatched = true;
      // Until the page says that it has a button of its own: it may show an error, or be of an earlier release.
      opener.hidden = Boolean(target);
      next.contentWindow?.postMessage('loaded', '*');
    };
    panel.prepend(frame = next);
    panel.hidden = false;
    // While the button has the focus, a space typed too early would close the chat.
    if (takesFocus) {
      panel.focus();
    }
    if (isWatched) {
      retry();
    }
  }

  function unload() {
    clearTimeout(timer);
    timer = 0;
    polling.abort();
    frame?.remove();
    frame = null;
    [panel.hidden, opener.hidden] = [true, Boolean(target)];
  }

  function rest() {
    unload();
    polling = new AbortController();
    poll(forum, markerOf, marker, show, polling.signal);
  }

  function dismiss() {
    if (!target) {
      rest();
      opener.focus();
    }
  }

  /** @param {MessageEvent} event */
  function hear({ source, data }) {
    if (!frame || source !== frame.contentWindow || !data) {
      return;
    }
    clearTimeout(timer);
    timer = -1;
    if (data.ready) {
      opener.hidden = true;
      link = new URLSearchParams();
    } else if (data.close) {
      dismiss();
    } else if (data.message) {
      api.dispatchEvent(new CustomEvent('message', { detail: data.message }));
    } else if (data.unread) {
      // The visitor may close the chat before the frame has its key.
      const reader = data.reader || marker?.reader;
      marker = reader && data.marker ? { ...data.marker, reader, hubs: [...new Set([...hubs, ...data.hubs])] } : marker;
      if (data.isStored !== false) {
        markerOf(marker);
        stored('', home);
      }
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
        isUnasked = false;
        load(0, true);
        stored('', home);
      }
    },
    close: () => frame && rest(),
    /** @param {string} name */
    setForum(name) {
      if (name && name !== forum) {
        host.dataset.forum = forum = name;
        marker = markerOf();
        show({ count: 0, isForYou: false });
        (frame ? load : rest)(0);
      }
    },
    destroy() {
      isDestroyed = true;
      unload();
      removeEventListener('message', hear);
      host.remove();
      changed();
    },
  })));

  host.dataset.forum = forum;
  // Another chat opens in this corner.
  host.addEventListener(MARK, () => target || api.close());
  // The panel has the focus while the chat loads. A space would scroll the page.
  panel.onkeydown = ({ key }) => (key === 'Escape' ? dismiss() : key !== ' ');
  opener.onclick = () => (frame ? api.close() : api.open());
  addEventListener('message', hear);
  view.showUnread(unread);
  // A column of text, and the chat beside it.
  if (target || isOpen || ('open' in options && matchMedia('(min-width:1184px)').matches)) {
    load(0);
  } else {
    rest();
  }
  /** @param {URLSearchParams} to A link's parameters. A desk's have only the site's id as the forum. */
  function follow(to) {
    link = to;
    unload();
    api.setForum(to.get('uniqueFeedbackId')?.replace(/^\w{16}\/$/, '') ?? '');
    api.open();
    target?.scrollIntoView();
  }

  return { api, host, options, follow, isDestroyed: () => isDestroyed };
}

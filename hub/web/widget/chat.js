// One chat on a page: its frame, which exists only while it is open or has something to send, and its API.

import { forget, poll, stored } from './badge.js';
import { fetchAppearance, siteOf } from './look.js';
import { splitQuery } from './query.js';
import { renewHidden } from './renewal.js';
import { createTeaser } from './teaser.js';
import { createView, h, MARK } from './view.js';

/** A frame that has not started by then is tried on another hub. */
const READY_WITHIN_MS = 6000;
/** The button waits so long for its site's appearance. */
const STYLED_WITHIN_MS = 3000;
/** A closed chat renews its session of single sign-on at most this often. */
const RENEWED_AFTER_MS = 3_600_000;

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
  /** These are the frame's words for something unsent. They are empty if all is sent. */
  let unsent = marker?.unsent;
  let polling = new AbortController();
  /** Negative once the frame has answered. */
  let timer = 0;
  /** The frame has last spoken from this origin. It changes when the chat moves to another hub. */
  let frameOrigin = '';
  /** A frame was last given this token, at this time. */
  let shown = { token: '', at: 0 };

  /** What leads back to a desk's conversation when the frame has lost its storage. @type {(next?: { way: string }) => string} */
  const wayBack = (next) => stored(`~${forum.slice(0, 16)}`, next)?.way ?? '';

  /**
   * Whether the chat was open on the page before, in this tab, for this person or for the guest that they were.
   * @param {boolean} [stays] Stores this.
   */
  function wasOpen(stays) {
    const key = `loop-widget/${options.forum}`;
    try {
      if (stays) {
        sessionStorage[key] = subject;
      } else if (stays === false) {
        sessionStorage.removeItem(key);
      }
      return ['', subject].includes(sessionStorage[key]);
    } catch {
      return false;
    }
  }

  /** @param {string} person They have logged out of the site. */
  const forgetPerson = (person) => forget(`@${person}/${forum.slice(0, 16)}`);
  const teaser = createTeaser(opener, view.label, {
    open: () => api.open(),
    forget: forgetPerson,
    dismiss: (dismissed) => markerOf(marker &&= { ...marker, dismissed }),
  });

  /**
   * @param {typeof unread} next
   * @param {number} [newest] This is the id of the newest unread message, if a poll has counted.
   */
  function show(next, newest = 0) {
    const isAnswer = next.count && (marker?.isAtDesk || (next.isForYou && siteOf(options)));
    if (isAnswer && !target && newest > (marker?.dismissed ?? 0)) {
      teaser.show(newest, () => addressOf(0, 'teaser'));
    } else {
      teaser.remove();
    }

    const isNew = next.count !== unread.count || next.isForYou !== unread.isForYou;
    view.showUnread(unread = next, marker?.words, unsent);
    if (isNew) {
      changed();
      api.dispatchEvent(new CustomEvent('unread', { detail: unread }));
    }
  }

  /**
   * @param {number} attempt Each attempt asks another hub.
   * @param {string} widget This says how the page is shown.
   */
  function addressOf(attempt, widget) {
    // Each hub's address has its own session and drafts, so of several lines the same one is used each time, whichever runs first.
    home = [...document.querySelectorAll('script')].some(({ src }) => src === `${stored('')}/embed.js`) ? String(stored('')) : hubs[0];
    const all = [...new Set([home, ...hubs, ...marker?.hubs ?? []])];
    const server = all[attempt % all.length];
    // What stands behind the `?` of somebody's page may be nobody else's business, unless it is an id, or its canonical link has it.
    const { ids } = splitQuery(location.search);
    const declared = /** @type {HTMLLinkElement | null} */ (document.querySelector('link[rel=canonical][href*="?"]'))?.href.split('#')[0];
    const canonical = declared ?? (ids && `${location.origin}${location.pathname}?${ids}`);
    const query = new URLSearchParams({
      uniqueFeedbackId: forum, server, clientremoteurl: location.origin + location.pathname, widget,
      read: (markerOf() ?? marker)?.read ?? '', no_cookie: '1', mid: link.get('mid') ?? '', ...(isUnasked && { unasked: '1' }), ...view.parameters(),
      since: `${Math.floor(performance.timeOrigin)}`, ...(canonical.startsWith(`${location.origin}/`) && { canonical }),
    });
    const ofLink = ['resume', 'login'].map((name) => link.has(name) && `${name}=${encodeURIComponent(`${link.get(name)}`)}`);
    const secrets = [options.token && `token=${options.token}`, ...ofLink, wayBack()].filter(Boolean).join('&');
    shown = { token: options.token ?? '', at: Date.now() };
    return `${server}/search-secure.php?${query}${secrets && `#${secrets}`}`;
  }

  /**
   * @param {number} attempt
   * @param {boolean} [takesFocus]
   */
  function load(attempt, takesFocus = panel.contains(shadow.activeElement)) {
    const src = addressOf(attempt, target ? 'inline' : 'popup');
    const next = /** @type {HTMLIFrameElement} */ (h('iframe', { title: view.label, loading: target ? 'lazy' : 'eager', src, allow: 'fullscreen' }));
    const staysClosed = attempt > 0 && panel.hidden;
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
    panel.hidden = staysClosed;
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
    frameOrigin = '';
    polling.abort();
    teaser.remove();
    frame?.remove();
    frame = null;
    hide();
  }

  function hide() {
    [panel.hidden, opener.hidden] = [true, Boolean(target)];
  }

  function rest() {
    if (unsent) {
      load(0);
      hide();
      return;
    }
    unload();
    polling = new AbortController();
    poll(forum, markerOf, marker, show, polling.signal);
    passToken();
  }

  /** @param {string} [token] Only the hub may read it. */
  const tellToken = (token) => frameOrigin && token && frame?.contentWindow?.postMessage({ token }, frameOrigin);

  /** Renews the session of single sign-on if the line has a token that no frame has had yet. */
  function passToken() {
    const { token } = options;
    if (!token || token === shown.token || isDestroyed) {
      return;
    }
    if (frame) {
      shown = { token, at: Date.now() };
      tellToken(token);
    } else if (marker && Date.now() - (marker.renewedAt ?? 0) > RENEWED_AFTER_MS) {
      const renewed = (/** @type {string} */ reader) => {
        markerOf(marker &&= { ...(markerOf() ?? marker), reader, renewedAt: Date.now() });
        rest();
      };
      renewHidden(opener, addressOf(0, 'renewal'), renewed, polling.signal);
    }
  }

  /** A page may switch between light and dark at any time. */
  function followPage() {
    if (target && view.followsPage()) {
      view.restyle();
      frame?.contentWindow?.postMessage({ backdrop: view.parameters().backdrop }, '*');
    }
  }

  function dismiss() {
    if (!target) {
      api.close();
      opener.focus();
    }
  }

  /** @param {MessageEvent} event */
  function hear({ source, origin, data }) {
    if (!frame || source !== frame.contentWindow || !data) {
      return;
    }
    clearTimeout(timer);
    timer = -1;
    frameOrigin = origin;
    if (data.ready) {
      // The token may have changed while the frame was loading, and a frame that has moved to another hub has none.
      tellToken(options.token);
      opener.hidden ||= !panel.hidden;
      link = new URLSearchParams();
      followPage();
    } else if (data.close) {
      dismiss();
    } else if (data.stays !== undefined) {
      wasOpen(data.stays && api.isOpen && !target && !isUnasked);
      if (data.way !== undefined && data.way !== wayBack()) {
        wayBack({ way: data.way });
      }
    } else if (data.unsent !== undefined) {
      ({ unsent } = data);
      if (markerOf()) {
        markerOf(marker &&= { ...marker, unsent });
      }
      show(unread);
      if (panel.hidden && !unsent) {
        rest();
      }
    } else if (data.left) {
      forgetPerson(data.left);
    } else if (data.message) {
      api.dispatchEvent(new CustomEvent('message', { detail: data.message }));
    } else if (data.unread) {
      // The visitor may close the chat before the frame has its key.
      const reader = data.reader || marker?.reader;
      marker = reader && data.marker ? { ...data.marker, reader, unsent, renewedAt: shown.at, hubs: [...new Set([...hubs, ...data.hubs])] } : marker;
      if (data.isStored !== false) {
        markerOf(marker);
        stored('', home);
      }
      show(data.unread);
    }
  }

  const api = /** @type {import('./embed.js').LoopChat} */ (Object.defineProperties(new EventTarget(), Object.getOwnPropertyDescriptors({
    get forum() { return forum; },
    get isOpen() { return !panel.hidden; },
    get unread() { return unread; },
    open() {
      if (panel.hidden && host.isConnected) {
        document.querySelectorAll(`[${MARK}=${host.getAttribute(MARK)}]`).forEach((other) => other.dispatchEvent(new Event(MARK)));
        isUnasked = false;
        view.restyle();
        if (frame) {
          [panel.hidden, opener.hidden] = [false, true];
          frame.focus();
        } else {
          load(0, true);
        }
        stored('', home);
      }
    },
    close() {
      if (frame) {
        wasOpen(false);
        (unsent ? hide : rest)();
      }
    },
    /** @param {string} name */
    setForum(name) {
      if (name && name !== forum) {
        host.dataset.forum = forum = name;
        marker = markerOf();
        unsent = marker?.unsent;
        show({ count: 0, isForYou: false });
        (api.isOpen ? load : rest)(0);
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

  const site = siteOf(options);
  if (site) {
    view.conceal();
    setTimeout(view.restyle, STYLED_WITHIN_MS);
    fetchAppearance(hubs[0], site).then(view.restyle).then(followPage);
  }
  host.dataset.forum = forum;
  // Another chat opens in this corner.
  host.addEventListener(MARK, () => target || api.close());
  // The panel has the focus while the chat loads. A space would scroll the page.
  panel.onkeydown = ({ key }) => (key === 'Escape' ? dismiss() : key !== ' ');
  opener.onclick = () => (api.isOpen ? api.close() : api.open());
  addEventListener('message', hear);
  show(unread);
  // On a phone, an open chat would cover the page that the visitor has asked for.
  isUnasked = !(wasOpen() && matchMedia('(min-width:513px) and (min-height:481px)').matches);
  // A column of text, and the chat beside it.
  if (target || isOpen || !isUnasked || ('open' in options && matchMedia('(min-width:1184px)').matches)) {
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

  return { api, host, options, follow, followPage, passToken, isDestroyed: () => isDestroyed };
}

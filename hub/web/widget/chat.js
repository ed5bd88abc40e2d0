// One chat on a page: its frame, which exists only while it is open or has something to send, and its API.

import { catchBack, releaseBack } from './back.js';
import { poll } from './badge.js';
import { fetchAppearance, siteOf } from './look.js';
import { createPerson, departures, forget, isSameServer, NOTHING_UNREAD, stored } from './person.js';
import { splitQuery } from './query.js';
import { coversPage, createView, h, MARK } from './view.js';

/** A frame that has not started by then is tried on another hub. */
const READY_WITHIN_MS = 6000;
/** A frame that has loaded, and says nothing for so long, shows the error page of the browser or of a proxy. */
const ANSWERS_WITHIN_MS = 1000;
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
  let person = createPerson(subject, forum, options.forum);
  /** The chat shows by itself. Nothing is stored then, until the visitor does more than read. */
  let isUnasked = true;
  const alive = new AbortController();
  /** The visitor's session is at this hub. The storage has it under the empty name. */
  let home = '';
  /** What a link has said, for the frame that it opens. */
  let link = new URLSearchParams();
  /** This timer loads the frame again. */
  let timer = 0;
  /** The frame has last spoken from this origin. It is empty until the frame speaks, and changes when the chat moves to another hub. */
  let frameOrigin = '';
  /** A frame was last given this token, at this time. */
  let shown = { token: '', at: 0 };

  const allHubs = () => [...new Set([...hubs, ...person.marker()?.hubs ?? []])];

  function replacePerson() {
    const former = person;
    former.whileClosed.abort();
    person = createPerson(subject, forum, options.forum);
    show(NOTHING_UNREAD, 0, former.unread);
  }

  /**
   * @param {string} left This is the subject of somebody who has left.
   * @param {string[]} theirHubs
   */
  function hearDeparture(left, theirHubs) {
    if (left === subject && isSameServer(allHubs(), theirHubs)) {
      replacePerson();
      // The frame may have its next person already, so it is asked to tell its state again.
      frame?.contentWindow?.postMessage('loaded', '*');
    }
  }

  /**
   * Loads the chat page into a small hidden frame beside the button, until the chat opens or its person leaves.
   * @param {string} widget This says what the page does.
   * @param {(data: any, side: HTMLElement) => void} hearSide
   */
  function addSideFrame(widget, hearSide) {
    const { signal } = person.whileClosed;
    const side = /** @type {HTMLIFrameElement} */ (h('iframe', { class: 'teaser', title: view.label, src: addressOf(0, widget), hidden: '' }));
    signal.addEventListener('abort', () => side.remove());
    listenTo(() => side, ({ data }) => hearSide(data, side), signal);
    opener.after(side);
    return side;
  }

  /**
   * Passes on the messages of a frame. Each kind of frame can say that its person has left.
   * @param {() => HTMLIFrameElement | null} sender
   * @param {(event: MessageEvent) => void} listener
   * @param {AbortSignal} signal
   */
  function listenTo(sender, listener, signal) {
    addEventListener('message', (event) => {
      if (event.data && event.source && event.source === sender()?.contentWindow) {
        listener(event);
        if (event.data.left !== undefined) {
          forget(event.data.left, allHubs());
        }
      }
    }, { signal });
  }

  /**
   * Shows the beginning of an answer. That is private, so a frame of the hub shows it, and the page never gets the text.
   * @param {number} newest This is the id of the newest unread message, or 0 for no teaser.
   */
  function tease(newest) {
    if (newest === person.teaser?.newest) {
      return;
    }
    person.teaser?.frame.remove();
    person.teaser = newest ? {
      newest,
      frame: addSideFrame('teaser', (data, side) => {
        if (data.teaser) {
          side.hidden = false;
        } else if (data.open) {
          api.open();
        } else if (data.close) {
          person.amend({ dismissed: newest });
          side.remove();
          opener.focus();
        }
      }),
    } : undefined;
  }

  /**
   * @param {import('./embed.js').Unread} next
   * @param {number} [newest] This is the id of the newest unread message, if a poll has counted.
   * @param {import('./embed.js').Unread} [before] The page was last told this.
   */
  function show(next, newest = 0, before = person.unread) {
    const marker = person.marker();
    const isAnswer = next.count && (marker?.isAtDesk || (next.isForYou && siteOf(options)));
    tease(isAnswer && !target && newest > (marker?.dismissed ?? 0) ? newest : 0);
    view.showUnread(person.unread = next, marker?.words, person.unsent);
    if (next.count !== before.count || next.isForYou !== before.isForYou) {
      changed();
      api.dispatchEvent(new CustomEvent('unread', { detail: next }));
    }
  }

  /**
   * @param {number} attempt Each attempt asks another hub.
   * @param {string} widget This says how the page is shown.
   */
  function addressOf(attempt, widget) {
    // Each hub's address has its own session and drafts, so of several lines the same one is used each time, whichever runs first.
    home = [...document.querySelectorAll('script')].some(({ src }) => src === `${stored('')}/embed.js`) ? String(stored('')) : hubs[0];
    const all = [...new Set([home, ...allHubs()])];
    const server = all[attempt % all.length];
    // What stands behind the `?` of somebody's page may be nobody else's business, unless it is an id, or its canonical link has it.
    const { ids } = splitQuery(location.search);
    const declared = /** @type {HTMLLinkElement | null} */ (document.querySelector('link[rel=canonical][href*="?"]'))?.href.split('#')[0];
    const canonical = declared ?? (ids && `${location.origin}${location.pathname}?${ids}`);
    const query = new URLSearchParams({
      uniqueFeedbackId: forum, server, clientremoteurl: location.origin + location.pathname, widget,
      read: person.marker()?.read ?? '', no_cookie: '1', mid: link.get('mid') ?? '', ...(isUnasked && { unasked: '1' }), ...view.parameters(),
      since: `${Math.floor(performance.timeOrigin)}`, ...(canonical.startsWith(`${location.origin}/`) && { canonical }),
    });
    const ofLink = ['resume', 'login'].map((name) => link.has(name) && `${name}=${encodeURIComponent(`${link.get(name)}`)}`);
    const secrets = [options.token && `token=${options.token}`, ...ofLink, person.wayBack()].filter(Boolean).join('&');
    shown = { token: options.token ?? '', at: Date.now() };
    return `${server}/search-secure.php?${query}${secrets && `#${secrets}`}`;
  }

  /**
   * Loads the chat's frame. It stays out of sight until it speaks, because a page cannot tell the chat from an error page before that.
   * @param {number} attempt
   * @param {boolean} [takesFocus]
   */
  function load(attempt, takesFocus = panel.contains(shadow.activeElement)) {
    const src = addressOf(attempt, target ? 'inline' : 'popup');
    const isLazy = target && !attempt;
    const next = /** @type {HTMLIFrameElement} */ (h('iframe', { title: view.label, loading: isLazy ? 'lazy' : 'eager', src, allow: 'fullscreen' }));
    const staysClosed = attempt > 0 && panel.hidden;
    unload();
    const isSilent = () => frame === next && !frameOrigin;
    const loadLater = () => {
      clearTimeout(timer);
      timer = window.setTimeout(load, READY_WITHIN_MS * (attempt + 1), attempt + 1);
    };
    let hasLoaded = false;
    next.onload = () => {
      // The frame has gone to another page, which has to speak for itself.
      if (hasLoaded) {
        frameOrigin = '';
        panel.className = 'loading';
      }
      hasLoaded = true;
      if (isSilent()) {
        loadLater();
        setTimeout(() => isSilent() && (panel.className = 'unreachable'), ANSWERS_WITHIN_MS);
      }
      // The button stays until the page says that it has one of its own.
      opener.hidden = Boolean(target);
      next.contentWindow?.postMessage('loaded', '*');
    };
    view.retry.onclick = () => {
      load(attempt + 1, true);
      panel.className = 'loading';
      panel.focus();
    };
    panel.prepend(frame = next);
    panel.className = attempt ? 'unreachable' : 'loading';
    panel.hidden = staysClosed;
    // While the button has the focus, a space typed too early would close the chat.
    if (takesFocus && shadow.activeElement !== view.retry) {
      panel.focus();
    }
    if (isLazy) {
      // A lazy frame loads when it comes into view, and some browsers report no failure of that.
      new IntersectionObserver(([{ isIntersecting }], observer) => {
        if (isIntersecting) {
          observer.disconnect();
        }
        if (isIntersecting && isSilent()) {
          loadLater();
        }
      }).observe(next);
    } else {
      loadLater();
    }
  }

  function unload() {
    clearTimeout(timer);
    frameOrigin = '';
    person.whileClosed.abort();
    tease(0);
    frame?.remove();
    frame = null;
    hide();
  }

  function hide() {
    panel.hidden = true;
    opener.hidden = Boolean(target);
  }

  function rest() {
    if (person.unsent) {
      load(0);
      hide();
      return;
    }
    unload();
    person.whileClosed = new AbortController();
    poll(forum, person, show);
    passToken();
  }

  /** @param {string} [token] Only the hub may read it. */
  const tellToken = (token) => frameOrigin && token && frame?.contentWindow?.postMessage({ token }, frameOrigin);

  /** Renews the session of single sign-on if the line has a token that no frame has had yet. */
  function passToken() {
    const { token } = options;
    if (!token || token === shown.token || alive.signal.aborted) {
      return;
    }
    const marker = person.marker();
    if (frame) {
      shown = { token, at: Date.now() };
      tellToken(token);
    } else if (marker && Date.now() - (marker.renewedAt ?? 0) > RENEWED_AFTER_MS) {
      // The badge would stop counting when the session ends, so a frame signs on, and tells the key of the renewed session.
      addSideFrame('renewal', ({ reader }, side) => {
        if (reader) {
          person.amend({ reader, renewedAt: Date.now() });
          rest();
        } else if (reader === '') {
          side.remove();
        }
      });
    }
  }

  /** A page may switch between light and dark at any time. */
  function followPage() {
    if (target && view.followsPage()) {
      view.restyle();
      frame?.contentWindow?.postMessage({ backdrop: view.parameters().backdrop }, '*');
    }
  }

  /** Closes a pop-up at the visitor's wish. */
  function dismiss() {
    if (!target) {
      api.close();
      opener.focus();
      releaseBack();
    }
  }

  /** @param {MessageEvent} event */
  function hear({ origin, data }) {
    clearTimeout(timer);
    frameOrigin = origin;
    // By now the visitor may be in the chat's field, or in one of the page.
    const takesFocus = [panel, view.retry].some((element) => element === shadow.activeElement);
    // The panel's class is `loading` or `unreachable` until the frame has spoken.
    if (panel.className) {
      panel.className = '';
      if (takesFocus) {
        frame?.focus();
      }
    }

    if (data.ready) {
      // The token may have changed while the frame was loading, and a frame that has moved to another hub has none.
      tellToken(options.token);
      opener.hidden ||= !panel.hidden;
      link = new URLSearchParams();
      followPage();
    } else if (data.close) {
      dismiss();
    } else if (data.stays !== undefined) {
      person.setStaysOpen(data.stays && api.isOpen && !target && !isUnasked);
      if (data.way !== undefined && data.way !== person.wayBack()) {
        person.wayBack({ way: data.way, hubs: allHubs() });
      }
    } else if (data.unsent !== undefined) {
      person.unsent = data.unsent;
      person.amend({ unsent: data.unsent });
      show(person.unread);
      if (panel.hidden && !data.unsent) {
        rest();
      }
    } else if (data.message) {
      api.dispatchEvent(new CustomEvent('message', { detail: data.message }));
    } else if (data.unread) {
      // The visitor may close the chat before the frame has its key.
      const reader = data.reader || person.marker()?.reader;
      if (reader && data.marker) {
        const marker = { ...data.marker, reader, unsent: person.unsent, renewedAt: shown.at, hubs: [...new Set([...hubs, ...data.hubs])] };
        person.setMarker(marker, data.isStored);
      }
      if (data.isStored) {
        stored('', home);
      }
      show(data.unread);
    }
  }

  const api = /** @type {import('./embed.js').LoopChat} */ (Object.defineProperties(new EventTarget(), Object.getOwnPropertyDescriptors({
    get forum() { return forum; },
    get isOpen() { return !panel.hidden; },
    get unread() { return person.unread; },
    open() {
      if (panel.hidden && host.isConnected) {
        document.querySelectorAll(`[${MARK}=${host.getAttribute(MARK)}]`).forEach((other) => other.dispatchEvent(new Event(MARK)));
        isUnasked = false;
        view.restyle();
        if (frame) {
          panel.hidden = false;
          opener.hidden = Boolean(frameOrigin);
          (frameOrigin ? frame : panel).focus();
        } else {
          load(0, true);
        }
        stored('', home);
        if (!target) {
          catchBack({ api, dismiss });
        }
      }
    },
    close() {
      if (frame) {
        person.setStaysOpen(false);
        (person.unsent ? hide : rest)();
      }
    },
    /** @param {string} name */
    setForum(name) {
      if (name && name !== forum) {
        host.dataset.forum = forum = name;
        replacePerson();
        (api.isOpen ? load : rest)(0);
      }
    },
    destroy() {
      alive.abort();
      unload();
      departures.delete(hearDeparture);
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
  panel.onkeydown = (event) => {
    if (event.key === 'Escape') {
      dismiss();
    } else if (event.key === ' ' && event.target === panel) {
      // The panel has the focus while the chat loads. A space would scroll the page.
      event.preventDefault();
    }
  };
  opener.onclick = () => (api.isOpen ? dismiss() : api.open());
  listenTo(() => frame, hear, alive.signal);
  departures.add(hearDeparture);
  // A closed chat begins to count when another tab stores the first marker of its forum, as it does for the next person.
  addEventListener('storage', ({ key, oldValue }) => !frame && !oldValue && key?.endsWith(`/${forum}`) && rest(), { signal: alive.signal });
  show(NOTHING_UNREAD);
  // On a phone, an open chat would cover the page that the visitor has asked for.
  isUnasked = !person.wasOpen() || coversPage();
  // A column of text, and the chat beside it.
  if (target || isOpen || !isUnasked || ('open' in options && matchMedia('(min-width:1184px)').matches)) {
    load(0);
  } else {
    rest();
  }
  if (isOpen && !target) {
    catchBack({ api, dismiss });
  }

  /** @param {URLSearchParams} to A link's parameters. A desk's have only the site's id as the forum. */
  function follow(to) {
    link = to;
    unload();
    api.setForum(to.get('uniqueFeedbackId')?.replace(/^\w{16}\/$/, '') ?? '');
    api.open();
    target?.scrollIntoView();
  }

  return { api, host, options, follow, followPage, passToken, isDestroyed: () => alive.signal.aborted };
}

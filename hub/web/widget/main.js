// A chat on anybody's page: `<script src="https://hub.example/embed.js" data-forum="my-site" async></script>`.
//
// The page's lines say which chats there are, at any time: routers add and remove them, often without running them. So the first line
// that runs watches the page for all. It leaves no global name, and reads no cookie.

import { createChat } from './chat.js';
import { forumOf } from './forum.js';

const SHARED = Symbol.for('loop-chat');
/** A router removes the old page before it adds the next, and an open chat outlasts that. */
const SETTLE_MS = 100;
const ATTRIBUTES = ['forum', 'site', 'title', 'color', 'theme', 'lang', 'position', 'button-text', 'target', 'per-page', 'token'].map((name) => `data-${name}`);

/**
 * One line's mistake must not stop the others, nor throw in the page.
 * @param {string} selector
 */
function find(selector) {
  try {
    return document.querySelector(selector);
  } catch {
    // An id may begin with a digit, and a selector may not.
    return document.getElementById(selector.slice(1));
  }
}

/**
 * Whom a line's token names; empty: nobody.
 * @param {HTMLScriptElement} line
 */
function subjectOf({ dataset: { token = '' } }) {
  try {
    return String(JSON.parse(atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/'))).sub);
  } catch {
    return token;
  }
}

/**
 * All that a chat is made anew for. A fresh token of the same person is not.
 * @param {HTMLScriptElement} line
 */
const looksOf = (line) => JSON.stringify(ATTRIBUTES.map((name) => (name === 'data-token' ? subjectOf(line) : line.getAttribute(name))));

function watchPage() {
  /** Only addresses that have run this script are hubs. */
  const sources = new Set();
  /** @type {Map<string, ReturnType<typeof createChat> & { line: HTMLScriptElement, forum: string, hubs: string[], target: Element | null, looks: string }>} */
  const chats = new Map();
  let mark = '';
  let timer = 0;
  /** A router may replace the address before the chat's line is there. */
  let link = new URLSearchParams();

  // Pages switch their colours by an attribute near their root, often with a transition, or they follow the device.
  const followPage = () => chats.forEach((chat) => chat.followPage());
  const recolouring = new MutationObserver(followPage);

  function markTitle() {
    const shown = [...chats.values()].filter(({ host }) => host.isConnected).map(({ api }) => api.unread);
    const count = shown.reduce((sum, unread) => sum + unread.count, 0);
    // An element of the page that has the name `title` hides the document's.
    const now = Reflect.get(Document.prototype, 'title', document);
    const title = mark && now.startsWith(mark) ? now.slice(mark.length).trimStart() : now;
    mark = count ? `(${count}${shown.some((unread) => unread.isForYou) ? ' @' : ''})` : '';
    if (now !== `${mark} ${title}`.trim()) {
      Reflect.set(Document.prototype, 'title', `${mark} ${title}`.trim(), document);
    }
  }

  function sync() {
    timer = 0;
    const present = new Set();
    const canonical = /** @type {HTMLLinkElement | null} */ (find('link[rel=canonical][href]'))?.href ?? '';
    for (const line of /** @type {NodeListOf<HTMLScriptElement>} */ (document.querySelectorAll('script[data-forum]'))) {
      const options = line.dataset;
      const [key, forum] = [`${options.forum} ${options.perPage} ${options.target}`, forumOf(options, canonical, location)];
      const target = options.target && sources.has(line.src) ? find(options.target) : null;
      if (!sources.has(line.src) || !options.forum || (options.target && !target)) {
        continue;
      }
      let chat = chats.get(key);
      const looks = looksOf(line);
      const hub = new URL('.', line.src).href.slice(0, -1);
      // A chat that was destroyed stays away as long as its line is the same.
      const isEmptied = target && !chat?.host.isConnected && !chat?.isDestroyed();
      const isGone = chat && (chat.target !== target || isEmptied || (!chat.line.isConnected && (!chat.host.isConnected || chat.looks !== looks)));
      const isChanged = chat?.line === line && chat.looks !== looks && chat.host.isConnected;
      if (!chat || isGone || isChanged) {
        const [shown, wasOpen] = chat && isChanged ? [chat.forum === forum ? chat.api.forum : forum, chat.api.isOpen] : [forum, false];
        chat?.api.destroy();
        // A router's cache has copied the element, and not its shadow tree.
        target?.querySelector('[data-loop-chat]')?.remove();
        const hubs = [hub];
        chats.set(key, chat = { ...createChat(options, shown, target, hubs, markTitle, wasOpen, subjectOf(line)), line, forum, hubs, target, looks });
        line.loopChat = chat.api;
        document.dispatchEvent(new CustomEvent('loopchat:ready', { detail: chat.api }));
      }
      if (!present.has(key) && chat.forum !== forum) {
        chat.api.setForum(chat.forum = forum);
      }
      chat.hubs.push(...(chat.hubs.includes(hub) ? [] : [hub]));
      if (!chat.line.isConnected) {
        // The new line may have a fresher token.
        chat.options.token = options.token ?? '';
        chat.line = line;
      }
      chat.passToken();
      line.loopChat = chat.api;
      present.add(key);
    }
    chats.forEach(({ api }, key) => present.has(key) || (chats.delete(key) && api.destroy()));
    markTitle();
    followLink();
    // A router may have replaced the body.
    document.querySelectorAll('html,body').forEach((root) => recolouring.observe(root, { attributes: true }));
  }

  /** Opens the chat that a link in a mail or to a message names, or else one of the same site. */
  function followLink() {
    link = new URLSearchParams(/^#loop-chat\?(.*)/.exec(location.hash)?.[1] ?? link);
    const name = link.get('uniqueFeedbackId');
    const all = [...chats.values()];
    const chat = name && (all.find(({ forum }) => forum === name) ?? all.find(({ forum }) => forum[16] === '/' && name.startsWith(forum.slice(0, 17))));
    if (chat) {
      // Its token is not for the address bar or the history.
      history.replaceState(history.state, '', location.pathname + location.search);
      chat.follow(link);
      link = new URLSearchParams();
    }
  }

  const later = () => { timer ||= window.setTimeout(sync, SETTLE_MS); };
  new MutationObserver(later).observe(document, { childList: true, subtree: true, attributeFilter: [...ATTRIBUTES, 'href'] });
  addEventListener('popstate', later);

  matchMedia('(prefers-color-scheme:dark)').addEventListener?.('change', followPage);
  addEventListener('transitionend', ({ propertyName }) => propertyName === 'background-color' && followPage());
  addEventListener('load', followPage);

  // A router may change the address, and nothing in the page.
  /** @type {Window & { navigation?: EventTarget }} */ (window).navigation?.addEventListener?.('currententrychange', later);
  return (/** @type {string} */ source) => {
    sources.add(source);
    // The page's own scripts, and an element to fill, may come behind the line.
    if (document.readyState === 'loading') {
      document.addEventListener('DOMContentLoaded', sync);
    } else {
      sync();
    }
  };
}

const line = /** @type {HTMLScriptElement | null} */ (document.currentScript);
if (line?.dataset.forum) {
  const shared = /** @type {Document & { [SHARED]?: (source: string) => void }} */ (document);
  (shared[SHARED] ??= watchPage())(line.src);
} else {
  console.error('embed.js: data-forum must name the forum');
}

// What surrounds the messages: title, colours, the state of the connection, and the keys of the whole page.

import { connection } from '../state/connection.js';
import { inbox } from '../state/inbox.js';
import { listen } from '../state/lifetime.js';
import { appearance, page, tellParent, text } from '../state/page.js';
import { body, byId, h, isTouch } from './dom.js';

/** The `keyCode` of a key that belongs to an input method. Safari says no more than this of the Enter that confirms a word. */
const INPUT_METHOD = 229;

/**
 * Returns whether a hub has made a title of a name like `blog/2026/green-tea`, which is not meant for readers.
 * @param {string} title
 */
const isRawName = (title) => title.includes('/') && title.toLowerCase().split(' ').every((word) => page.forum.toLowerCase().includes(word));

/** @param {string} title */
export function showTitle(title) {
  page.title = title;
  // An inline chat stands under its page's heading, so it shows one only if its snippet gives one.
  const isInline = page.options.get('widget') === 'inline';
  const heading = page.options.get('title') || (isInline || isRawName(title) ? '' : title);
  byId('title').textContent = heading || text('chat');
  byId('title').classList.toggle('unseen', isInline && !heading);
  // AtomJump's front end puts it into somebody's page as markup.
  if (title) {
    tellParent({ title: title.replace(/<(?=[a-z!?/])/gi, '') });
  }
}

function showConnection() {
  const { state } = connection;
  Object.assign(byId('connection'), { title: text(state) }).dataset.state = state;
  byId('status').textContent = state === 'connected' ? '' : text(state);
}

/** What the widget's line states comes before the site's appearance. The hub has chosen the first theme in the same way. */
function showAppearance() {
  const { classList, style, dataset } = document.documentElement;
  const color = page.options.get('color') || appearance.color?.slice(1) || '';
  if (/^[0-9a-f]{6}$/i.test(color) && CSS.supports('color: oklch(from red l c h)')) {
    style.setProperty('--own', `#${color}`);
    classList.add('coloured');
  }
  if (appearance.logo) {
    // The chat's title says the same in words.
    byId('heading').prepend(h('img', { id: 'logo', src: appearance.logo, alt: '' }));
  }

  // The widget says when the page around a chat that follows it turns light or dark.
  listen(window, 'message', ({ source, data }) => {
    if (source === window.parent && ['light', 'dark'].includes(data?.backdrop)) {
      dataset.theme = data.backdrop;
    }
  });
}

export function startFrame() {
  const { classList } = document.documentElement;
  const widget = page.options.get('widget');
  // Around any other frame, the title is the embedding page's.
  classList.toggle('framed', page.isFramed && !widget);
  classList.toggle('inline', widget === 'inline');
  classList.toggle('keyed', page.options.has('cssFeedback'));
  body.classList.toggle('in-inbox', Boolean(inbox.conversation));
  showAppearance();
  byId('close').hidden = widget !== 'popup';
  byId('close').addEventListener('click', () => tellParent({ close: true }));
  showTitle(page.title);
  connection.changed.on(showConnection);
  // The keyboard must reach the notices while they scroll.
  const notices = byId('notices');
  new ResizeObserver(() => { notices.tabIndex = notices.scrollHeight > notices.clientHeight ? 0 : -1; }).observe(notices);

  listen(window, 'keydown', (event) => {
    if (event.isComposing || event.keyCode === INPUT_METHOD) {
      event.stopPropagation();
    }
  }, { capture: true });
  listen(document, 'keydown', (event) => {
    if (event.key === 'Escape' && !event.defaultPrevented && !document.querySelector('dialog[open]')) {
      tellParent({ close: true });
    }
  });
}

/** Lets a visitor who has opened the pop-up write at once. The field must be enabled by now. */
export function focusField() {
  const focus = () => document.activeElement === body && !isTouch() && byId(page.isLocked ? 'forumpass' : 'message').focus({ preventScroll: true });
  listen(window, 'focus', focus, { once: true });
  // The frame may have got the focus before its script.
  if ((page.options.has('widget') || inbox.conversation) && document.hasFocus()) {
    focus();
  }
}

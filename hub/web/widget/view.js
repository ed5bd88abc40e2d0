// The widget's elements, in a shadow tree that the page's styles do not reach. Sizes are in pixels and sides are physical, because
// the page's font size and direction would reach it.

import { backdropOf, lookOf } from './look.js';

/** @type {Record<string, string[]>} The hub puts in its languages, each with the texts that `createView` names. */
const LANGUAGES = { en: ['TEXTS'] };
export const MARK = 'data-loop-chat';

/** In such a window, an open pop-up fills the screen. */
const SMALL = '(max-width:512px),(max-height:480px)';
export const coversPage = () => matchMedia(SMALL).matches;

const DARK = '--accent:#74b0ff;--on:#08111f;--back:#0f141b;--line:#353c46;color-scheme:dark';
/** An inline chat has its element's height. Where that has none, it has the height of `::before`. */
const STYLE = `
  :host{all:initial}
  *{box-sizing:border-box}
  [hidden]{display:none!important}
  .all{position:fixed;z-index:2147483000;display:grid;bottom:16px;right:var(--x);
  --x:calc(16px + var(--place)*68px);--accent:#0b62d6;--on:#fff;--back:#fff;--line:#d5dae1;color-scheme:light}
  .all>*{grid-area:1/1;position:relative}
  .top{top:16px;bottom:auto}
  .left{left:var(--x);right:auto}
  .dark{${DARK}}
  @media(prefers-color-scheme:dark){.auto{${DARK}}}
  .all.coloured{--accent:var(--own);--on:color(from var(--own) xyz calc((.18 - y)*999) calc((.18 - y)*999) calc((.18 - y)*999))}
  :focus-visible{outline:3px solid var(--accent);outline-offset:2px}
  .waiting{visibility:hidden}
  .opener{place-self:end}
  button{display:flex;align-items:center;height:56px;padding:14px;border:0;border-radius:28px;cursor:pointer;
  font:600 16px/24px system-ui,sans-serif;color:var(--on);background:var(--accent);box-shadow:0 4px 16px #0005}
  .text{max-width:calc(100vw - 120px);padding:0 8px;overflow:hidden;white-space:nowrap;text-overflow:ellipsis}
  .text:empty,:host([data-crowded]) .text{display:none}
  .all .teaser{position:absolute;right:0;bottom:68px;width:min(320px,100vw - 16px - var(--x));height:88px;
  border:1px solid var(--line);border-radius:16px;background:var(--back);box-shadow:0 4px 24px #0004}
  .left .teaser{left:0;right:auto}
  .top .teaser{top:68px;bottom:auto}
  svg{flex:none;width:28px;height:28px;fill:none;stroke:currentColor;stroke-width:1.8;stroke-linejoin:round}
  section:not([hidden])+* path{translate:-24px}
  .badge{position:absolute;top:-6px;right:-6px;min-width:24px;padding:0 6px;border:2px solid var(--back);border-radius:12px;
  font:700 12px/20px system-ui,sans-serif;white-space:nowrap;background:#59636e;color:#fff}
  .for-you{background:#c5221f}
  section{width:min(400px,100vw - 16px - var(--x));height:min(680px,100vh - 32px);overflow:hidden;
  border:1px solid var(--line);border-radius:16px;background:var(--back);box-shadow:0 8px 40px #0004}
  iframe{display:block;width:100%;height:100%;border:0}
  .loading iframe{opacity:0;pointer-events:none}
  .unreachable iframe{visibility:hidden}
  .unreachable+.opener{margin:12px}
  :not(.unreachable)>[role=alert]{display:none}
  [role=alert]{position:absolute;inset:0;display:grid;place-content:center;place-items:center;padding:16px;font:16px/24px system-ui,sans-serif;color:CanvasText}
  @media${SMALL}{.all section{position:fixed;inset:0;width:auto;height:auto;border:0;border-radius:0}}
  :host([${MARK}=inline]){display:block!important;position:relative!important;flex:auto;width:100%;height:100%!important;min-height:inherit;overflow:hidden}
  :host([${MARK}=inline])::before{content:"";display:block;height:480px}
  .inline{position:absolute;inset:0;z-index:auto;grid-template:100%/100%}
  .all.inline section{position:relative;width:auto;height:100%;border-radius:8px;box-shadow:none}
`;

/**
 * @param {string} tag
 * @param {Record<string, string>} attributes
 * @param {...(Node | string)} children
 */
export function h(tag, attributes, ...children) {
  const element = /svg|path/.test(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  Object.entries(attributes).forEach(([name, value]) => element.setAttribute(name, value));
  element.append(...children);
  return /** @type {HTMLElement} */ (element);
}

/**
 * Puts the chats of one corner side by side. Several of them have no room for texts on their buttons.
 * @param {string} corner
 */
function arrange(corner) {
  const hosts = document.querySelectorAll(`[${MARK}=${corner}]`);
  hosts.forEach((host, place) => {
    host.toggleAttribute('data-crowded', hosts.length > 1);
    host.shadowRoot?.querySelector('div')?.style.setProperty('--place', `${place}`);
  });
}

/**
 * @param {DOMStringMap} options The line's `data-` attributes.
 * @param {Element | null} target The element that an inline chat fills.
 */
export function createView(options, target) {
  const wanted = [options.lang, document.documentElement.lang, ...navigator.languages];
  const lang = wanted.map((tag) => tag?.toLowerCase().split(/[-_]/)[0] ?? '').find((code) => Object.hasOwn(LANGUAGES, code)) ?? 'en';
  const [chat, unreachable, tryAgain] = LANGUAGES[lang];
  // The forum's own name may be for nobody to read.
  const label = chat + (options.title ? `: ${options.title}` : '');

  const badge = h('span', { class: 'badge', hidden: '', dir: 'ltr' });
  // The button closes an open chat that cannot be reached. So a cross lies beside the bubble, and the style moves it into view then.
  const bubble = h('path', { d: 'M5 4h14a2 2 0 0 1 2 2v9a2 2 0 0 1-2 2h-7l-5 4v-4H5a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2Zm25 2 12 12m0-12-12 12' });
  const text = h('span', { class: 'text', dir: 'auto' });
  const opener = h('button', { class: 'opener', 'aria-haspopup': 'dialog' }, h('svg', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, bubble), text, badge);
  const retry = h('button', {}, tryAgain);
  const notice = h('div', { role: 'alert' }, h('p', { dir: 'auto' }, unreachable), retry);
  const panel = h('section', { role: target ? 'region' : 'dialog', 'aria-label': label, hidden: '', tabindex: '-1' }, notice);
  const all = h('div', { lang }, panel, opener);
  const host = h('div', {});
  const shadow = host.attachShadow({ mode: 'open' });
  try {
    // A page's policy on styles does not reach such a sheet.
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(STYLE);
    shadow.adoptedStyleSheets = [sheet];
  } catch {
    shadow.append(h('style', {}, STYLE));
  }
  shadow.append(all);
  // Outside the body, which routers replace.
  (target ?? document.documentElement).append(host);

  /** @type {import('./look.js').Appearance} */
  let appearance = {};
  let unreadWords = '';
  const backdrop = () => (target ? backdropOf(target, text) : '');

  /** A visible text is the button's name, because people who control their device by voice will say it. */
  function nameOpener() {
    const words = unreadWords ? `${label}, ${unreadWords}` : label;
    opener.title = text.textContent ? words : label;
    opener.setAttribute('aria-label', text.textContent ? '' : words);
  }

  /** @param {import('./look.js').Appearance} [next] */
  function restyle(next = appearance) {
    const look = lookOf(options, appearance = next, backdrop());
    const corner = target ? 'inline' : look.corner;
    const before = host.getAttribute(MARK) ?? corner;
    if (host.getAttribute(MARK) !== corner) {
      host.setAttribute(MARK, corner);
      [before, corner].forEach(arrange);
    }
    const isColoured = look.color && CSS.supports('color:oklch(from red l c h)');
    all.className = `all ${corner.replace('-', ' ')} ${look.theme}${isColoured ? ' coloured' : ''}`;
    all.style.setProperty('--own', look.color);
    text.textContent = look.text;
    nameOpener();
  }

  /**
   * @param {import('./embed.js').Unread} state
   * @param {string} [words] What to say of unread messages, in the frame's language.
   * @param {string} [unsent] These words say that something is not sent yet.
   */
  function showUnread({ count, isForYou, hasMore }, words = '{}', unsent = '') {
    const shown = `${isForYou ? '@ ' : ''}${count}${hasMore ? '+' : ''}`;
    Object.assign(badge, { hidden: !count && !unsent, textContent: unsent ? '!' : shown }).classList.toggle('for-you', isForYou);
    unreadWords = unsent || (count ? words.replace('{}', shown) : '');
    nameOpener();
  }

  /** The hub puts the site's appearance into the frame, so the frame is told only what the line states. */
  function parameters() {
    const own = lookOf(options, {}, backdrop());
    const [theme, color] = [options.theme ? own.theme : '', options.color ? own.color.slice(1) || 'none' : ''];
    return { lang, theme, color, title: options.title ?? '', site: options.site ?? '', ...(target && { backdrop: backdrop() }) };
  }

  restyle();
  /** Keeps the chat out of sight until the next `restyle`, so that its button neither jumps nor changes its colour. */
  const conceal = () => all.classList.toggle('waiting', !target);
  const followsPage = () => (options.theme || appearance.theme) === 'page';
  return { host, shadow, opener, panel, retry, label, showUnread, restyle, conceal, followsPage, parameters };
}

// The script for other sites' pages, which hubs link into one file:
//
//   <script src="https://hub.example/assist/embed.js" data-forum="SITE/chat" async></script>
//   <img data-assist-src="https://hub.example/tea.jpg" alt="…">
//
// It loads these pictures, and shares them once the reader has agreed. Styles are set as properties, which every Content-Security-Policy allows.

import { prefersPrivacy } from './privacy.js';
import { Sharing } from './site.js';

/** @type {Record<string, string[]>} The hub puts in each language's direction, notice, two answers, and the label of the choice. */
const TEXTS = { en: ['TEXTS'] };
const CHOICE = 'loop-assist/agreed';
const PICTURES = 'img[data-assist-src]';
const NEAR = '800px';

const NOTICE_STYLE = `position: fixed; z-index: 2147483000; inset: auto auto 1rem 1rem; box-sizing: border-box; width: min(24rem, 100vw - 6.5rem);
  padding: .75rem 1rem; border: 1px solid #d9dee5; border-radius: .75rem; box-shadow: 0 4px 24px #0003; color: #1f2328; background: #fff;
  font: 14px/1.45 system-ui, sans-serif; text-align: start`;
const BUTTON_STYLE = `min-height: 40px; margin: .5rem 0 0; margin-inline-end: .5rem; padding: 0 .85rem; border: 1px solid #d9dee5; border-radius: .55rem;
  color: inherit; background: #f3f5f8; font: inherit; cursor: pointer`;

const line = /** @type {HTMLScriptElement} */ (document.currentScript);
const { forum, consent, waitMs } = line.dataset;
const sharing = new Sharing({ hub: new URL('..', line.src).href, forum: forum ?? '', waitMs: Number(waitMs) || 0 });
const language = [document.documentElement.lang, ...navigator.languages].map((tag) => tag.toLowerCase().split('-')[0]).find((code) => TEXTS[code]) ?? 'en';
const [dir, told, yes, no, label] = TEXTS[language];

/**
 * @template {'button' | 'div' | 'input' | 'label' | 'section'} K
 * @param {K} tag
 * @param {string} style
 * @param {Partial<HTMLElementTagNameMap[K]>} properties
 * @param {...(Node | string)} children
 * @returns {HTMLElementTagNameMap[K]}
 */
function make(tag, style, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.style.cssText = style;
  element.append(...children);
  return element;
}

const answer = (/** @type {string} */ words, /** @type {string} */ value) => make('button', BUTTON_STYLE, { type: 'button', onclick: () => choose(value) }, words);
const notice = make('section', NOTICE_STYLE, { id: 'loop-assist-notice', lang: language, dir, ariaLabel: told }, make('div', '', {}, told), answer(yes, 'yes'), answer(no, 'no'));
const box = make('input', 'margin-inline-end: .5rem', { type: 'checkbox', onchange: () => choose(box.checked ? 'yes' : 'no') });
/** @type {WeakMap<Element, string>} The address for which each picture was taken on. */
const known = new WeakMap();
const lazy = new IntersectionObserver((entries) => entries.filter((entry) => entry.isIntersecting).forEach(({ target }) => {
  lazy.unobserve(target);
  show(/** @type {HTMLImageElement} */ (target));
}), { rootMargin: NEAR });

const pictures = () => /** @type {HTMLImageElement[]} */ ([...document.querySelectorAll(PICTURES)]);

function storedChoice() {
  try {
    return localStorage.getItem(CHOICE);
  } catch {
    return null;
  }
}

/** @param {string} value */
function choose(value) {
  try {
    localStorage.setItem(CHOICE, value);
  } catch {
    // It holds for this page.
  }
  follow(value);
}

/** @param {string | null} choice `null`: the reader has not answered. */
function follow(choice) {
  box.checked = choice === 'yes';
  if (!choice && !prefersPrivacy()) {
    // The body may not exist yet.
    document.documentElement.append(notice);
  } else {
    notice.remove();
  }
  if (!box.checked) {
    sharing.stop();
    return;
  }
  sharing.start({ keeps: true });
  // From the browser's cache, which has them once they are shown.
  pictures().filter((image) => image.src.startsWith('http')).forEach((image) => image.decode().then(() => sharing.offer(image.src), () => {}));
}

/** @param {HTMLImageElement} image */
async function show(image) {
  const url = image.dataset.assistSrc ?? '';
  const source = await sharing.source(url);
  const done = () => URL.revokeObjectURL(source);
  if (url !== image.dataset.assistSrc) {
    done();
    return;
  }
  // Only a picture that was requested with CORS can be offered later without a second download. Without CORS it is still shown.
  const plainly = () => Object.assign(image, { crossOrigin: null, src: url });
  image.addEventListener('error', plainly, { once: true });
  ['load', 'error'].forEach((type) => image.addEventListener(type, done, { once: true }));
  Object.assign(image, { crossOrigin: 'anonymous', src: source });
}

function scan() {
  for (const image of pictures().filter((one) => known.get(one) !== one.dataset.assistSrc)) {
    known.set(image, image.dataset.assistSrc ?? '');
    if (image.loading === 'lazy') {
      lazy.observe(image);
    } else {
      show(image);
    }
  }
}

function offerChoice() {
  const place = document.querySelector('[data-assist-choice]');
  const style = place ? '' : 'display: block; padding: .75rem 1rem; font: 13px/1.45 system-ui, sans-serif';
  (place ?? document.body).append(make('label', style, { id: 'loop-assist-choice', lang: language, dir }, box, label));
  // The reader's other pages of this site.
  window.addEventListener('storage', ({ key }) => [CHOICE, null].includes(key) && follow(storedChoice()));
}

if (!forum) {
  console.error('loop-assist: its script needs data-forum="SITE/chat". Pictures come from the hub.');
} else if (consent !== undefined) {
  // The site asks by itself, and may learn the answer later.
  new MutationObserver(() => follow(line.dataset.consent || 'no')).observe(line, { attributeFilter: ['data-consent'] });
  if (consent) {
    follow(consent);
  }
} else if (window.isSecureContext && window.RTCPeerConnection) {
  follow(storedChoice());
  if (document.readyState === 'loading') {
    document.addEventListener('DOMContentLoaded', offerChoice);
  } else {
    offerChoice();
  }
}
// The browser's menu copies, opens and saves a picture by its address, and that of a blob works nowhere else.
document.addEventListener('contextmenu', ({ target }) => {
  if (target instanceof HTMLImageElement && target.dataset.assistSrc && target.src.startsWith('blob:')) {
    target.src = target.dataset.assistSrc;
  }
}, { capture: true });
new MutationObserver(scan).observe(document, { childList: true, subtree: true, attributeFilter: ['data-assist-src'] });
scan();

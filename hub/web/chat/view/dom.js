// Makes and finds elements. Text only ever enters the page as text.

/** Each run of the page has its own body, so an ended run cannot reach the elements of the next one. */
export const body = document.body;

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (body.querySelector(`#${id}`));
/** @param {string} id */
export const inputById = (id) => /** @type {HTMLInputElement} */ (byId(id));
/** @param {string} id */
export const dialogById = (id) => /** @type {HTMLDialogElement} */ (byId(id));

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Partial<HTMLElementTagNameMap[K]>} properties
 * @param {...(Node | string)} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/**
 * @param {string} className
 * @param {() => unknown} onclick
 * @param {...(Node | string)} children
 */
export const button = (className, onclick, ...children) => h('button', { type: 'button', className, onclick }, ...children);

/**
 * One of the page's symbols.
 * @param {string} name
 */
export function icon(name) {
  const [svg, use] = ['svg', 'use'].map((tag) => document.createElementNS('http://www.w3.org/2000/svg', tag));
  svg.setAttribute('aria-hidden', 'true');
  use.setAttribute('href', `#icon-${name}`);
  svg.append(use);
  return svg;
}

/**
 * Shows a sentence in a line for them.
 * @param {HTMLElement} line
 * @param {string} sentence
 * @param {boolean} [isError]
 */
export function say(line, sentence, isError = false) {
  line.textContent = sentence;
  line.classList.toggle('refusal', isError);
}

/**
 * Keeps the direction of a text from that of the sentence around it.
 * @param {string} [part]
 */
export const isolated = (part) => `\u2068${part}\u2069`;

/**
 * In the largest unit that divides it.
 * @param {number} seconds
 * @param {string} language
 */
export function durationOf(seconds, language) {
  const [unit, size] = Object.entries({ week: 604_800, day: 86_400, hour: 3600, minute: 60 }).find(([, one]) => seconds % one === 0) ?? ['second', 1];
  return new Intl.NumberFormat(language, { style: 'unit', unit, unitDisplay: 'long' }).format(seconds / size);
}

/** Whether the keyboard is on the screen, where it hides the messages and has no Shift+Enter. */
export const isTouch = () => window.matchMedia('(hover: none) and (pointer: coarse)').matches;

/**
 * The step of an arrow key along a line of text.
 * @param {string} key
 */
export const stepOf = (key) => (Number(key === 'ArrowRight') - Number(key === 'ArrowLeft')) * (document.dir === 'rtl' ? -1 : 1);

/**
 * @param {string} name
 * @param {string} type
 * @param {string | Blob} content
 */
export function saveFile(name, type, content) {
  const href = URL.createObjectURL(new Blob([content], { type }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

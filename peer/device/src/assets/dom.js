// Makes elements. Text is always text: nothing that others have written becomes markup.

export function h(tag, properties = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (name in element && name !== 'list') element[name] = value;
    else if (value !== null && value !== undefined && value !== false) element.setAttribute(name, value);
  }
  element.append(...children.flat().filter((child) => child !== null && child !== false));
  return element;
}

export const field = (label, name, more = {}) =>
  h('label', {}, label, h(more.rows ? 'textarea' : 'input', { name, autocomplete: 'off', ...more }));

// Text in which web addresses can be followed. The page's own address and token go to none of them.
export const linked = (text) => text.split(/(\bhttps?:\/\/[^\s<>"]*[^\s<>".,;:!?)\]'])/).map((part, at) =>
  (at % 2 ? h('a', { href: part, target: '_blank', rel: 'noopener noreferrer' }, part) : part));

export function bytes(size) {
  const units = ['bytes', 'kB', 'MB', 'GB'];
  let unit = 0;
  while (size >= 1000 && unit < 3) [size, unit] = [size / 1000, unit + 1];
  return `${unit && size < 10 ? size.toFixed(1) : Math.round(size)} ${units[unit]}`;
}

const PLAIN_LETTERS = { ß: 'ss', æ: 'ae', œ: 'oe', ø: 'o', ł: 'l', đ: 'd', ı: 'i', ς: 'σ' };

/**
 * A text without case and accents, as the device folds it when it searches for papers.
 * @param {string} text
 */
const fold = (text) => text.normalize('NFKD').toLowerCase().replace(/[\u0300-\u036f]/g, '')
  .replace(/[ßæœøłđıς]/g, (letter) => PLAIN_LETTERS[letter]);

export const matches = (query, ...texts) => {
  const text = fold(texts.join(' '));
  return fold(query).split(/\s+/).every((word) => text.includes(word));
};

// Rows that are shown at once. A page with thousands is slow, and whoever looks for one more searches.
const ROWS = 200;

// `more`: how many are not shown.
export function rows(found, make, more = found.length - ROWS) {
  const shown = found.slice(0, ROWS).map(make);
  return more > 0 ? [...shown, h('li', { className: 'empty' }, `${more} more: search for them.`)] : shown;
}

// What nobody can take from somebody else, as a name can be taken. Eight digits could be had by trying.
export const device = (id) => `device ${id.slice(0, 16)}`;

// Puts new elements in the place of old ones. Those that are the same stay: somebody may be about to use one, and a screen reader reads what
// is new. So whatever a button does something to must stand in its key.
export function replace(parent, children) {
  const next = h(parent.tagName, {}, children);
  if (next.innerHTML === parent.innerHTML) return;
  const focused = parent.contains(document.activeElement) && document.activeElement.dataset.key;
  const wanted = new Set([...next.children].map((one) => one.outerHTML));
  for (const old of [...parent.children]) if (!wanted.has(old.outerHTML)) old.remove();
  const made = [...next.children];
  made.forEach((one, at) => {
    const there = parent.children[at] ?? null;
    if (there?.outerHTML !== one.outerHTML) parent.insertBefore(one, there);
  });
  while (parent.children.length > made.length) parent.lastElementChild.remove();
  if (focused) parent.querySelector(`[data-key="${CSS.escape(focused)}"]`)?.focus();
}

export function button(label, key, action, more = {}) {
  const made = h('button', { type: 'button', ...more }, label);
  made.dataset.key = key;
  made.dataset.action = '';
  made.addEventListener('click', action);
  return made;
}

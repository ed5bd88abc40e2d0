// The kinds of controls with which a site's settings are edited.

import { h } from '../chat/view/dom.js';
import { button, checkbox, field, line } from './dom.js';
import { text } from './texts.js';

/**
 * @typedef {object} Control Its value is that of a field of `Settings`.
 * @property {HTMLElement} element
 * @property {() => any} get
 * @property {(value: any) => void} set
 * @property {(value: any) => string} [describe] It puts a value into words, or one entry if the value is a list.
 * @property {(stored: any) => string} [doubt] It returns the question that must be asked before the value is saved, or else an empty text.
 * @typedef {(label: string) => Control} Kind The label is the name of a text.
 */

const BUILT_IN_COLOR = '#0b62d6';

/**
 * @param {string} label
 * @param {HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement} input
 * @returns {Control}
 */
const typedInto = (label, input) => ({ element: field(label, input), get: () => input.value, set: (value) => { input.value = value; } });

/** @type {(properties?: Partial<HTMLInputElement>) => Kind} */
export const oneLine = (properties) => (label) => typedInto(label, h('input', { dir: 'auto', ...properties }));

/** @type {(builtIn: string) => Kind} The text of that name stands in the empty field. */
export const paragraph = (builtIn) => (label) => typedInto(label, h('textarea', { rows: 3, dir: 'auto', placeholder: text(builtIn) }));

/** @type {(max: number) => Kind} */
export const number = (max) => (label) => {
  const control = typedInto(label, h('input', { type: 'number', min: '0', max: String(max) }));
  return { ...control, get: () => Number(control.get()) };
};

/** @type {(separator: RegExp, className?: string) => Kind} */
export const list = (separator, className = '') => (label) => {
  const area = h('textarea', { rows: 3, className });
  return {
    element: field(label, area),
    get: () => ({ values: area.value.split(separator).map((item) => item.trim()).filter(Boolean) }),
    set: ({ values }) => { area.value = values.join('\n'); },
  };
};

/** @type {(isInverse?: boolean) => Kind} An inverse box is checked while its setting is off. */
export const flag = (isInverse = false) => (label) => {
  const box = checkbox(false);
  return {
    element: field(label, box),
    get: () => box.checked !== isInverse,
    set: (value) => { box.checked = value !== isInverse; },
    describe: (value) => text(value === isInverse ? 'log-off' : 'log-on'),
  };
};

/**
 * A stored value that is not among the choices becomes one.
 * @template T
 * @param {() => T[]} choices
 * @param {(value: T) => string} nameOf
 * @returns {Kind}
 */
export const choice = (choices, nameOf) => (label) => {
  const select = h('select', {});
  /** @type {T[]} */
  let values = [];
  return {
    element: field(label, select),
    get: () => values[select.selectedIndex],
    set(value) {
      values = [...new Set([...choices(), value])];
      select.replaceChildren(...values.map((one) => new Option(nameOf(one), String(one), false, one === value)));
    },
    describe: nameOf,
  };
};

/** @type {Kind} */
export function color(label) {
  const picker = h('input', { type: 'color' });
  const reset = button(text('color-reset'), async () => {
    picker.value = BUILT_IN_COLOR;
    picker.dispatchEvent(new Event('input', { bubbles: true }));
  });
  return {
    element: Object.assign(line(field(label, picker), reset), { className: 'line color' }),
    // The built-in blue is lighter in the dark theme, which a stored colour would not be.
    get: () => (picker.value === BUILT_IN_COLOR ? '' : picker.value),
    set: (value) => { picker.value = value || BUILT_IN_COLOR; },
  };
}

// Makes a group of buttons one stop of the Tab key. Within the group, the arrow keys move the focus.

import { stepOf } from '../chat/view/dom.js';

/** @type {Record<string, number | undefined>} These keys move through a list, as in mail apps. */
export const LIST_STEPS = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1, PageDown: 10, PageUp: -10 };

/** @param {string} key The navigation is a column on a wide screen, and a row on a phone. */
export const anyArrow = (key) => ({ ArrowDown: 1, ArrowUp: -1 })[key] ?? stepOf(key);

/** @param {KeyboardEvent} event */
export const isPlainKey = (event) => !(event.ctrlKey || event.metaKey || event.altKey || event.isComposing || event.defaultPrevented);

/**
 * @param {HTMLElement} group
 * @param {EventTarget | null | undefined} stop The Tab key leads to this button.
 */
export function setTabStop(group, stop) {
  group.querySelectorAll('button').forEach((one) => { one.tabIndex = one === stop ? 0 : -1; });
}

/**
 * @param {HTMLElement} group
 * @param {(key: string) => number | undefined} [stepFor] By default, the buttons are in a row.
 */
export function moveByKeys(group, stepFor = stepOf) {
  group.addEventListener('focusin', ({ target }) => target instanceof HTMLButtonElement && setTabStop(group, target));
  group.addEventListener('keydown', (event) => {
    const buttons = [...group.querySelectorAll('button')];
    const step = { Home: -Infinity, End: Infinity }[event.key] ?? stepFor(event.key);
    if (step && isPlainKey(event)) {
      event.preventDefault();
      const next = buttons.findIndex((one) => one === event.target) + step;
      buttons[Math.max(0, Math.min(next, buttons.length - 1))]?.focus();
    }
  });
  return group;
}

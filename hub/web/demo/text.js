// Puts sentences into the page as text, with `backticks` shown as code.

import { h } from '../chat/view/dom.js';

/**
 * Leaves an unchanged sentence alone, so that a screen reader does not repeat it and a selection survives.
 * @param {HTMLElement} element
 * @param {string} sentence
 */
export function setText(element, sentence) {
  const parts = sentence.split('`');
  if (element.textContent !== parts.join('')) {
    element.replaceChildren(...parts.map((part, at) => (at % 2 ? h('code', {}, part) : part)));
  }
}

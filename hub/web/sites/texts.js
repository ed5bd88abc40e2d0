// The page's texts, in the language that the hub has chosen. They are in the chat's catalogues.

import { durationOf } from '../chat/view/dom.js';

/** @type {Record<string, string>} */
const texts = JSON.parse(document.getElementById('texts')?.textContent ?? '');

export const language = texts.code;

/**
 * A text of this page, or else of the chat, with `{}` replaced.
 * @param {string} name
 * @param {string | number} [value]
 */
export const text = (name, value = '') => (texts[`admin-${name}`] ?? texts[name]).replace('{}', () => String(value));

export const dates = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'short' });

/** @param {number} seconds */
export const when = (seconds) => dates.format(1000 * seconds);

/** @param {number} seconds */
export const lasting = (seconds) => durationOf(seconds, language);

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

/**
 * Returns a text that has several gaps, such as `{old}` and `{new}`.
 * @param {string} name
 * @param {Record<string, string>} values
 */
export const textWith = (name, values) => text(name).replace(/\{(\w+)\}/g, (_, gap) => values[gap]);

/** @param {string} name */
export const hasText = (name) => `admin-${name}` in texts;

export const dates = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'short' });

const clock = new Intl.DateTimeFormat(language, { timeStyle: 'short' });
const calendar = new Intl.DateTimeFormat(language, { dateStyle: 'short' });

/**
 * The style for a narrow list: today's time, or else the date.
 * @param {number} seconds
 */
export const briefly = (seconds) => (new Date(1000 * seconds).toDateString() === new Date().toDateString() ? clock : calendar);

/** @param {number} seconds */
export const when = (seconds) => dates.format(1000 * seconds);

/** @param {number} seconds */
export const lasting = (seconds) => durationOf(seconds, language);

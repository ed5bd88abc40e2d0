// Saves the forum's messages as a spreadsheet. The hub gives them in parts; the file has them all.

import { csvLine } from '../core/text.js';
import { get, identity, refusalOf } from '../state/api.js';
import { text } from '../state/page.js';
import { h } from './dom.js';

/** @typedef {{ id: string, timestamp: string, private: boolean, text: string }} Downloaded */

/**
 * @param {string} name
 * @param {string} type
 * @param {string} content
 */
export function saveFile(name, type, content) {
  const href = URL.createObjectURL(new Blob([content], { type }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** Resolves with what to tell the visitor, and whether that is an error. */
export async function download() {
  const lines = [csvLine(['heading-number', 'heading-time', 'heading-private', 'heading-text'].map((name) => text(name)))];
  for (let from = '0'; from;) {
    const answer = await get('download.php', [['format', 'json'], ['from_id', from], ...identity()]);
    if (!answer.value) {
      return { sentence: refusalOf(answer), isError: true };
    }
    /** @type {Downloaded[]} */
    const messages = answer.value.res;
    lines.push(...messages.map((one) => csvLine([one.id, one.timestamp, one.private ? text('private') : '', one.text])));
    from = answer.value.more ? messages.at(-1)?.id ?? '' : '';
  }
  // With the mark by which spreadsheets know the encoding.
  saveFile('messages.csv', 'text/csv', `\uFEFF${lines.join('\r\n')}\r\n`);
  return { sentence: text('downloaded', lines.length - 1), isError: false };
}

// Saves the forum's messages as a spreadsheet. The hub gives them in parts; the file has them all.

import { csvLine } from '../core/text.js';
import { messageOf } from '../core/timeline.js';
import { read, refusalOf } from '../state/api.js';
import { text } from '../state/page.js';
import { saveFile } from './dom.js';

const PAGE = 500;

/** @param {import('../core/timeline.js').Message} message */
function lineOf({ id, at, author, isPrivate, text: words }) {
  const time = new Date(Math.min(1000 * at, 2e14)).toISOString().replace('.000', '');
  return csvLine([String(id), time, isPrivate ? text('private') : '', `${author.shown}: ${words}`]);
}

/** Resolves with what to tell the visitor, and whether that is an error. */
export async function download() {
  const lines = [csvLine(['heading-number', 'heading-time', 'heading-private', 'heading-text'].map((name) => text(name)))];
  for (let after = '0'; after;) {
    const answer = await read('messages', { after, limit: PAGE });
    if (!answer.value) {
      return { sentence: refusalOf(answer), isError: true };
    }
    lines.push(...(answer.value.messages ?? []).map(messageOf).reverse().map(lineOf));
    after = answer.value.newer;
  }
  // With the mark by which spreadsheets know the encoding.
  saveFile('messages.csv', 'text/csv', `\uFEFF${lines.join('\r\n')}\r\n`);
  return { sentence: text('downloaded', lines.length - 1), isError: false };
}

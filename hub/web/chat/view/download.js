// Saves the forum's messages as a spreadsheet. The hub gives them in parts; the file has them all.

import { csvLine } from '../core/text.js';
import { messageOf } from '../core/timeline.js';
import { read, refusalOf } from '../state/api.js';
import { text } from '../state/page.js';
import { saveFile } from './dom.js';
import { nameOf, recipientName } from './message.js';

const PAGE = 500;

/** @param {import('../core/timeline.js').Message} message */
function lineOf(message) {
  const { id, at, author, isPrivate } = message;
  const time = new Date(Math.min(1000 * at, 2e14)).toISOString().replace('.000', '');
  return csvLine(message.text, [nameOf(author), recipientName(message) ?? '', isPrivate ? text(message.isNote ? 'note' : 'private') : '', time, String(id)]);
}

/** Resolves with what to tell the visitor, and whether that is an error. */
export async function download() {
  const headings = ['heading-author', 'heading-recipient', 'heading-private', 'heading-time', 'heading-number'].map((name) => text(name));
  const lines = [csvLine(text('heading-text'), headings)];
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

// What is typed, as it is sent and counted; and as a spreadsheet's cell.

import { isDocument, isUploaded, linkAt } from './links.js';

/** A text of more lines is folded. */
const LINES_MAX = 13;
const LINE_CHARACTERS = 80;
/** A spreadsheet takes a cell for a formula if it begins like this. */
const FORMULA = /^[\s"\p{Cc}]*[=+\-@＝＋－＠]/u;

/**
 * Drops empty lines around a text, and keeps the indentation of its first line.
 * @param {string} typed
 * @param {string[]} pictures Their addresses.
 */
export const compose = (typed, pictures) => [typed.replace(/^\s*\n/, '').trimEnd(), ...pictures].filter(Boolean).join(' ');

/**
 * What was typed to get a message, and the uploaded files that it ends with.
 * @param {string} whole
 */
export function decompose(whole) {
  const pictures = [];
  let text = whole;
  for (let last; (last = text.trimEnd().split(/\s/).pop()) && (isUploaded(last) || isDocument(last)) && linkAt(last)?.text === last;) {
    pictures.unshift(last);
    text = text.trimEnd().slice(0, -last.length).trimEnd();
  }
  return { text, pictures };
}

/**
 * Returns the words for the message field when its recipient changes. Words that were typed for everybody go along to any recipient.
 * Those that were typed for one recipient are put aside until that one is chosen again.
 * @param {string} words
 * @param {Record<string, string>} aside It is changed. Its keys are addresses, and the empty one stands for everybody.
 * @param {string} from
 * @param {string} to
 */
export function readdress(words, aside, from = '', to = '') {
  const audience = words === aside[''] ? '' : from;
  aside[audience] = words;
  const next = [aside[to], to && !audience && words].filter(Boolean).join('\n');
  delete aside[to];
  return next;
}

/**
 * Estimated from the text, because measuring each message would lay out the list again.
 * @param {string} text
 */
export const isLong = (text) => text.trimEnd().split('\n').reduce((sum, line) => sum + (Math.ceil(line.length / LINE_CHARACTERS) || 1), 0) > LINES_MAX;

/**
 * Characters, as hubs count them.
 * @param {string} text
 */
export const lengthOf = (text) => [...text].length;

/**
 * Returns the beginning of a long text, with a mark where it was cut. The cut is between two words if that costs only a few characters.
 * @param {string} text
 * @param {number} charactersMax
 */
export function shortened(text, charactersMax) {
  const characters = [...text];
  if (characters.length <= charactersMax) {
    return text;
  }
  return `${characters.slice(0, charactersMax).join('').replace(/\s+\S{0,20}$/u, '')}…`;
}

/** @param {string} cell */
const withoutFormula = (cell) => (FORMULA.test(cell) ? `'${cell}` : cell);

/**
 * Returns one line of CSV, in which no cell is a formula.
 *
 * A spreadsheet that expects semicolons respects only the quotes of a line's first value, and splits the others at each semicolon. So the
 * text comes first, where nothing inside it has to change.
 * @param {string} text
 * @param {string[]} others They have no line breaks.
 */
export function csvLine(text, others) {
  const values = [withoutFormula(text), ...others.map((value) => value.split(';').map(withoutFormula).join(';'))];
  return values.map((value) => `"${value.replaceAll('"', '""')}"`).join(',');
}

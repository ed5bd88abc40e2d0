// What is typed, as it is sent and counted; and as a spreadsheet's cell.

// Where a spreadsheet separates by another character than ours, it takes each part of a value for a cell.
const FORMULA = /((?:^|[,;\t\r\n])[\s"\p{Cc}]*)(?=[=+\-@＝＋－＠])/gu;

/**
 * Drops empty lines around a text, and keeps the indentation of its first line.
 * @param {string} typed
 * @param {string[]} pictures Their addresses.
 */
export const compose = (typed, pictures) => [typed.replace(/^\s*\n/, '').trimEnd(), ...pictures].filter(Boolean).join(' ');

/** @param {string} text */
export const withCrLf = (text) => text.replace(/\r?\n/g, '\r\n');

/**
 * Characters, as hubs count them.
 * @param {string} text
 */
export const lengthOf = (text) => [...withCrLf(text)].length;

/**
 * One line of CSV, in which no cell is a formula.
 * @param {string[]} values
 */
export const csvLine = (values) => values.map((value) => `"${value.replace(FORMULA, "$1'").replaceAll('"', '""')}"`).join(',');

// Tells an owner how many bytes readers have got from one another.

const UNITS = ['kilobyte', 'megabyte', 'gigabyte', 'terabyte'];

/**
 * @param {number} bytes
 * @param {string} language
 */
function sizeOf(bytes, language) {
  const step = Math.max(0, UNITS.findLastIndex((_, at) => bytes >= 1000 ** (at + 1)));
  return new Intl.NumberFormat(language, { style: 'unit', unit: UNITS[step], maximumFractionDigits: 1 }).format(bytes / 1000 ** (step + 1));
}

/**
 * @param {{ hub?: number, readers?: number, seconds?: number }} savings The answer of `assist/savings`.
 * @param {(name: string) => string} text
 * @param {string} language
 * @param {number} nowMs
 */
export function savingsSentence({ hub = 0, readers = 0, seconds }, text, language, nowMs) {
  if (seconds === undefined) {
    return text('sharing-unused');
  }
  const since = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'short' }).format(nowMs - 1000 * seconds);
  return text('sharing-saved').replace('{since}', since).replace('{saved}', sizeOf(readers, language)).replace('{all}', sizeOf(hub + readers, language));
}

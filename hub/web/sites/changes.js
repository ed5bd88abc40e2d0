// Reads the changes of settings that a site's log stores, such as `mail_delay_s: 0 → 10; greeting: "" → "Hello"`.
//
// `hub/chat/src/sites/settings/table.rs` writes them.

/**
 * A value is as in JSON. The log only counts the entries of a long list, and only mentions an image.
 * @typedef {string | number | boolean | string[] | { entries: number } | { isImage: true }} Value
 * @typedef {{ name: string, before?: Value, after: Value }} Change Without `before`, the log has only the new value.
 */

const STRING = String.raw`"(?:[^"\\]|\\.)*"`;
const VALUE = String.raw`${STRING}|\[(?:${STRING}(?:,${STRING})*)?\]|\d+ entries|an image|true|false|0|[1-9]\d*`;
const CHANGE = new RegExp(String.raw`(\w+): (?:(${VALUE}) → )?(${VALUE})(?:; |$)`, 'gy');

/**
 * @param {string} logged
 * @returns {Value}
 */
function parseValue(logged) {
  if (logged === 'an image') {
    return { isImage: true };
  }
  return logged.endsWith(' entries') ? { entries: parseInt(logged, 10) } : JSON.parse(logged);
}

/**
 * Returns `null` if the detail has another form.
 * @param {string} detail
 * @returns {Change[] | null}
 */
export function parseChanges(detail) {
  const matches = [...detail.matchAll(CHANGE)];
  if (matches.map(([whole]) => whole).join('') !== detail) {
    return null;
  }
  return matches.map(([, name, before, after]) => ({ name, ...(before && { before: parseValue(before) }), after: parseValue(after) }));
}

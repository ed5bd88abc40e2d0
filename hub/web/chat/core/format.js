// Finds `**bold**`, `_italic_`, `` `code` ``, code blocks and `@names` in a message's tokens.
//
// Hubs store what was typed, which other front ends show as it is. The result is a tree of a few kinds, and never markup.

import { sourceOf } from './markup.js';

/**
 * @typedef {import('./markup.js').Token} Token
 * @typedef {{ kind: 'strong' | 'em' | 'code' | 'pre' | 'mention', children: Part[] }} Span
 * @typedef {Token | Span} Part
 */

/** Stands in the text for a token that is not formatted further. */
const SLOT = '\uFFFC';
const BLOCK = /\n?```(?:[\w+#-]*\n)?([^]+?)\n?```\n?/;
// A group for what precedes, because Safari before 16.4 refuses a whole script with a lookbehind.
const INLINE = new RegExp([
  '`(?<code>[^`\\n]+)`',
  '\\*\\*(?<strong>[^\\s*](?:[^\\n]*?[^\\s*])??)\\*\\*',
  '(?<before>^|[^\\p{L}\\p{N}_\\\\])(?:_(?<em>[^\\s_](?:[^_\\n]*[^\\s_])?)_(?![\\p{L}\\p{N}_])|@(?<name>Anon \\d+|[\\p{L}\\p{N}][\\p{L}\\p{M}\\p{N}-]*))',
].join('|'), 'u');

/**
 * @param {Token[]} tokens
 * @param {string[]} [names] People's names, by which mentions of several words are known.
 * @returns {Part[]}
 */
export function format(tokens, names = []) {
  /** @type {Token[]} */
  const slots = [];
  /** @param {Token} token */
  const slot = (token) => SLOT.repeat(Math.sign(slots.push(token)));
  const whole = tokens.map((token) => (
    token.kind === 'text' && !token.style ? token.text.replaceAll(SLOT, (text) => slot({ kind: 'text', text })) : slot(token)
  )).join('');
  let filled = 0;

  /**
   * @param {string} text
   * @returns {Token[]}
   */
  const plain = (text) => text.split(SLOT).flatMap((piece, at) => [
    ...(at ? [slots[filled++]] : []),
    ...(piece ? [/** @type {Token} */ ({ kind: 'text', text: piece })] : []),
  ]);

  /**
   * @param {'code' | 'pre'} kind
   * @param {string} text
   * @returns {Span}
   */
  const code = (kind, text) => ({ kind, children: [{ kind: 'text', text: plain(text).map(sourceOf).join('') }] });

  /**
   * @param {string} text
   * @returns {Part[]}
   */
  function inline(text) {
    const parts = [];
    let rest = text;
    for (let found = INLINE.exec(rest); found?.groups; found = INLINE.exec(rest)) {
      const { before = '', strong, em, name } = found.groups;
      const start = found.index + before.length;
      let end = found.index + found[0].length;
      parts.push(...plain(rest.slice(0, start)));
      if (name) {
        const known = names.filter((one) => rest.startsWith(one, start + 1));
        end = Math.max(end, ...known.map((one) => start + 1 + one.length));
        parts.push(/** @type {Span} */ ({ kind: 'mention', children: plain(rest.slice(start, end)) }));
      } else if (strong || em) {
        parts.push(/** @type {Span} */ ({ kind: strong ? 'strong' : 'em', children: inline(strong || em) }));
      } else {
        parts.push(code('code', found.groups.code));
      }
      rest = rest.slice(end);
    }
    return [...parts, ...plain(rest)];
  }

  return whole.split(BLOCK).flatMap((piece, at) => (at % 2 ? [code('pre', piece)] : inline(piece)));
}

/**
 * The text of parts, without the marks of formatting.
 * @param {Part[]} parts
 * @param {string} picture What stands for a picture.
 * @returns {string}
 */
export function plainText(parts, picture) {
  return parts.map((part) => {
    if ('children' in part) {
      const text = plainText(part.children, picture);
      return part.kind === 'pre' ? `\n${text}\n` : text;
    }
    return part.kind === 'picture' ? picture : sourceOf(part);
  }).join('');
}

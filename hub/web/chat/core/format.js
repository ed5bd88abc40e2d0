// Finds code, links, `@names`, `**bold**` and `_italic_` in a text as it was typed.
//
// Code is found first, so nothing in it is formatted. The result is a tree of a few kinds, and never markup.

import { linkAt } from './links.js';
import { mentionAt } from './people.js';

/**
 * @typedef {{ kind: 'text' | 'code' | 'pre' | 'mention', text: string } | import('./links.js').Link | import('./links.js').Picture} Leaf
 * @typedef {{ kind: 'strong' | 'em', children: Part[] }} Span
 * @typedef {Leaf | Span} Part
 * @typedef {object} Context
 * @property {string[]} [handles] Of the people whom the text may mention.
 * @property {string} [paymentPage] Where "pay 5 dollars" leads.
 */

/** Stands in the text for a leaf while emphasis is sought. */
const SLOT = '\uFFFC';
const BLOCK = /\n?```\n?([^]+?)\n?```\n?/;
const CODE = /`([^`\n]+)`/;
// Groups stand for what precedes, because Safari before 16.4 refuses a whole script with a lookbehind.
const EMPHASIS = new RegExp([
  '\\*\\*(?<strong>[^\\s*](?:[^\\n]*?[^\\s*])??)\\*\\*',
  '(?<before>^|[^\\p{L}\\p{N}_\\\\])_(?<em>[^\\s_](?:[^_\\n]*[^\\s_])?)_(?![\\p{L}\\p{N}_])',
].join('|'), 'u');
const OPEN_EM = /(?:^|[^\p{L}\p{N}_\\])_(?:[^\s_][^_\n]*)?$/u;
/** Where a leaf may begin: a scheme, an at sign, or a word. And what ends a word. */
const CANDIDATE = /([\s、。，]+)|https?:\/\/|[@\uFFFC]|[a-z0-9]+|[^\P{L}a-z]+/giu;
const BEFORE_WORD = /(?:^|[\s([<"'“„«（「『【*])_?$/;
const ADDRESS_START = /^(?:https?:\/\/|[\p{L}\p{M}\p{N}_-]{1,63}\.[\p{L}\p{N}])/iu;
/** Addresses that are tried in one word. Each try reads to the word's end, and a message may be a single word. */
const TRIES_MAX = 8;
const PAYMENT = /^pay +(\d{1,9}(?:\.\d{1,2})?) +(dollar|pound)s?\b/i;
/** AtomJump's way to name another of its forums. */
const FORUM = /^(\w{1,63})@(?![\p{L}\p{N}_])/u;

/**
 * The text in which an address is sought: up to where the emphasis around it ends.
 * @param {string} before
 * @param {string} rest
 */
function withinEmphasis(before, rest) {
  const line = before.slice(before.lastIndexOf('\n') + 1);
  const [word] = rest.split(line.split('**').length % 2 ? /\s/ : /\s|\*\*/, 1);
  return OPEN_EM.test(line) ? word.replace(/_[^\p{L}\p{N}/_]*$/u, '') : word;
}

/**
 * The leaf that begins between two parts of a text.
 * @param {string} before With a slot for each earlier leaf.
 * @param {string} rest
 * @param {Context} context
 * @param {{ tries: number }} word
 * @returns {Leaf | null}
 */
function leafAt(before, rest, { handles = [], paymentPage }, word) {
  if (rest[0] === SLOT) {
    return { kind: 'text', text: SLOT };
  }
  if (rest[0] === '@') {
    const text = mentionAt(before, rest, handles);
    return text ? { kind: 'mention', text } : null;
  }
  if (!BEFORE_WORD.test(before.slice(-2)) && !/^https?:\/\//i.test(rest)) {
    return null;
  }
  const [payment, forum] = [paymentPage && PAYMENT.exec(rest), FORUM.exec(rest)];
  if (payment) {
    const [text, amount, unit] = payment;
    return { kind: 'link', text, label: text, href: `${paymentPage}?amount=${amount}&currencyCode=${/^d/i.test(unit) ? 'USD' : 'GBP'}` };
  }
  if (forum) {
    return { kind: 'link', text: forum[0], label: forum[0], href: `http://${forum[1]}.atomjump.com` };
  }
  return ADDRESS_START.test(rest) && ++word.tries <= TRIES_MAX ? linkAt(withinEmphasis(before, rest)) : null;
}

/**
 * Takes the leaves out of a text, and leaves a slot for each.
 * @param {string} text
 * @param {Context} context
 */
function extract(text, context) {
  /** @type {Leaf[]} */
  const leaves = [];
  let slotted = '';
  text.split(CODE).forEach((piece, number) => {
    if (number % 2) {
      leaves.push({ kind: 'code', text: piece });
      slotted += SLOT;
      return;
    }
    let [end, word] = [0, { tries: 0 }];
    for (const { index, 1: space } of piece.matchAll(CANDIDATE)) {
      word = space ? { tries: 0 } : word;
      const before = !space && index >= end && slotted + piece.slice(end, index);
      const leaf = before !== false && leafAt(before, piece.slice(index), context, word);
      if (leaf) {
        leaves.push(leaf);
        word.tries = 0;
        [slotted, end] = [before + SLOT, index + leaf.text.length];
      }
    }
    slotted += piece.slice(end);
  });
  return { slotted, leaves };
}

/**
 * @param {string} slotted
 * @param {Leaf[]} leaves Each slot takes the first one.
 * @returns {Part[]}
 */
function emphasise(slotted, leaves) {
  /** @type {(text: string) => Part[]} */
  const fill = (text) => text.split(SLOT).flatMap((piece, at) => [...leaves.splice(0, Math.sign(at)), ...(piece ? [/** @type {Leaf} */ ({ kind: 'text', text: piece })] : [])]);
  const parts = [];
  let rest = slotted;
  for (let found = EMPHASIS.exec(rest); found?.groups; found = EMPHASIS.exec(rest)) {
    const { before = '', strong, em } = found.groups;
    parts.push(...fill(rest.slice(0, found.index + before.length)));
    parts.push(/** @type {Span} */ ({ kind: strong ? 'strong' : 'em', children: emphasise(strong || em, leaves) }));
    rest = rest.slice(found.index + found[0].length);
  }
  return [...parts, ...fill(rest)];
}

/**
 * @param {string} text
 * @param {Context} [context]
 * @returns {Part[]}
 */
export function format(text, context = {}) {
  return text.trimEnd().split(BLOCK).flatMap((piece, at) => {
    if (at % 2) {
      return [{ kind: 'pre', text: piece }];
    }
    const { slotted, leaves } = extract(piece, context);
    return emphasise(slotted, leaves);
  });
}

/**
 * @param {Part[]} parts
 * @returns {Leaf[]}
 */
export const leavesOf = (parts) => parts.flatMap((part) => ('children' in part ? leavesOf(part.children) : part));

/**
 * A text without the marks of formatting.
 * @param {string} typed
 * @param {string} picture What stands for a picture.
 */
export function plainText(typed, picture) {
  const shown = (/** @type {Leaf} */ part) => {
    if (part.kind === 'link' && part.path) {
      return part.label;
    }
    if (part.kind === 'picture') {
      return picture;
    }
    return part.kind === 'pre' ? `\n${part.text}\n` : part.text;
  };
  return leavesOf(format(typed)).map(shown).join('');
}

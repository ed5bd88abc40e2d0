// What people are called and look like, and when a text mentions them.

/** @typedef {import('./markup.js').Author} Author */

/** What hubs call those who give no name. Two of them may get the same number, so the page uses the user's id instead. */
const MADE_UP = /^Anon \d+(?: [➁-➈]| \(\))?$/;
/** Letters of scripts that separate words by spaces. Hubs have the same rule, in `unread.rs`. */
const IN_WORD = /[a-z0-9À-ӿ]/;
const COMPLETIONS_MAX = 6;

/** @param {string} name */
export const isMadeUp = (name) => MADE_UP.test(name);

/**
 * What follows `@` to mention somebody: the same in every language.
 * @param {Pick<Author, 'shown' | 'user'>} author
 */
export const handleOf = ({ shown, user }) => (isMadeUp(shown) && user ? `Anon ${user}` : shown);

/**
 * @param {Pick<Author, 'shown' | 'user'>} author
 * @param {string} anonymous The page's word for somebody without a name.
 */
export function displayName(author, anonymous) {
  return isMadeUp(author.shown) ? handleOf(author).replace('Anon', () => anonymous) : author.shown;
}

/** @param {Pick<Author, 'shown' | 'user'>} author */
export function initialsOf(author) {
  if (isMadeUp(author.shown)) {
    return handleOf(author).slice(-2).trim();
  }
  const firsts = author.shown.replace(/[➁-➈]/, '').match(/(?:^|\s)[\p{L}\p{N}\p{Extended_Pictographic}]/gu) ?? ['?'];
  return [firsts[0], firsts.length > 1 ? firsts.at(-1) : ''].join('').replace(/\s/g, '').toUpperCase();
}

/**
 * Steps by the golden angle, so that people who arrive one after the other differ most.
 * @param {number} user
 */
export const hueOf = (user) => Math.round((user * 137.508) % 360);

/**
 * @param {string} text
 * @param {string} name
 */
export function mentions(text, name) {
  const pieces = text.toLowerCase().split(`@${name.toLowerCase()}`);
  return pieces.some((piece, at) => at > 0 && !IN_WORD.test(pieces[at - 1].slice(-1)) && !IN_WORD.test(piece.charAt(0)) && !/^ [➁-➈]/.test(piece));
}

/**
 * The people whose names fit the mention that ends a text, and where that mention begins.
 * @template {Pick<Author, 'shown' | 'user'>} T
 * @param {string} typed The text before the cursor.
 * @param {T[]} people
 */
export function completions(typed, people) {
  /** @param {string} text */
  const fold = (text) => text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase();
  const start = typed.lastIndexOf('@');
  const sought = fold(typed.slice(start + 1));
  const isMention = start >= 0 && !IN_WORD.test(typed.charAt(start - 1).toLowerCase());
  const found = isMention ? people.filter((person) => ` ${fold(handleOf(person))}`.includes(` ${sought}`)) : [];
  return { start, found: found.slice(0, COMPLETIONS_MAX) };
}

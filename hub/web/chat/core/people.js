// What people are called and look like, and when a text mentions them.

/**
 * @typedef {{ id?: number, name?: string, mark?: string, role?: string }} Author `MessageAuthor` of `forum.proto`.
 * @typedef {{ user: number, shown: string, isBot?: boolean }} Person `user` is 0 for robots, and in some imported messages.
 */

/** What hubs call those who give no name. Two of them may get the same number, so the page uses the user's id instead. */
const MADE_UP = /^Anon \d+(?: [➁-➈]| \(\))?$/;
/** Letters of scripts that separate words by spaces. Hubs have the same rule, in `mentions.rs`. */
export const IN_WORD = /[a-z0-9À-ӿ]/i;
const COMPLETIONS_MAX = 6;

/**
 * @param {Author} [author]
 * @returns {Person}
 */
export const personOf = ({ id = 0, name = '', mark, role } = {}) => ({ user: id, shown: mark ? `${name} ${mark}` : name, isBot: role === 'bot' });

/**
 * A name as hubs take it. AtomJump's pages insert names as HTML, so nothing in one may begin a tag.
 * @param {string} typed
 */
export const cleanName = (typed) => typed.replace(/\p{Cc}/gu, '').replace(/<(?=[a-z!?/])/gi, '＜').trim().replace(/^Your Name$/, '');

/**
 * Returns whether an account can have this e-mail address. Hubs decide that, in `email.rs`, so pages use this only to explain a refusal.
 * @param {string} typed
 */
export const isAddress = (typed) => /^[\w!#-'*+./=?^`{-~-]+@[\p{L}\p{M}\d-]+(?:\.[\p{L}\p{M}\d-]+)*$/u.test(typed.normalize('NFKC').trim());

/** @param {string} name */
export const isMadeUp = (name) => MADE_UP.test(name);

/**
 * What follows `@` to mention somebody: the same in every language.
 * @param {Person} author
 */
export const handleOf = ({ shown, user }) => (isMadeUp(shown) && user ? `Anon ${user}` : shown);

/**
 * @param {Person} author
 * @param {string} anonymous The page's word for somebody without a name.
 */
export function displayName(author, anonymous) {
  return isMadeUp(author.shown) ? handleOf(author).replace('Anon', () => anonymous) : author.shown;
}

/** @param {Person} author */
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
 * The mention with which a text goes on: of the longest handle that fits as a whole. Empty: there is none.
 * @param {string} before
 * @param {string} rest It begins with the at sign.
 * @param {string[]} handles
 */
export function mentionAt(before, rest, handles) {
  const fits = (/** @type {string} */ handle) => {
    const [typed, after] = [rest.slice(1, handle.length + 1), rest.slice(handle.length + 1)];
    return typed.toLowerCase() === handle.toLowerCase() && !IN_WORD.test(after.replace(/^-/, '').charAt(0)) && !/^ [➁-➈]/.test(after);
  };
  const length = IN_WORD.test(before.slice(-1)) ? 0 : Math.max(0, ...handles.filter(fits).map((handle) => handle.length));
  return length ? rest.slice(0, length + 1) : '';
}

/**
 * The people whose names fit the mention that ends a text, and where that mention begins.
 * @template {Person} T
 * @param {string} typed The text before the cursor.
 * @param {T[]} people
 */
export function completions(typed, people) {
  /** @param {string} text */
  const fold = (text) => text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase();
  const start = typed.lastIndexOf('@');
  const sought = fold(typed.slice(start + 1));
  const isMention = start >= 0 && !IN_WORD.test(typed.charAt(start - 1));
  const found = isMention ? people.filter((person) => ` ${fold(handleOf(person))}`.includes(` ${sought}`)) : [];
  return { start, found: found.slice(0, COMPLETIONS_MAX) };
}

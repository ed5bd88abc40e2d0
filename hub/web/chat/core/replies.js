// Which saved replies fit what is typed, and how they get the names of the customer and the writer.

import { format } from './format.js';
import { IN_WORD, isMadeUp } from './people.js';

/** @typedef {{ shortcut: string, text: string }} SavedReply */

const OFFERED_MAX = 6;
/** Within a text, fewer letters after a slash are more likely a unit, as in "9 EUR /h". */
const SURE_LETTERS = 3;
/** The groups are what separates it from the words before it, its name, the words for a missing name, and the punctuation after it. */
const PLACEHOLDER = /([ ,，、،]*)\{(customer|me)(?:\|([^{}]*))?\}([,，、،:!] *|)/gi;

/**
 * Returns the replies whose shortcut begins with these letters, and then those in which a word does.
 * `isMeant` says whether Enter should insert the first one. If not, Enter sends the text as it is.
 * @param {SavedReply[]} replies
 * @param {string} letters They follow the slash, and are in lower case.
 * @param {boolean} isAlone Nothing stands before the slash.
 */
export function repliesFor(replies, letters, isAlone) {
  const byShortcut = replies.filter(({ shortcut }) => shortcut.startsWith(letters));
  const byWord = replies.filter(({ text }) => text.toLowerCase().split(letters).slice(0, -1).some((before) => !IN_WORD.test(before.slice(-1))));
  const isMeant = isAlone || byShortcut.some(({ shortcut }) => shortcut === letters || letters.length >= SURE_LETTERS);
  return { fitting: [...new Set([...byShortcut, ...byWord])].slice(0, OFFERED_MAX), isMeant };
}

/**
 * Returns a name as it can stand in a message. It is empty if hubs have made the name up.
 * Anybody can type any name, so none may bring formatting, a link or a mention into the team's answer.
 * @param {string} shown It may end with the mark that tells namesakes apart.
 */
function plainName(shown) {
  const name = shown.replace(/ (?:[➁-➈]|\(\d*\))$/, '').replace(/[*_`\s]+/g, ' ').trim();
  const isPlain = !name.includes('@') && format(name).every(({ kind }) => kind === 'text');
  return isPlain && !isMadeUp(name) ? name : '';
}

/**
 * Replaces `{customer}` and `{me}`. Without a name, `{customer|there}` becomes "there", and `{customer}` goes with the comma that belongs to it.
 * @param {string} text
 * @param {Record<string, string>} names
 */
export function withNames(text, names) {
  return text.replace(PLACEHOLDER, (found, before, who, fallback, after, at) => {
    const name = plainName(names[who.toLowerCase()]) || fallback;
    if (name) {
      // The full stop of "Tea & Co." ends the sentence too.
      const endsSentence = !after && text[at + found.length] === '.';
      return before + (endsSentence ? name.replace(/\.$/, '') : name) + after;
    }
    const beginsSentence = /(?:^|[\n.!?。])$/.test(text.slice(0, at));
    return beginsSentence ? after && before : after;
  });
}

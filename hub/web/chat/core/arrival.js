// Finds out whether a post has arrived, when hubs would no longer recognise it by its number.

import { messageOf } from './timeline.js';

/**
 * @typedef {import('./retry.js').Pending} Pending
 * @typedef {import('./timeline.js').Message} Message
 * @typedef {{ messages?: import('./timeline.js').Sent[], older?: string, incomplete?: boolean }} MessagePage
 * @typedef {{ id: number, at_s: number, user_id: number, name: string, role: string, unavailable: boolean, text: string }} SiteMessage Of `sites.proto`.
 * @typedef {object} Search
 * @property {(before: string) => Promise<{ value: MessagePage | null, hubTime?: number }>} list It reads a page of the forum.
 * @property {(message: Message) => boolean} isOwn
 * @property {number} now
 */

/** The clocks of two hubs differ by less than this. */
const SLACK_MS = 60_000;
/** A hub tells its time in whole seconds, and its answer is a moment old. */
const ROUNDING_MS = 2000;

/** @param {string} words */
const normalised = (words) => words.replace(/\r\n?/g, '\n').trim();

/**
 * Returns the messages of an inbox's conversation in the form in which a forum lists them.
 * @param {SiteMessage[]} all
 */
export function asMessagePage(all) {
  const messages = all.filter((one) => !one.unavailable).map((one) => ({ ...one, at: one.at_s, author: { id: one.user_id, name: one.name, role: one.role } }));
  return { messages, incomplete: messages.length < all.length };
}

/**
 * Looks for a post among its author's messages since its first attempt.
 * @param {Pending} post
 * @param {Search} search
 * @returns {Promise<number | 'missing' | 'unclear' | 'unanswered'>} A number is the id under which it has arrived.
 */
export async function findArrival(post, { list, isOwn, now }) {
  let isUnclear = false;
  // Pages up to release 1.0.0 have stored no id, so only the time tells their posts from the messages just before.
  const slackMs = post.afterId === undefined ? ROUNDING_MS : SLACK_MS;
  for (let before = ''; ;) {
    const { value, hubTime = now } = await list(before);
    if (!value) {
      return 'unanswered';
    }
    // The browser's clock may be wrong, so it only measures how long ago that was.
    const since = (hubTime - (now - post.triedAt) - slackMs) / 1000;
    const messages = (value.messages ?? []).map(messageOf);
    const own = messages.filter((message) => isOwn(message) && message.id > (post.afterId ?? 0) && message.at >= since);
    const found = own.findLast((message) => message.id === Number(post.sid) || normalised(message.text) === normalised(post.words));
    if (found) {
      return found.id;
    }
    // The author may have edited it on another device, or its only copy may be damaged.
    isUnclear ||= Boolean(value.incomplete) || own.some((message) => message.isEdited);
    if (!value.older || messages.some((message) => message.at < since)) {
      return isUnclear ? 'unclear' : 'missing';
    }
    before = value.older;
  }
}

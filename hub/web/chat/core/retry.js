// What a waiting message sends, when it is sent again, and when that could make a second message.

import { cleanName } from './people.js';

/**
 * @typedef {object} Pending A message that no hub has confirmed. Earlier pages have stored these, so the fields keep their names.
 * @property {string} number By it hubs recognise the message.
 * @property {string} sid The id that it got while it was typed, if any.
 * @property {string} words
 * @property {boolean} isPrivate
 * @property {[string, string][]} fields AtomJump's form, which the page of an older hub can send too after a failover.
 * @property {number} writtenAt
 * @property {number} triedAt The first attempt that may have arrived; 0: none.
 * @property {number} heldFor Seconds until the rate limit lets it pass.
 * @property {string} refusal
 * @property {boolean} hasFailed
 * @property {boolean} isDone
 * @property {boolean} [isForApproval] A hub keeps it until a moderator decides.
 * @property {boolean} [hasLeft] It was taken along to another hub.
 * @property {Envelope} [envelope] An answer that was written in an inbox has one.
 */

/**
 * @typedef {object} Envelope With this, an inbox sends and lists an answer whose conversation is not open.
 * @property {string} site
 * @property {string} conversation
 * @property {string} forum
 * @property {string} name The visitor is called so.
 * @property {number} author Only this user's inbox sends the answer.
 */

const FIRST_PAUSE_MS = 1000;
const LONGEST_PAUSE_MS = 10_000;
/** For how long hubs surely recognise a message by its number. */
const KNOWN_MS = 600_000;

/** @param {number} status 0: no answer. */
export const isRetryable = (status) => status === 0 || status >= 500 || status === 408 || status === 429;

/**
 * Whether a hub has refused a message before anything was written.
 * @param {number} status
 */
export const isUnwritten = (status) => [403, 429, 503].includes(status);

/**
 * @param {number} lastMs
 * @param {number} waitSeconds What the hub has asked for.
 */
export const nextPause = (lastMs, waitSeconds) => Math.max(Math.min(2 * lastMs || FIRST_PAUSE_MS, LONGEST_PAUSE_MS), 1000 * waitSeconds);

/**
 * @param {Pending} message
 * @param {number} now
 */
export const mayDouble = (message, now) => message.triedAt > 0 && now - message.triedAt > KNOWN_MS;

/**
 * The user in one of AtomJump's addresses, such as `1.2.3.4:56`; 0: it names none.
 * @param {string} address
 */
export const userOf = (address) => Number(address.split(':')[1]) || 0;

/**
 * Hubs recognise a message by its session, number and text, so an attempt of an earlier page and this request are one.
 * @param {Pending} message
 * @returns The session, and the `SendMessageRequest`; `null` for a private message that names no user.
 */
export function requestOf({ number, sid, fields }) {
  const { ses, message, your_name: name = '', whisper_to: to = '', whisper_site: staff, reply_to: replyTo, clientremoteurl, general } = Object.fromEntries(fields);
  const audience = to && to === staff ? { to_staff: true } : { to: userOf(to) };
  const body = {
    text: message, name: cleanName(name.replaceAll('%2B', '+').replaceAll('%25', '%')), idempotency_key: number, ...audience,
    reply_to: Number(replyTo) || 0, typing_id: Number(sid) || 0, page_url: clientremoteurl, general,
  };
  return to && audience.to === 0 ? null : { session: ses, body };
}

/**
 * What went to another hub long ago has been sent from there.
 * @param {Pending} message
 * @param {number} now
 */
export const isSentElsewhere = (message, now) => Boolean(message.hasLeft) && mayDouble(message, now);

/**
 * The outbox of a new page, in order.
 * @param {Pending[]} stored
 * @param {Pending[]} brought From the page of another hub.
 * @param {number} now
 * @returns {Pending[]}
 */
export function restore(stored, brought, now) {
  const here = stored.filter((message) => !isSentElsewhere(message, now));
  const byNumber = new Map([...here, ...brought].map((message) => [message.number, { ...message, hasFailed: true, heldFor: 0, hasLeft: false }]));
  return [...byNumber.values()].sort((one, other) => one.writtenAt - other.writtenAt);
}

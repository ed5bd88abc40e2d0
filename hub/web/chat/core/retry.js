// When a request is sent again, and when that could make a second message.

/**
 * @typedef {object} Pending A message that no hub has confirmed. Earlier pages have stored these, so the fields keep their names.
 * @property {string} number By it hubs recognise the message.
 * @property {string} sid The id that it got while it was typed, if any.
 * @property {string} words
 * @property {boolean} isPrivate
 * @property {[string, string][]} fields
 * @property {number} writtenAt
 * @property {number} triedAt The first attempt that may have arrived; 0: none.
 * @property {number} heldFor Seconds until the rate limit lets it pass.
 * @property {string} refusal
 * @property {boolean} hasFailed
 * @property {boolean} isDone
 * @property {boolean} [isForApproval] A hub keeps it until a moderator decides.
 * @property {boolean} [hasLeft] It was taken along to another hub.
 */

const FIRST_PAUSE_MS = 1000;
const LONGEST_PAUSE_MS = 10_000;
// For how long hubs surely recognise a message: by its number, and by the id that it had while it was typed.
const KNOWN_BY_NUMBER_MS = 600_000;
const KNOWN_BY_ID_MS = 72_000_000;

/** @param {number} status 0: no answer. */
export const isRetryable = (status) => status === 0 || status >= 500 || status === 408 || status === 429;

/**
 * @param {number} lastMs
 * @param {number} waitSeconds What the hub has asked for.
 */
export const nextPause = (lastMs, waitSeconds) => Math.max(Math.min(2 * lastMs || FIRST_PAUSE_MS, LONGEST_PAUSE_MS), 1000 * waitSeconds);

/**
 * @param {Pending} message
 * @param {number} now
 */
export const mayDouble = (message, now) => message.triedAt > 0 && now - message.triedAt > (message.sid ? KNOWN_BY_ID_MS : KNOWN_BY_NUMBER_MS);

/**
 * The outbox of a new page, in order. What went to another hub long ago has been sent from there.
 * @param {Pending[]} stored
 * @param {Pending[]} brought From the page of another hub.
 * @param {number} now
 * @returns {Pending[]}
 */
export function restore(stored, brought, now) {
  const here = stored.filter((message) => !(message.hasLeft && mayDouble(message, now)));
  const byNumber = new Map([...here, ...brought].map((message) => [message.number, { ...message, hasFailed: true, heldFor: 0, hasLeft: false }]));
  return [...byNumber.values()].sort((one, other) => one.writtenAt - other.writtenAt);
}

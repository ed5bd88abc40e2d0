// Says what an action of the outbox sends, when it is sent again, and when that could make a second message.

import { cleanName } from './people.js';

/**
 * @typedef {object} Pending This is a post or a change that no hub has confirmed. Browsers store it, so the fields keep their names.
 * @property {string} number By it hubs recognise the message.
 * @property {string} sid The id that it got while it was typed, if any.
 * @property {string} words
 * @property {boolean} isPrivate
 * @property {string} [recipient] A private post goes to somebody of this name.
 * @property {Change} [change] A post has none.
 * @property {number} [user] This user has written it. It is 0 if the visitor was no user yet.
 * @property {[string, string][]} fields AtomJump's form, which the page of an older hub can send too after a failover.
 * @property {number} writtenAt
 * @property {number} triedAt The first attempt that may have arrived; 0: none.
 * @property {number} [afterId] This was the id of the author's newest message at that attempt.
 * @property {number} [heldBefore] So many of their messages waited for a moderator then.
 * @property {number} heldFor Seconds until the rate limit lets it pass.
 * @property {string} refusal
 * @property {boolean} hasFailed
 * @property {boolean} isDone
 * @property {boolean} [isForApproval] A hub keeps it until a moderator decides.
 * @property {boolean} [hasLeft] It was taken along to another hub.
 * @property {Envelope} [envelope] An answer that was written in an inbox has one.
 */

/**
 * @typedef {object} Change With a text it is an edit, with an emoji a reaction, and otherwise a deletion. It can be repeated without harm.
 * @property {number} id This is the id of its message.
 * @property {string} [text]
 * @property {string} [emoji]
 * @property {boolean} [isOn] The reaction is added, and not removed.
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
export const isUnwritten = (status) => [401, 403, 429, 503].includes(status);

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
 * Returns the session of an action's first attempt. Hubs recognise a post by its session, number and text.
 * @param {Pending} action
 */
const sessionOf = (action) => new Map(action.fields).get('ses');

/**
 * Returns whether hubs would not recognise a post's earlier attempt, so that a page has to look for it before it tries again.
 * @param {Pending} action
 * @param {string} session The page has this session now.
 * @param {number} now
 */
export const isDoubtful = (action, session, now) => !action.change && (mayDouble(action, now) || (action.triedAt > 0 && sessionOf(action) !== session));

/**
 * Returns the words that stand before the text which a change concerns.
 * @param {Change} change
 * @param {(name: string, value?: string) => string} text It returns one of the page's texts.
 */
export function titleOf({ text: words, emoji, isOn }, text) {
  if (emoji) {
    return text(isOn ? 'adding-reaction' : 'removing-reaction', emoji);
  }
  return text(words === undefined ? 'delete-one' : 'editing-message');
}

/**
 * @param {Pending} action
 * @param {string} name
 * @param {string} value
 */
export function setField(action, name, value) {
  action.fields = [...new Map(action.fields).set(name, value)];
}

/**
 * Returns what an action has to note at the first attempt that may arrive.
 * @param {Pending} action
 * @param {number} afterId This is the id of the author's newest message.
 * @param {string} session
 * @param {number} now
 * @returns {Partial<Pending>}
 */
export const firstAttempt = ({ sid, fields }, afterId, session, now) => ({
  triedAt: now,
  afterId,
  // With the id of a typing notice that is older than the previous post, this post would stand before it.
  sid: Number(sid) < afterId ? '' : sid,
  fields: [...new Map(fields).set('ses', session)],
});

/**
 * Returns the API's request for an action, or `null` for a private post that names no user.
 * @param {Pending} action
 * @returns {{ method: string, route: string, body?: Record<string, unknown> } | null}
 */
export function requestOf({ number, sid, fields, change }) {
  if (change?.emoji) {
    return { method: change.isOn ? 'PUT' : 'DELETE', route: `messages/${change.id}/reactions/${encodeURIComponent(change.emoji)}` };
  }
  if (change) {
    const route = `messages/${change.id}`;
    return change.text === undefined ? { method: 'DELETE', route } : { method: 'PATCH', route, body: { text: change.text } };
  }
  const { message, your_name: name = '', whisper_to: to = '', whisper_site: staff, reply_to: replyTo, clientremoteurl, general } = Object.fromEntries(fields);
  const audience = to && to === staff ? { to_staff: true } : { to: userOf(to) };
  const body = {
    text: message, name: cleanName(name.replaceAll('%2B', '+').replaceAll('%25', '%')), idempotency_key: number, ...audience,
    reply_to: Number(replyTo) || 0, typing_id: Number(sid) || 0, page_url: clientremoteurl, general,
  };
  return to && audience.to === 0 ? null : { method: 'POST', route: 'messages', body };
}

/**
 * Returns whether a change is done. An earlier attempt, or somebody else, may have removed what it removes.
 * @param {Pending} action
 * @param {number} status
 */
export const isSettled = (action, status) => status === 200 || (status === 404 && requestOf(action)?.method === 'DELETE');

/**
 * A post that went to another hub long ago has been sent from there. A change is not repeated, because it could undo a later one.
 * @param {Pending} message
 * @param {number} now
 */
export const isSentElsewhere = (message, now) => Boolean(message.hasLeft && (message.change || mayDouble(message, now)));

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

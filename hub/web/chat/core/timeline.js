// The messages that a page knows, oldest first.
//
// Hubs send pages of messages, and events about single ones. A message that is unchanged stays the same object, so views can skip it.

import { personOf } from './people.js';

/**
 * @typedef {{ at: number, id: number }} Place Hubs sort by second, then by id.
 * @typedef {object} Sent `ChatMessage` of `forum.proto`.
 * @property {number} id
 * @property {number} at
 * @property {import('./people.js').Author} author
 * @property {string} text
 * @property {boolean} [private]
 * @property {import('./people.js').Author} [recipient]
 * @property {boolean} [to_staff]
 * @property {boolean} [note]
 * @property {number} [reply_to]
 * @property {boolean} [edited]
 * @property {{ emoji: string, user_ids: number[] }[]} [reactions]
 * @property {import('./people.js').Author[]} [mentions]
 * @property {{ path: string, sha256: string, size: number, restricted?: boolean }[]} [images]
 * @typedef {ReturnType<typeof messageOf>} Message
 * @typedef {Map<number, Message | null>} Changes By id; `null`: it was deleted.
 */

/** @type {Place} */
export const START = { at: 0, id: 0 };
/** @type {Place} */
export const END = { at: Number.MAX_SAFE_INTEGER, id: 0 };
/** The longest pause within a group of messages. */
const GROUP_SECONDS = 300;

/**
 * @param {Place} one
 * @param {Place} other
 */
export const compare = (one, other) => one.at - other.at || one.id - other.id;

/** @param {Sent} sent */
export function messageOf(sent) {
  return {
    id: sent.id,
    at: sent.at ?? 0,
    version: JSON.stringify(sent),
    author: personOf(sent.author),
    // Forms send line breaks as CRLF.
    text: (sent.text ?? '').replace(/\r\n?/g, '\n'),
    isPrivate: sent.private === true,
    recipient: sent.recipient && personOf(sent.recipient),
    isToStaff: sent.to_staff === true,
    isNote: sent.note === true,
    isEdited: sent.edited === true,
    replyTo: sent.reply_to ?? 0,
    reactions: (sent.reactions ?? []).map(({ emoji, user_ids: users }) => ({ emoji, users })),
    mentions: (sent.mentions ?? []).map(personOf),
  };
}

/**
 * Whether a message is shown under the name of the one before it.
 * @param {Message} message
 * @param {Message | undefined} before
 */
export function continues(message, before) {
  return before?.author.user === message.author.user && before.author.shown === message.author.shown
    && before.isPrivate === message.isPrivate && before.recipient?.user === message.recipient?.user
    && message.at - before.at < GROUP_SECONDS && !message.replyTo && !message.isNote;
}

export class Timeline {
  /** @type {Message[]} */
  messages = [];
  /** @type {Map<number, Message>} */
  byId = new Map();

  /**
   * Takes all messages from `from` until before `to`. Known ones in that range that are not among them were deleted.
   * @param {Message[]} given
   * @param {Place} from
   * @param {Place} to
   */
  merge(given, from, to) {
    /** @type {Changes} */
    const changes = new Map(this.messages.filter((one) => compare(one, from) >= 0 && compare(one, to) < 0).map(({ id }) => [id, null]));
    given.forEach((message) => changes.set(message.id, message));
    return this.apply(changes, START);
  }

  /**
   * @param {Changes} changes
   * @param {Place} floor An unknown message before it is left out, because its neighbours are not loaded.
   * @returns {Message[]} The messages that were not known, oldest first.
   */
  apply(changes, floor) {
    const given = [...changes.values()].flatMap((message) => {
      const known = message && this.byId.get(message.id);
      return message && (known || compare(message, floor) >= 0) ? [known?.version === message.version ? known : message] : [];
    }).sort(compare);
    const arrived = given.filter(({ id }) => !this.byId.has(id));
    this.replace([...this.messages.filter(({ id }) => !changes.has(id)), ...given].sort(compare));
    return arrived;
  }

  /** @param {Message[]} messages */
  replace(messages) {
    this.messages = messages;
    this.byId = new Map(messages.map((message) => [message.id, message]));
  }

  /**
   * The index of the first message behind a place.
   * @param {Place} place
   */
  indexAfter(place) {
    return this.messages.findLastIndex((message) => compare(message, place) <= 0) + 1;
  }
}

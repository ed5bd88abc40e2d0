// The messages that a page knows, oldest first.
//
// Hubs send ranges: the newest messages, or those before one. A message that is unchanged stays the same object, so views can skip it.

import { parseMarkup, sourceOf } from './markup.js';

/**
 * @typedef {{ at: number, id: number }} Place Hubs sort by second, then by id.
 * @typedef {{ emoji: string, users: number[] }} Reaction
 * @typedef {{ id: string, text: string, at: number, whisper?: boolean, reply_to?: string, edited?: boolean, reactions?: Reaction[] }} Sent
 * @typedef {ReturnType<typeof messageOf>} Message
 */

/** @type {Place} */
export const START = { at: 0, id: 0 };
/** @type {Place} */
export const END = { at: Number.MAX_SAFE_INTEGER, id: 0 };
/** A message with only this text in italics is being typed. What people type is never in italics. */
const TYPING = 'Typing...';
/** The longest pause within a group of messages. */
const GROUP_SECONDS = 300;

/**
 * @param {Place} one
 * @param {Place} other
 */
export const compare = (one, other) => one.at - other.at || one.id - other.id;

/** @param {Sent} sent */
const versionOf = (sent) => JSON.stringify([sent.at, sent.whisper, sent.edited, sent.reactions, sent.text]);

/**
 * @param {Sent} sent
 * @param {(text: string) => string} decode
 */
export function messageOf(sent, decode) {
  const { author, tokens } = parseMarkup(String(sent.text), decode);
  const source = tokens.map(sourceOf).join('');
  return {
    id: Number(sent.id),
    at: Number(sent.at) || 0,
    version: versionOf(sent),
    author,
    tokens,
    source,
    isTyping: source === TYPING && 'style' in tokens[0],
    isPrivate: sent.whisper === true,
    isEdited: sent.edited === true,
    replyTo: Number(sent.reply_to) || 0,
    reactions: sent.reactions ?? [],
  };
}

/**
 * Whether a message is shown under the name of the one before it.
 * @param {Message} message
 * @param {Message | undefined} before
 */
export function continues(message, before) {
  return Boolean(before?.author) && before?.author?.address === message.author?.address && before?.author?.shown === message.author?.shown
    && before?.isPrivate === message.isPrivate && message.at - before.at < GROUP_SECONDS && !message.replyTo;
}

export class Timeline {
  /** @type {Message[]} */
  messages = [];
  /** @type {Map<number, Message>} */
  byId = new Map();

  /** @param {(text: string) => string} decode */
  constructor(decode) {
    this.decode = decode;
  }

  /**
   * Takes all messages from `from` until before `to`. Known ones in that range that are not among them were deleted.
   * @param {Sent[]} sent
   * @param {Place} from
   * @param {Place} to
   * @returns {Message[]} The finished messages that were not known as such, oldest first.
   */
  merge(sent, from, to) {
    const given = sent.map((one) => {
      const known = this.byId.get(Number(one.id));
      return known?.version === versionOf(one) ? known : messageOf(one, this.decode);
    }).sort(compare);
    const arrived = given.filter(({ id, isTyping }) => !isTyping && this.byId.get(id)?.isTyping !== false);
    const ids = new Set(given.map(({ id }) => id));
    const outside = this.messages.filter((one) => !ids.has(one.id) && (compare(one, from) < 0 || compare(one, to) >= 0));
    this.replace([...outside, ...given].sort(compare));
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

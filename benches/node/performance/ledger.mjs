// Makes the posts of a benchmark, and checks afterwards that the server has each of them exactly once.
import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';

import { call, request, sendAll, sessionOf } from './client.mjs';
import { textOf } from './messages.mjs';

/** @import { Expectations } from './client.mjs' */

/** This session reads all forums, and is the recipient of private messages. */
export const READER = sessionOf(1e9);

export class Ledger {
  /** @type {Map<string, { count: number, checksum: number }>} */
  forums = new Map();
  count = 0;

  /**
   * @param {(number: number) => { forum: string, visitor: number }} placeOf Says who writes a message, and where.
   * @param {number} [recipient] The user id of `READER`, if the messages are private.
   */
  constructor(placeOf, recipient) {
    this.placeOf = placeOf;
    this.recipient = recipient;
  }

  /** Notes one more post. The caller must get it acknowledged, or fail. */
  nextPost() {
    const { forum, visitor } = this.placeOf(this.count);
    const text = textOf(this.count);
    this.count += 1;

    const expected = this.forums.get(forum) ?? { count: 0, checksum: 0 };
    expected.count += 1;
    expected.checksum += crc32(text);
    this.forums.set(forum, expected);
    return { session: sessionOf(visitor), body: { forum, name: `Visitor${visitor}`, text, to: this.recipient } };
  }

  nextRequest() {
    const { session, body } = this.nextPost();
    return request(session, 'messages', body);
  }

  /**
   * Posts until there are so many messages.
   * @param {number[]} ports
   * @param {number} count
   * @param {Expectations} [expectations]
   */
  fill(ports, count, expectations) {
    return sendAll(ports, () => (this.count < count ? this.nextRequest() : undefined), expectations);
  }

  /**
   * Reads every message back.
   * @param {number} port
   */
  async verify(port) {
    // Two readers share the iterator, so that the hub works while this process parses.
    const forums = this.forums.entries();
    const read = async () => {
      for (const [forum, expected] of forums) {
        const found = await this.#readForum(port, forum);
        assert.equal(found.count, expected.count, `${forum} has ${found.count} messages, but ${expected.count} were acknowledged`);
        assert.equal(found.checksum, expected.checksum, `${forum} has other texts than were acknowledged`);
      }
    };
    await Promise.all([read(), read()]);
  }

  /**
   * @param {number} port
   * @param {string} forum
   */
  async #readForum(port, forum) {
    const found = { count: 0, checksum: 0 };
    let before = '';
    do {
      const page = await call(port, READER, `messages?forum=${forum}&limit=500${before}`);
      for (const message of page.messages) {
        assert.equal(message.private, Boolean(this.recipient), `${forum} has a message of the wrong visibility`);
        found.count += 1;
        found.checksum += crc32(message.text);
      }
      before = page.older ? `&before=${page.older}` : '';
    } while (before);
    return found;
  }
}

// Makes the requests for one action of the inbox's outbox.

import { asMessagePage, findArrival } from '../chat/core/arrival.js';
import { isSettled, requestOf, setField } from '../chat/core/retry.js';
import { ask, call, hubTime, isRefusal, PAGE } from './api.js';

/** @typedef {import('./outbox.js').Action} Action */

/**
 * Resolves with the id of a new answer, or with 0 after a change. It rejects if the action is not done.
 * @param {Action} action It must have a request.
 * @returns {Promise<number>}
 */
export async function deliver(action) {
  const { method, route, body } = /** @type {NonNullable<ReturnType<typeof requestOf>>} */ (requestOf(action));
  try {
    const { id } = await call(method, `${route}?${new URLSearchParams({ forum: action.envelope.forum })}`, body);
    return action.change ? 0 : id ?? 0;
  } catch (error) {
    if (isRefusal(error) && isSettled(action, error.status)) {
      return 0;
    }
    if (isRefusal(error) && error.status === 404 && body?.reply_to) {
      // The original was deleted meanwhile.
      setField(action, 'reply_to', '');
      return deliver(action);
    }
    throw error;
  }
}

/**
 * Reads a page of a conversation. Its forum would not do, because it may have the same answer to another visitor.
 * @param {Action['envelope']} envelope
 * @param {number} offset
 */
async function listConversation({ site, conversation }, offset) {
  try {
    /** @type {{ messages: import('../chat/core/arrival.js').SiteMessage[], more: boolean }} */
    const reply = await ask(site, { show_conversation: { id: conversation, offset } });
    const older = reply.more ? String(offset + PAGE) : '';
    return { value: { ...asMessagePage(reply.messages), older }, hubTime: hubTime() };
  } catch (error) {
    return { value: isRefusal(error) ? { incomplete: true } : null };
  }
}

/**
 * Asks the hub whether an answer has arrived.
 * @param {Action} answer
 */
export const lookUp = (answer) => findArrival(answer, {
  list: (offset) => listConversation(answer.envelope, Number(offset)),
  isOwn: (message) => message.author.user === answer.envelope.author,
  now: Date.now(),
});

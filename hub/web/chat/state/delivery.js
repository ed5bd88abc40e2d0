// Makes the requests for one action of the outbox.

import { findArrival } from '../core/arrival.js';
import { canSolve, solve } from '../core/proof.js';
import { isRetryable, isSettled, requestOf, setField } from '../core/retry.js';
import { account } from './account.js';
import { read, refusalOf, write } from './api.js';
import { inbox, listConversation, ownFrame } from './inbox.js';
import { text } from './page.js';
import { site } from './site.js';

/**
 * @typedef {import('../core/retry.js').Pending} Pending
 * @typedef {import('./api.js').Answer} Answer
 */

/**
 * Makes one request.
 * @param {Pending} action
 * @param {string} [proof]
 * @param {string} [forum] It replaces the page's forum.
 * @returns {Promise<Answer>}
 */
export async function attempt(action, proof = '', forum = undefined) {
  const request = requestOf(action);
  return request ? write(request.method, request.route, request.body, { 'loop-proof': proof }, forum)
    : { status: 400, value: null, sentence: text('no-recipient'), waitSeconds: 0 };
}

/**
 * A site that is being flooded asks new visitors for a proof of work. Without one, it keeps their messages for approval.
 * @param {Pending} post
 * @param {string} [forum] It replaces the page's forum.
 * @returns {Promise<Answer>}
 */
async function postWithProof(post, forum) {
  const first = await attempt(post, canSolve() ? 'ask' : '', forum);
  if (first.status === 404 && requestOf(post)?.body?.reply_to) {
    // The original was deleted meanwhile.
    setField(post, 'reply_to', '');
    return postWithProof(post, forum);
  }
  if (first.reason === 'NOT_OF_TEAM' && !forum && !ownFrame && site.status.site) {
    // A link has led to another visitor's conversation, in whose place the page shows this visitor's own.
    return postWithProof(post, `${site.status.site}/chat`);
  }
  const second = first.challenge ? await attempt(post, await solve(first.challenge), forum) : first;
  // The device was too slow for the challenge.
  return second.challenge ? attempt(post, '', forum) : second;
}

/**
 * Resolves with the hub's answer, which has a value if the action is done.
 * @param {Pending} action
 */
export async function deliver(action) {
  if (!action.change) {
    return postWithProof(action);
  }
  const answer = await attempt(action);
  return isSettled(action, answer.status) ? { ...answer, value: {} } : answer;
}

/**
 * Returns the sentence that says why an action was refused.
 * @param {Pending} action
 * @param {Answer} answer
 */
export function explain(action, answer) {
  if (action.isPrivate && ['NO_VISITOR', 'NOT_FOUND'].includes(answer.reason ?? '')) {
    return text('no-recipient');
  }
  if (action.change && answer.status === 404) {
    return text('quote-missing');
  }
  return answer.reason === 'NO_VISITOR' ? text('desk-staff') : refusalOf(answer);
}

/**
 * Asks the hub whether a post has arrived. The id 0 means that it waits for a moderator.
 * @param {Pending} post
 * @returns {ReturnType<typeof findArrival>}
 */
export async function lookUp(post) {
  // The post may have made the visitor a user.
  if (!await account.identify() || !await site.refresh()) {
    return 'unanswered';
  }
  const list = async (/** @type {string} */ before) => {
    // The forum of a private conversation may have the same answer to another visitor.
    const answer = await (inbox.isPrivate ? listConversation() : read('messages', { ...(before && { before }), limit: 100 }));
    return answer.value || isRetryable(answer.status) || answer.status === 401 ? answer : { value: { incomplete: true } };
  };
  const arrival = await findArrival(post, { list, isOwn: account.wrote, now: Date.now() });
  if (arrival !== 'missing' || site.status.held <= (post.heldBefore ?? 0)) {
    return arrival;
  }
  return post.heldBefore === undefined ? 'unclear' : 0;
}

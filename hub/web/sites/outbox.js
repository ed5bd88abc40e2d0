// Sends the waiting answers of all conversations.
//
// The outbox is the browser's storage, where the chat keeps each answer until a hub confirms it. The open conversation sends its own, and
// this page sends all others. Another tab may send the same answer: hubs recognise it by its number.

import { isSentElsewhere, isUnwritten, mayDouble, nextPause, requestOf, sessionOf } from '../chat/core/retry.js';
import { Signal } from '../chat/core/signal.js';
import { call, currentSession, isRefusal, RequestError } from './api.js';
import { fetchProfile } from './profile.js';
import { store, stored, storedEntries } from './storage.js';
import { text } from './texts.js';

/** @typedef {import('../chat/core/retry.js').Pending & { envelope: import('../chat/core/retry.js').Envelope }} Answer */

const WAITING = /^loop-chat\/.*\/waiting\/\d+$/;
/** An answer is usually confirmed within this time, and until then nothing marks it. */
const USUAL_MS = 1000;

let isSending = false;
let pauseMs = 0;
let timer = 0;

/** @returns {[string, Answer][]} These are the keys and answers of whoever is logged in, the oldest first. */
function entries() {
  const own = storedEntries(WAITING).filter(([, answer]) => answer?.envelope?.author === outbox.author);
  const here = own.filter(([, answer]) => !isSentElsewhere(answer, Date.now()));
  return here.sort(([, one], [, other]) => one.writtenAt - other.writtenAt);
}

/**
 * @param {string} forum
 * @param {{ reply_to: number }} body
 * @returns {Promise<unknown>}
 */
async function post(forum, body) {
  try {
    return await call('POST', 'messages', { forum, ...body });
  } catch (error) {
    if (isRefusal(error) && error.status === 404 && body.reply_to) {
      // The original was deleted meanwhile.
      return post(forum, { ...body, reply_to: 0 });
    }
    throw error;
  }
}

/**
 * Resolves with whether the conversation's next answer may go.
 * @param {string} key
 * @param {Answer} answer
 */
async function send(key, answer) {
  const update = (/** @type {Partial<Answer>} */ changes) => stored(key) && store(key, { ...stored(key), ...changes });
  const request = requestOf(answer);
  // Hubs recognise an answer only for a while, and only in the session of its first attempt.
  if (!request || mayDouble(answer, Date.now()) || (answer.triedAt && sessionOf(answer) !== currentSession())) {
    update({ refusal: text(request ? 'perhaps-sent' : 'no-recipient') });
    return true;
  }

  // The session may have ended while the answer waited, and then a hub would take it for a new guest's.
  const profile = await fetchProfile().catch(() => null);
  if (profile?.user !== answer.envelope.author || !stored(key)) {
    return false;
  }

  const fields = Object.entries({ ...Object.fromEntries(answer.fields), ses: currentSession() });
  update({ fields, triedAt: answer.triedAt || Date.now() });
  try {
    await post(answer.envelope.forum, request.body);
    store(key, null);
    return true;
  } catch (error) {
    if (error instanceof RequestError) {
      pauseMs = Math.max(pauseMs, 1000 * error.waitSeconds);
      if (isUnwritten(error.status) && !stored(key)?.hasLeft) {
        update({ triedAt: answer.triedAt });
      }
    }
    if (isRefusal(error)) {
      update({ refusal: error.message });
    }
    return isRefusal(error);
  }
}

async function flush() {
  outbox.changed.emit();
  if (isSending) {
    return;
  }
  isSending = true;
  storedEntries(WAITING).filter(([, answer]) => answer && isSentElsewhere(answer, Date.now())).forEach(([key]) => store(key, null));
  pauseMs = nextPause(pauseMs, 0);
  // A conversation whose peers are away must not hold up the others.
  const heldUp = new Set();
  for (const [key, { envelope: { conversation, author } }] of entries()) {
    // The answer may have been sent or deleted while those before it were on their way.
    const answer = author === outbox.author && stored(key);
    const isDue = answer && !answer.refusal && !heldUp.has(conversation);
    if (isDue && (outbox.isOpen(conversation) || !await send(key, answer))) {
      heldUp.add(conversation);
    }
  }
  isSending = false;

  outbox.changed.emit();
  if (entries().some(([, answer]) => !answer.refusal)) {
    flushIn(pauseMs);
  }
}

/** @param {number} ms */
function flushIn(ms) {
  clearTimeout(timer);
  timer = window.setTimeout(flush, ms);
}

export const outbox = {
  changed: new Signal(),
  /** This user is logged in. It is 0 if nobody is. */
  author: 0,
  /** @type {(conversation: string) => boolean} Whether a conversation's chat runs in this page. */
  isOpen: () => false,

  isEmpty: () => entries().length === 0,

  /** Lists the answers that are refused, or take longer than usual. */
  overdue: () => entries().map(([, answer]) => answer).filter((answer) => answer.refusal || Math.abs(Date.now() - answer.writtenAt) >= USUAL_MS),

  /** Tries soon, because there is a new answer, a conversation was closed, or the connection is back. */
  wake() {
    pauseMs = 0;
    outbox.changed.emit();
    flushIn(USUAL_MS);
  },

  discardRefused() {
    entries().filter(([, { refusal, envelope }]) => refusal && !outbox.isOpen(envelope.conversation)).forEach(([key]) => store(key, null));
    outbox.changed.emit();
  },

  /** The answers go to another hub. What stays here is sent again only if it is surely recognised. */
  noteLeft() {
    entries().forEach(([key, answer]) => store(key, { ...answer, triedAt: answer.triedAt || Date.now(), hasLeft: true }));
    outbox.author = 0;
  },
};

// The conversation's frame, or another tab, has changed the outbox.
window.addEventListener('storage', ({ key, oldValue }) => {
  if (WAITING.test(key ?? '')) {
    outbox.changed.emit();
    if (oldValue === null) {
      outbox.wake();
    }
  }
});
window.addEventListener('online', outbox.wake);

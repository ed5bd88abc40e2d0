// Sends the waiting answers, edits, deletions and reactions of all conversations, each conversation's in order.
//
// The outbox is the browser's storage, where the chat keeps each of these *actions* until a hub confirms it. The open conversation sends its
// own, and this page sends all others. Another tab may send the same action: hubs recognise an answer by its number.

import { firstAttempt, isDoubtful, isSentElsewhere, isUnwritten, nextPause, requestOf, titleOf } from '../chat/core/retry.js';
import { Signal } from '../chat/core/signal.js';
import { shortened } from '../chat/core/text.js';
import { later, listen } from '../chat/state/lifetime.js';
import { store } from '../chat/state/store.js';
import { inTurn } from '../chat/state/turns.js';
import { isolated } from '../chat/view/dom.js';
import { currentSession, isRefusal, RequestError } from './api.js';
import { deliver, lookUp } from './delivery.js';
import { person } from './person.js';
import { text } from './texts.js';

/** @typedef {import('../chat/core/retry.js').Pending & { envelope: import('../chat/core/retry.js').Envelope }} Action */

const WAITING = /\/waiting\/\d+$/;
/** An action is usually confirmed within this time, and until then nothing marks it. */
const USUAL_MS = 1000;
const EXCERPT_MAX = 40;

let isSending = false;
/** The page is on its way to another hub. */
let hasLeft = false;
let pauseMs = 0;
let timer = 0;

/** @returns {[string, Action][]} These are the names and actions of whoever is logged in, the oldest first. */
function entries() {
  const all = store.names(WAITING).map((name) => /** @type {[string, Action]} */ ([name, store.get(name)]));
  const own = all.filter(([, action]) => action?.envelope?.author === person.user && !isSentElsewhere(action, Date.now()));
  return own.sort(([, one], [, other]) => one.writtenAt - other.writtenAt);
}

/**
 * Returns the name under which the id of the newest confirmed answer is stored, in the conversation of an action.
 * @param {string} name
 */
export const sentNameOf = (name) => name.replace(WAITING, '/sent');

/** @param {string} name */
const lastSentId = (name) => Number(store.get(sentNameOf(name)));

/**
 * Changes an action. One that another page has sent or discarded is not stored again.
 * @param {string} name
 * @param {Partial<Action>} changes
 */
const update = (name, changes) => store.get(name) && store.set(name, { ...store.get(name), ...changes });

/**
 * @param {string} name
 * @param {number} id This is an answer's new id.
 */
function confirm(name, id) {
  if (id > lastSentId(name)) {
    store.set(sentNameOf(name), id);
  }
  store.set(name, null);
}

/**
 * Stores that an action may arrive from now on, and what a later search for it needs.
 * @param {string} name
 * @param {Action} action
 */
function noteAttempt(name, action) {
  if (!action.triedAt) {
    update(name, Object.assign(action, firstAttempt(action, lastSentId(name), currentSession(), Date.now())));
  }
}

/**
 * Resolves with whether the conversation's next action may go.
 * @param {string} name
 * @param {Action} action
 */
async function send(name, action) {
  const { triedAt } = action;
  noteAttempt(name, action);
  try {
    confirm(name, await deliver(action));
    return true;
  } catch (error) {
    if (error instanceof RequestError) {
      pauseMs = Math.max(pauseMs, 1000 * error.waitSeconds);
      if (isUnwritten(error.status) && !store.get(name)?.hasLeft) {
        update(name, { triedAt });
      }
    }
    if (isRefusal(error)) {
      update(name, { refusal: action.change && error.status === 404 ? text('quote-missing') : error.message });
    }
    return isRefusal(error);
  }
}

/**
 * Settles an answer whose earlier attempt the hubs would not recognise. Resolves with whether the conversation's next action may go.
 * @param {string} name
 * @param {Action} answer
 */
async function resolveDoubt(name, answer) {
  const arrival = await lookUp(answer);
  // Another page may have settled the doubt meanwhile.
  if (arrival === 'unanswered' || store.get(name)?.triedAt !== answer.triedAt) {
    return false;
  }
  if (arrival === 'missing') {
    update(name, { triedAt: 0, sid: '' });
    return advance(name);
  }
  if (arrival === 'unclear') {
    update(name, { refusal: text('perhaps-sent') });
  } else {
    confirm(name, arrival);
  }
  return true;
}

/**
 * Brings a conversation's oldest open action to its end, if it can. Resolves with whether the next one may go.
 * @param {string} name
 * @returns {Promise<boolean>}
 */
async function advance(name) {
  // The session may have ended while the action waited, and then an older hub would take it for a new guest's.
  const profile = await person.check();
  /** @type {Action | null} */
  const action = store.get(name);
  if (!action || action.refusal) {
    return true;
  }
  if (!profile || hasLeft || outbox.isOpen(action.envelope.conversation)) {
    return false;
  }
  if (!requestOf(action)) {
    update(name, { refusal: text('no-recipient') });
    return true;
  }
  return isDoubtful(action, currentSession(), Date.now()) ? resolveDoubt(name, action) : send(name, action);
}

async function flush() {
  outbox.changed.emit();
  if (isSending || hasLeft) {
    return;
  }
  isSending = true;
  store.names(WAITING).filter((name) => isSentElsewhere(store.get(name) ?? {}, Date.now())).forEach((name) => store.set(name, null));
  pauseMs = nextPause(pauseMs, 0);
  // A conversation whose peers are away must not hold up the others.
  const heldUp = new Set();
  for (const [name, action] of entries()) {
    const { conversation } = action.envelope;
    const isDue = !action.refusal && !heldUp.has(conversation);
    if (isDue && (outbox.isOpen(conversation) || !await inTurn(action, () => advance(name)))) {
      heldUp.add(conversation);
    }
  }
  isSending = false;

  outbox.changed.emit();
  if (entries().some(([, action]) => !action.refusal)) {
    flushIn(pauseMs);
  }
}

/** @param {number} ms */
function flushIn(ms) {
  clearTimeout(timer);
  timer = later(flush, ms);
}

/**
 * Says what an action does.
 * @param {Action} action
 */
export function describe({ change, words }) {
  const quoted = `“${isolated(shortened(words, EXCERPT_MAX))}”`;
  return change ? `${titleOf(change, text)} ${quoted}` : quoted;
}

export const outbox = {
  changed: new Signal(),
  /** @type {(conversation: string) => boolean} Whether a conversation's chat runs in this page. */
  isOpen: () => false,

  /** Lists the actions that are refused, or take longer than usual. */
  overdue: () => entries().map(([, action]) => action).filter((action) => action.refusal || Math.abs(Date.now() - action.writtenAt) >= USUAL_MS),

  /** Tries soon, because there is a new action, a conversation was closed, or the connection is back. */
  wake() {
    pauseMs = 0;
    outbox.changed.emit();
    flushIn(USUAL_MS);
  },

  discardRefused() {
    entries().filter(([, { refusal, envelope }]) => refusal && !outbox.isOpen(envelope.conversation)).forEach(([name]) => store.set(name, null));
    outbox.changed.emit();
  },

  /** The actions go to another hub. What stays here is sent again only if it is surely recognised. */
  noteLeft() {
    for (const [name, action] of entries()) {
      noteAttempt(name, action);
      update(name, { hasLeft: true });
    }
    hasLeft = true;
  },
};

outbox.changed.on(() => { person.hasWaitingAnswers = entries().length > 0; });
// The conversation's frame, or another tab, has changed the outbox.
listen(window, 'storage', ({ key, oldValue }) => {
  if (WAITING.test(key ?? '')) {
    outbox.changed.emit();
    if (oldValue === null) {
      outbox.wake();
    }
  }
});
listen(window, 'online', outbox.wake);

// Messages on their way. Each is stored until a hub has confirmed it, and is sent in order and with the same number, so that it arrives once.

import { canSolve, solve } from '../core/proof.js';
import { isRetryable, isUnwritten, mayDouble, nextPause, requestOf, restore } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { account } from './account.js';
import { isAfterUpgrade, read, refusalOf, replaceSession, session, signedInSite, write } from './api.js';
import { connection } from './connection.js';
import { feed, timeline } from './feed.js';
import { ownFrame } from './inbox.js';
import { later } from './lifetime.js';
import { field, text } from './page.js';
import { site } from './site.js';
import { personStore } from './storage.js';
import { stream } from './stream.js';
import { typing } from './typing.js';

/** @typedef {import('../core/retry.js').Pending} Pending */

const MESSAGES_MAX = 50;
/** A confirmed message that is not in the timeline by then is shown no longer. */
const SHOWN_MS = 3000;
/** Then a read shows whether the hub answers at all. */
const LATE_MS = 2000;

/** @type {Pending[]} */
let messages = [];
let isSending = false;
/** The message that awaits its answer. Without a typing notice it has no id yet, so its event is recognised by the text. */
let inFlight = /** @type {{ message: Pending, isPushed: boolean } | null} */ (null);
let pauseMs = 0;
let timer = 0;

const isOffline = () => window.navigator?.onLine === false;

/** @param {Pending} message */
const save = (message) => personStore.set(`waiting/${message.number}`, message.isDone ? null : { envelope: ownFrame?.envelope, ...message });

/**
 * @param {Pending} message
 * @param {string} name
 * @param {string} value
 */
function setField(message, name, value) {
  message.fields = message.fields.map(([one, old]) => [one, one === name ? value : old]);
}

/**
 * @param {Pending} message
 * @param {string} [proof]
 * @param {string} [forum] It replaces the page's forum.
 * @returns {Promise<import('./api.js').Answer>}
 */
async function attempt(message, proof = '', forum = undefined) {
  const request = requestOf(message);
  return request ? write('POST', 'messages', request.body, { 'loop-session': request.session, 'loop-proof': proof }, forum)
    : { status: 400, value: null, sentence: text('no-recipient'), waitSeconds: 0 };
}

/**
 * A site that is being flooded asks new visitors for a proof of work. Without one, it keeps their messages for approval.
 * @param {Pending} message
 * @param {string} [forum] It replaces the page's forum.
 * @returns {Promise<import('./api.js').Answer>}
 */
async function postWithProof(message, forum) {
  const first = await attempt(message, canSolve() ? 'ask' : '', forum);
  if (first.status === 404 && requestOf(message)?.body.reply_to) {
    // The original was deleted meanwhile.
    setField(message, 'reply_to', '');
    return postWithProof(message, forum);
  }
  if (first.reason === 'NOT_OF_TEAM' && !forum && !ownFrame && site.status.site) {
    // A link has led to another visitor's conversation, in whose place the page shows this visitor's own.
    return postWithProof(message, `${site.status.site}/chat`);
  }
  const second = first.challenge ? await attempt(message, await solve(first.challenge), forum) : first;
  // The device was too slow for the challenge.
  return second.challenge ? attempt(message, '', forum) : second;
}

/**
 * @param {Pending} message
 * @param {number} id 0: it waits for a moderator.
 */
async function confirm(message, id) {
  if (!id) {
    await site.refresh();
  }
  save(Object.assign(message, { isDone: true, isForApproval: !id, hasFailed: false, heldFor: 0, sid: String(id || '') }));
  pauseMs = 0;
  if (id) {
    account.noteWritten(id);
    // Its event may never come: the stream can be dead, or a moderator fast.
    later(async () => {
      await (timeline.byId.has(id) || feed.read());
      later(outbox.discard, SHOWN_MS, message);
    }, stream.isLive ? LATE_MS : 0);
  }
  outbox.confirmed.emit();
}

/**
 * Continues after the session of a message has ended. Resolves with whether the message may be sent again in the new session.
 * @param {Pending} message
 */
async function leaveSession(message) {
  const ended = requestOf(message)?.session ?? '';
  const wasLoggedIn = account.standing?.email || signedInSite() || ownFrame;
  replaceSession(ended);
  if (!wasLoggedIn) {
    return session() !== ended;
  }
  // What they wrote under their account must not appear as a guest's.
  outbox.warned.emit(text('logged-out'));
  await account.refresh();
  return false;
}

/**
 * Returns the sentence that says why a message was refused.
 * @param {Pending} message
 * @param {import('./api.js').Answer} answer
 */
function explain(message, answer) {
  if (message.isPrivate && ['NO_VISITOR', 'NOT_FOUND'].includes(answer.reason ?? '')) {
    return text('no-recipient');
  }
  return answer.reason === 'NO_VISITOR' ? text('desk-staff') : refusalOf(answer);
}

/**
 * Stores that a message may arrive from now on.
 * @param {Pending} message
 */
function noteAttempt(message) {
  if (!message.triedAt) {
    // Later attempts keep this session, or the hub would not recognise them.
    setField(message, 'ses', session());
    message.triedAt = Date.now();
  }
  save(message);
}

/**
 * Resolves with whether the next message may go.
 * @param {Pending} message
 * @returns {Promise<boolean>}
 */
async function send(message) {
  const [triedBefore, isDoubtful] = [message.triedAt, mayDouble(message, Date.now())];
  if (isDoubtful && !message.sid) {
    message.refusal = text('perhaps-sent');
    return true;
  }
  noteAttempt(message);
  const wasOffline = isOffline();
  const late = later(feed.read, LATE_MS);
  // Hubs may have forgotten its key. It takes the id of its typing notice, so it has arrived if that message exists.
  const answer = await (isDoubtful ? read(`messages/${message.sid}`) : postWithProof(message));
  clearTimeout(late);
  connection.note(answer);
  if (isDoubtful && answer.status === 404) {
    // It may also be held, or deleted, or have got another id.
    message.refusal = text('perhaps-sent');
    return true;
  }
  if (answer.value?.held || !(answer.value || isRetryable(answer.status))) {
    // Others would go on seeing that the visitor types.
    typing.withdraw(Number(message.sid));
  }
  if (answer.value?.held || answer.value?.id) {
    await confirm(message, answer.value.id ?? 0);
    return true;
  }
  if (answer.reason === 'SESSION_ENDED' && await leaveSession(message)) {
    return send(Object.assign(message, { triedAt: 0, sid: '' }));
  }
  if (answer.status === 403) {
    await site.refresh();
  }
  if (!messages.includes(message)) {
    return true;
  }
  if (!message.hasLeft && (isUnwritten(answer.status) || (!answer.status && wasOffline && isOffline()))) {
    // This attempt cannot have arrived, so it does not count however long the outage lasts.
    message.triedAt = triedBefore;
    save(message);
  }
  message.heldFor = answer.status === 429 ? answer.waitSeconds : 0;
  // An upgrade may take days, and other messages need not wait for it.
  if (isRetryable(answer.status) && !isAfterUpgrade(answer)) {
    message.hasFailed = true;
    pauseMs = 1000 * message.heldFor || nextPause(pauseMs, answer.waitSeconds);
    connection.failed.emit();
    return false;
  }
  message.refusal = explain(message, answer);
  save(message);
  return true;
}

async function flush() {
  clearTimeout(timer);
  outbox.changed.emit();
  if (isSending) {
    return;
  }
  isSending = true;
  const next = () => messages.find((message) => !message.isDone && !message.refusal);
  for (let message = next(); message; message = next()) {
    inFlight = { message, isPushed: false };
    const goesOn = await send(message);
    inFlight = null;
    outbox.changed.emit();
    if (!goesOn) {
      timer = later(flush, pauseMs);
      break;
    }
  }
  isSending = false;
}

export const outbox = {
  changed: new Signal(),
  confirmed: new Signal(),
  /** @type {Signal<string>} It carries a sentence for the author. */
  warned: new Signal(),

  unsent: () => messages.filter((message) => !message.isDone),

  isFull: () => outbox.unsent().length >= MESSAGES_MAX,

  /** Those that the timeline does not show. A message may be pushed before its author is answered. */
  unseen() {
    const isShown = (/** @type {Pending} */ message) => timeline.byId.has(Number(message.sid)) || (message === inFlight?.message && inFlight.isPushed);
    messages = messages.filter((message) => !(message.isDone && isShown(message)));
    return messages.filter((message) => !isShown(message));
  },

  /** @param {Pick<Pending, 'number' | 'sid' | 'words' | 'isPrivate' | 'fields'>} message */
  add(message) {
    // Stored messages are ordered by this time, so no two may have the same.
    const writtenAt = Math.max(Date.now(), (messages.at(-1)?.writtenAt || 0) + 1);
    const pending = { ...message, writtenAt, triedAt: 0, heldFor: 0, refusal: '', hasFailed: false, isDone: false };
    messages.push(pending);
    save(pending);
    flush();
  },

  /** @param {Pending} message */
  resend(message) {
    // The name may have been the reason.
    setField(message, 'your_name', field('your_name').value);
    save(Object.assign(message, { refusal: '', triedAt: 0 }));
    flush();
  },

  /** @param {Pending} message */
  discard(message) {
    personStore.set(`waiting/${message.number}`, null);
    messages = messages.filter((one) => one !== message);
    outbox.changed.emit();
  },

  /** What waits, to be taken to another hub. What stays here is sent again only if it is surely recognised. */
  pack() {
    const packed = outbox.unsent().map((message) => ({ ...message }));
    outbox.unsent().forEach((message) => save(Object.assign(message, { triedAt: message.triedAt || Date.now(), hasLeft: true })));
    return packed;
  },

  /** @param {Pending[]} brought From the page of another hub. */
  start(brought) {
    const names = personStore.names(/^waiting\/\d+$/);
    messages = restore(names.flatMap((name) => personStore.get(name) ?? []), brought, Date.now());
    names.forEach((name) => personStore.set(name, null));
    messages.forEach(save);
    flush();
  },

  /** The page is left, and gets no more answers. What has arrived before is recognised by its number. */
  leave() {
    const due = outbox.unsent().filter((one) => !isOffline() && !one.refusal && !mayDouble(one, Date.now()));
    // These requests can overtake one another. An inbox sends later and failed answers itself, in order.
    for (const message of ownFrame?.envelope ? due.slice(0, 1).filter((one) => !one.hasFailed) : due) {
      noteAttempt(message);
      attempt(message);
    }
  },
};

feed.changed.on((arrived) => {
  if (inFlight && !inFlight.message.sid) {
    // A new visitor learns their user id only after their first message, so the text alone must identify that one.
    const candidates = account.user ? arrived.filter(account.wrote) : arrived;
    inFlight.isPushed ||= candidates.some((one) => one.text === inFlight?.message.words);
  }
});

account.left.on(() => messages.forEach(outbox.discard));

connection.restored.on(() => {
  pauseMs = 0;
  flush();
});

site.changed.on(() => {
  if (!site.status.held) {
    messages.filter((message) => message.isForApproval).forEach(outbox.discard);
  }
});

// Messages on their way. Each is stored until a hub has confirmed it, and is sent in order and with the same number, so that it arrives once.

import { canSolve, solve } from '../core/proof.js';
import { isRetryable, mayDouble, nextPause, restore } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { account } from './account.js';
import { identity, isAfterUpgrade, listOptions, post, refusalOf, session } from './api.js';
import { connection } from './connection.js';
import { feed, timeline } from './feed.js';
import { text } from './page.js';
import { site } from './site.js';
import { forumStore } from './storage.js';

/** @typedef {import('../core/retry.js').Pending} Pending */

const MESSAGES_MAX = 50;
/** The status of a message that waits for a moderator. */
const HELD = 202;
/** A confirmed message that is not in the timeline by then is shown no longer. */
const SHOWN_MS = 3000;
/** Then a read shows whether the hub answers at all. */
const LATE_MS = 2000;

/** @type {Pending[]} */
let messages = [];
let isSending = false;
let pauseMs = 0;
let timer = 0;

/** @param {Pending} message */
const save = (message) => forumStore.set(`waiting/${message.number}`, message.isDone ? null : message);

/**
 * @param {Pending} message
 * @returns {import('./api.js').Fields}
 */
const fieldsOf = (message) => message.fields.map(([name, value]) => [name, name === 'shout_id' ? message.sid : value]);

/**
 * A site that is being flooded asks new visitors for a proof of work. Without one, it keeps their messages for approval.
 * @param {Pending} message
 */
async function postWithProof(message) {
  /** @param {string} proof */
  const attempt = (proof) => post(`index.php?${listOptions}`, [...fieldsOf(message), ['proof', proof]], { keepalive: true });
  const first = await attempt(canSolve() ? 'ask' : '');
  const second = first.challenge ? await attempt(await solve(first.challenge)) : first;
  // The device was too slow for the challenge.
  return second.challenge ? attempt('') : second;
}

/**
 * Resolves with whether the next message may go.
 * @param {Pending} message
 */
async function send(message) {
  if (mayDouble(message, Date.now())) {
    message.refusal = text('perhaps-sent');
    return true;
  }
  const [request, triedBefore] = [feed.nextRequest(), message.triedAt];
  if (!triedBefore) {
    // Later attempts keep this session, or the hub would not recognise them.
    message.fields = message.fields.map(([name, value]) => [name, name === 'ses' ? session() : value]);
  }
  message.triedAt ||= Date.now();
  save(message);
  const late = setTimeout(feed.read, LATE_MS);
  const answer = await postWithProof(message);
  clearTimeout(late);
  connection.note(answer);
  if (answer.status === HELD || answer.status === 403) {
    // Others would go on seeing that the visitor types.
    if (message.sid) {
      post('de.php', [['mid', message.sid], ['just_typing', 'on'], ...identity()]);
    }
    await site.refresh();
  }
  if (answer.status === HELD) {
    save(Object.assign(message, { isDone: true, isForApproval: true, hasFailed: false, heldFor: 0, sid: '' }));
    outbox.confirmed.emit();
    return true;
  }
  if (answer.value?.sid !== undefined) {
    Object.assign(message, { isDone: true, hasFailed: false, heldFor: 0, sid: String(answer.value.sid || message.sid) });
    pauseMs = 0;
    save(message);
    account.noteWritten(message.sid);
    feed.take(request, answer.value);
    feed.noteWritten(message.sid);
    setTimeout(outbox.discard, SHOWN_MS, message);
    outbox.confirmed.emit();
    return true;
  }
  if (!messages.includes(message)) {
    return true;
  }
  if ([403, 429, 503].includes(answer.status)) {
    // Refused before anything was written.
    message.triedAt = triedBefore;
  }
  message.heldFor = answer.status === 429 ? answer.waitSeconds : 0;
  // An upgrade may take days, and other messages need not wait for it.
  if (isRetryable(answer.status) && !isAfterUpgrade(answer)) {
    message.hasFailed = true;
    pauseMs = 1000 * message.heldFor || nextPause(pauseMs, answer.waitSeconds);
    connection.failed.emit();
    return false;
  }
  message.refusal = answer.value ? text('may-not-write') : refusalOf(answer);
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
    const goesOn = await send(message);
    outbox.changed.emit();
    if (!goesOn) {
      timer = window.setTimeout(flush, pauseMs);
      break;
    }
  }
  isSending = false;
}

export const outbox = {
  changed: new Signal(),
  confirmed: new Signal(),

  isFull: () => messages.filter((message) => !message.isDone).length >= MESSAGES_MAX,

  /** Those that the timeline does not show. A message may be pushed before its author is answered. */
  unseen() {
    const isShown = (/** @type {Pending} */ message) => timeline.byId.get(Number(message.sid))?.isTyping === false;
    messages = messages.filter((message) => !(message.isDone && isShown(message)));
    return messages.filter((message) => !isShown(message));
  },

  /** @param {Pick<Pending, 'number' | 'sid' | 'words' | 'isPrivate' | 'fields'>} message */
  add(message) {
    const pending = { ...message, writtenAt: Date.now(), triedAt: 0, heldFor: 0, refusal: '', hasFailed: false, isDone: false };
    messages.push(pending);
    save(pending);
    flush();
  },

  /** @param {Pending} message */
  resend(message) {
    save(Object.assign(message, { refusal: '', triedAt: 0 }));
    flush();
  },

  /** @param {Pending} message */
  discard(message) {
    forumStore.set(`waiting/${message.number}`, null);
    messages = messages.filter((one) => one !== message);
    outbox.changed.emit();
  },

  /** What waits, to be taken to another hub. What stays here is sent again only if it is surely recognised. */
  pack() {
    const packed = messages.filter((message) => !message.isDone);
    packed.forEach((message) => save({ ...message, triedAt: message.triedAt || Date.now(), hasLeft: true }));
    return packed;
  },

  /** @param {Pending[]} brought From the page of another hub. */
  start(brought) {
    const names = forumStore.names(/^waiting\/\d+$/);
    messages = restore(names.flatMap((name) => forumStore.get(name) ?? []), brought, Date.now());
    names.forEach((name) => forumStore.set(name, null));
    messages.forEach(save);
    flush();
  },

  /** The page is left, and gets no more answers. What has arrived before is recognised by its number. */
  leave() {
    for (const message of messages.filter((one) => !one.isDone && !one.refusal && !mayDouble(one, Date.now()))) {
      navigator.sendBeacon('index.php', new URLSearchParams(fieldsOf(message)));
    }
  },
};

connection.restored.on(() => {
  pauseMs = 0;
  flush();
});

site.changed.on(() => {
  if (!site.status.held) {
    messages.filter((message) => message.isForApproval).forEach(outbox.discard);
  }
});

// Sends the visitor's posts, edits, deletions and reactions, in order. Each of these *actions* is stored until it is done or discarded.
//
// An action is repeated while the hub is busy or away. One that is refused stays with the reason, and does not hold up the next.

import { firstAttempt, isDoubtful, isRetryable, isUnwritten, nextPause, restore, setField } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { account } from './account.js';
import { isAfterUpgrade, session, signedInSite } from './api.js';
import { connection } from './connection.js';
import { attempt, deliver, explain, lookUp } from './delivery.js';
import { isSessionChanging } from './departure.js';
import { feed, timeline } from './feed.js';
import { ownFrame } from './inbox.js';
import { later } from './lifetime.js';
import { field, text } from './page.js';
import { site } from './site.js';
import { personStore } from './storage.js';
import { uniqueNumber } from './store.js';
import { stream } from './stream.js';
import { inTurn } from './turns.js';
import { typing } from './typing.js';

/**
 * @typedef {import('../core/retry.js').Pending} Pending
 * @typedef {import('../core/retry.js').Change} Change
 */

const ACTIONS_MAX = 50;
/** A confirmed message that is not in the timeline by then is shown no longer. */
const SHOWN_MS = 3000;
/** Then a read shows whether the hub answers at all. */
const LATE_MS = 2000;
/** A login is usually answered within this time. */
const CHANGED_MS = 300;

/** @type {Pending[]} */
let actions = [];
let isSending = false;
/** This action awaits its answer. Without a typing notice a post has no id yet, so its event is recognised by the text. */
let inFlight = /** @type {{ action: Pending, isPushed: boolean } | null} */ (null);
let pauseMs = 0;
let timer = 0;

const isOffline = () => window.navigator?.onLine === false;

/** @param {Pending} action */
const nameOf = (action) => `waiting/${action.number}`;

/** @param {Pending} action */
const store = (action) => personStore.set(nameOf(action), { envelope: ownFrame?.envelope, ...action });

/** @returns {Pending[]} */
const storedActions = () => personStore.names(/^waiting\/\d+$/).flatMap((name) => personStore.get(name) ?? []);

/** @param {Pending} action */
const isUnknown = ({ number }) => !actions.some((action) => action.number === number);

/**
 * Changes an action. One that another page has sent or discarded is not stored again.
 * @param {Pending} action
 * @param {Partial<Pending>} changes
 */
function update(action, changes) {
  Object.assign(action, changes);
  if (personStore.get(nameOf(action))) {
    store(action);
  }
}

/**
 * @param {Pending} action
 * @param {number} id This is a post's new id. It is 0 if the post waits for a moderator.
 */
async function confirm(action, id) {
  const isForApproval = !id && !action.change;
  if (isForApproval) {
    await site.refresh();
  }
  personStore.set(nameOf(action), null);
  Object.assign(action, { isDone: true, isForApproval, hasFailed: false, heldFor: 0, sid: String(id || '') });
  pauseMs = 0;
  if (action.change) {
    feed.read().then(() => outbox.discard(action));
  } else if (id) {
    account.noteWritten(id);
    personStore.set('sent', Math.max(id, personStore.get('sent')));
    // Its event may never come: the stream can be dead, or a moderator fast.
    later(async () => {
      await (timeline.byId.has(id) || feed.read());
      later(outbox.discard, SHOWN_MS, action);
    }, stream.isLive ? LATE_MS : 0);
  }
  outbox.confirmed.emit(action);
}

/**
 * Holds up the outbox, until the next attempt.
 * @param {Pending} action
 */
function postpone(action, waitSeconds = 0) {
  action.hasFailed = true;
  pauseMs = 1000 * action.heldFor || nextPause(pauseMs, waitSeconds);
  timer = later(flush, pauseMs);
  connection.failed.emit();
}

/**
 * Stores that an action may arrive from now on, and what a later search for it needs.
 * @param {Pending} action
 */
function noteAttempt(action) {
  if (action.triedAt) {
    return;
  }
  const afterId = Math.max(personStore.get('sent'), timeline.messages.findLast(account.wrote)?.id ?? 0);
  const { sid } = action;
  update(action, { ...firstAttempt(action, afterId, session(), Date.now()), heldBefore: site.isKnown ? site.status.held : undefined });
  if (sid !== action.sid) {
    typing.withdraw(Number(sid));
  }
}

/**
 * Settles a post whose earlier attempt the hubs would not recognise. One that has not arrived counts as untried again.
 * @param {Pending} post
 */
async function resolveDoubt(post) {
  const arrival = await lookUp(post);
  if (arrival === 'unanswered') {
    postpone(post);
  } else if (arrival === 'unclear') {
    update(post, { refusal: text('perhaps-sent') });
  } else if (arrival === 'missing') {
    update(post, { triedAt: 0, sid: '' });
  } else {
    await confirm(post, arrival);
  }
}

/**
 * Settles an action that was written as another user, or before the page knew its user. Only a login takes a guest's actions along.
 * @param {Pending} action
 */
async function resolveAuthor(action) {
  if (!await account.refresh()) {
    postpone(action);
  } else if (account.owns(action.user ?? 0) || (signedInSite() && account.user)) {
    update(action, { user: account.user });
  } else {
    update(action, { refusal: text(signedInSite() ? 'sign-on-ended' : 'logged-out') });
  }
}

/** @param {Pending} action */
async function send(action) {
  const { triedAt } = action;
  noteAttempt(action);
  const wasOffline = isOffline();
  const late = later(feed.read, LATE_MS);
  const answer = await deliver(action);
  clearTimeout(late);
  connection.note(answer);
  const mayRetry = (isRetryable(answer.status) && !isAfterUpgrade(answer)) || answer.reason === 'SESSION_ENDED';
  if (answer.value?.held || !(answer.value || mayRetry)) {
    // Others would go on seeing that the visitor types.
    typing.withdraw(Number(action.sid));
  }
  if (answer.value) {
    await confirm(action, action.change ? 0 : answer.value.id ?? 0);
    return;
  }

  if (answer.status === 403) {
    await site.refresh();
  }
  if (!action.hasLeft && (isUnwritten(answer.status) || (!answer.status && wasOffline && isOffline()))) {
    // This attempt cannot have arrived, so it does not count however long the outage lasts.
    update(action, { triedAt });
  }
  action.heldFor = answer.status === 429 ? answer.waitSeconds : 0;
  if (mayRetry) {
    postpone(action, answer.waitSeconds);
  } else {
    update(action, { refusal: explain(action, answer) });
  }
}

/**
 * Brings the oldest open action one step further.
 * @param {Pending} action
 */
async function advance(action) {
  // Another page of this browser may have sent it, or tried to.
  const stored = personStore.get(nameOf(action));
  if (!stored) {
    outbox.discard(action);
    return;
  }
  Object.assign(action, stored, { hasFailed: action.hasFailed });
  if (action.refusal) {
    return;
  }
  if (isSessionChanging()) {
    // In the old session, the action would be a new guest's.
    timer = later(flush, CHANGED_MS);
  } else if (action.user && action.user !== account.standing?.user) {
    await resolveAuthor(action);
  } else if (isDoubtful(action, session(), Date.now())) {
    await resolveDoubt(action);
  } else {
    await send(action);
  }
}

const nextOpen = () => actions.find((action) => !action.isDone && !action.refusal);

async function flush() {
  outbox.changed.emit();
  if (isSending) {
    return;
  }
  isSending = true;
  clearTimeout(timer);
  timer = 0;
  for (let action = nextOpen(); action && !timer; action = nextOpen()) {
    inFlight = { action, isPushed: false };
    await inTurn(action, () => advance(action));
    inFlight = null;
    outbox.changed.emit();
  }
  isSending = false;
}

/** @param {Omit<Pending, 'writtenAt'>} action */
function append(action) {
  // Another page's earlier change of the same message would undo this one, so this page sends that first.
  const earlier = storedActions().filter((one) => one.change && one.change.id === action.change?.id && !one.refusal && isUnknown(one));
  actions.push(...restore(earlier, [], Date.now()));
  // Stored actions are ordered by this time, so no two may have the same.
  const writtenAt = Math.max(Date.now(), (actions.at(-1)?.writtenAt || 0) + 1);
  const pending = { ...action, writtenAt, user: account.standing?.user ?? 0 };
  actions.push(pending);
  store(pending);
  flush();
}

const UNTRIED = { triedAt: 0, heldFor: 0, refusal: '', hasFailed: false, isDone: false };

export const outbox = {
  changed: new Signal(),
  /** @type {Signal<Pending>} */
  confirmed: new Signal(),

  unsent: () => actions.filter((action) => !action.isDone),

  isFull: () => outbox.unsent().length >= ACTIONS_MAX,

  /** Returns the actions that the timeline does not show. A post may be pushed before its author is answered. */
  unseen() {
    const isShown = (/** @type {Pending} */ action) => timeline.byId.has(Number(action.sid)) || (action === inFlight?.action && inFlight.isPushed);
    actions = actions.filter((action) => !(action.isDone && isShown(action)));
    return actions.filter((action) => !isShown(action));
  },

  /**
   * Returns the changes of a message that are on their way, the oldest first.
   * @param {number} id
   */
  changesOf: (id) => actions.flatMap(({ change, refusal }) => (change?.id === id && !refusal ? [change] : [])),

  /** @param {Pick<Pending, 'number' | 'sid' | 'words' | 'isPrivate' | 'recipient' | 'fields'>} post */
  add: (post) => append({ ...post, ...UNTRIED }),

  /**
   * @param {Change} change
   * @param {string} words The page shows these if the change fails.
   */
  change: (change, words) => append({ number: uniqueNumber(), sid: '', words, isPrivate: false, fields: [], change, ...UNTRIED }),

  /**
   * Puts a refused action at the end of the outbox.
   * @param {Pending} action
   */
  resend(action) {
    outbox.discard(action);
    // The name may have been the reason.
    setField(action, 'your_name', field('your_name').value);
    append({ ...action, ...UNTRIED });
  },

  /** @param {Pending} action */
  discard(action) {
    personStore.set(nameOf(action), null);
    actions = actions.filter((one) => one !== action);
    outbox.changed.emit();
  },

  /** Returns what waits, to be taken to another hub. What stays here is sent again only if it is surely recognised. */
  pack() {
    const packed = outbox.unsent().map((action) => ({ ...action }));
    outbox.unsent().forEach((action) => {
      noteAttempt(action);
      update(action, { hasLeft: true });
    });
    return packed;
  },

  /** @param {Pending[]} brought The page of another hub has sent these along. */
  start(brought) {
    const stored = storedActions();
    actions = restore(stored, brought, Date.now());
    stored.filter(isUnknown).forEach(outbox.discard);
    actions.forEach(store);
    flush();
  },

  /** The page is left, and gets no more answers. Requests could overtake one another, so only the oldest action goes. */
  leave() {
    const action = nextOpen();
    // An inbox sends failed answers itself.
    const isDue = action && !isOffline() && !isSessionChanging() && !isDoubtful(action, session(), Date.now()) && !(ownFrame?.envelope && action.hasFailed);
    if (isDue && personStore.get(nameOf(action)) && (!action.user || action.user === account.standing?.user)) {
      noteAttempt(action);
      attempt(action);
    }
  },
};

feed.changed.on((arrived) => {
  if (inFlight && !inFlight.action.sid && !inFlight.action.change) {
    // A new visitor learns their user id only after their first message, so the text alone must identify that one.
    const candidates = account.user ? arrived.filter(account.wrote) : arrived;
    inFlight.isPushed ||= candidates.some((one) => one.text === inFlight?.action.words);
  }
});

connection.restored.on(() => {
  pauseMs = 0;
  flush();
});

site.changed.on(() => {
  if (!site.status.held) {
    actions.filter((action) => action.isForApproval).forEach(outbox.discard);
  }
});

// Keeps the timeline current: it lists the newest messages once, and then applies the events after that list's cursor, pushed or polled.

import { Signal } from '../core/signal.js';
import { compare, END, messageOf, START, Timeline } from '../core/timeline.js';
import { read, sessionChanged } from './api.js';
import { connection } from './connection.js';
import { inbox, listConversation } from './inbox.js';
import { later, listen } from './lifetime.js';
import { stream } from './stream.js';

/**
 * @typedef {import('../core/timeline.js').Place} Place
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {import('../core/timeline.js').Changes} Changes
 * @typedef {import('./stream.js').ForumEvent} ForumEvent
 * @typedef {{ messages?: import('../core/timeline.js').Sent[], older?: string, incomplete?: boolean, cursor: string }} MessagePage
 */

const POLL_VISIBLE_MS = 1000;
const POLL_HIDDEN_MS = 5000;
const SLOW_MS = 3000;
/** A hub that stands still keeps its connections open, so no request to it fails for long. */
const SILENT_MS = 11_500;
const READS_MAX = 2;
const NEWEST = 26;
/** The most that a hub gives at a time. */
const PAGE = 500;
/** Search and downloads reach what is older. */
const KEPT = 5000;

export const timeline = new Timeline();

let reads = 0;
let failures = 0;
let timer = 0;
let isOn = false;
let isFilling = false;
/** The timeline has every change up to here. Empty: the messages must be listed. */
let cursor = '';
/** Grows whenever earlier answers become worthless. */
let generation = 0;
/** The timeline is complete from this place on; `older` asks for what precedes it. */
let floor = { place: START, older: '' };
/** Where the visitor has stopped reading before this page, if anywhere. */
let marker = /** @type {Place | null} */ (null);
/** @type {Set<Changes>} For each request that is on its way, what has changed since it began. Its answer may not know that. */
const overtaking = new Set();

/** @param {Message[]} arrived */
function announce(arrived) {
  if (timeline.messages.length > KEPT + PAGE + NEWEST) {
    timeline.replace(timeline.messages.slice(-KEPT - PAGE));
    const [place] = timeline.messages;
    floor = compare(place, floor.place) > 0 ? { place, older: String(place.id) } : floor;
  }
  feed.hasOlder = floor.older !== '';
  feed.changed.emit(arrived);
}

/**
 * @param {MessagePage} page
 * @param {Place} to
 */
function takePage({ messages = [], older = '', incomplete = false }, to) {
  feed.isIncomplete = incomplete || (feed.isIncomplete && to !== END);
  const given = messages.map(messageOf);
  floor = { place: older ? given[given.length - 1] : START, older };
  return timeline.merge(given, floor.place, to);
}

/**
 * Reads beside the events.
 * @param {Parameters<typeof read>} request
 */
async function readBeside(...request) {
  const [changes, asked] = [/** @type {Changes} */ (new Map()), generation];
  overtaking.add(changes);
  const answer = await read(...request);
  overtaking.delete(changes);
  return { answer, changes, isCurrent: asked === generation };
}

/**
 * Reads the page above the floor. Resolves with whether the hub has answered.
 * @param {number} limit
 */
async function lowerFloor(limit) {
  const asked = floor;
  const { answer, changes, isCurrent } = await readBeside('messages', { before: asked.older, limit });
  connection.note(answer);
  if (answer.value && isCurrent && asked === floor) {
    takePage(answer.value, asked.place);
    timeline.apply(changes, floor.place);
  }
  return Boolean(answer.value);
}

/** Reads older pages until the timeline has all that is unread or was shown before, and enough to fill the view. */
async function fill() {
  if (isFilling) {
    return;
  }
  isFilling = true;
  while (cursor && (feed.gap || (floor.older && timeline.messages.length < NEWEST / 2))) {
    if (!await lowerFloor(feed.gap ? PAGE : NEWEST)) {
      later(fill, POLL_HIDDEN_MS);
      break;
    }
    if (timeline.messages.length - timeline.indexAfter(floor.place) >= KEPT) {
      timeline.merge([], START, floor.place);
      feed.gap = null;
    }
    feed.gap = feed.gap && compare(floor.place, feed.gap) > 0 ? feed.gap : null;
    announce([]);
  }
  isFilling = false;
}

const listNewest = () => (inbox.isPrivate ? listConversation() : read('messages', { limit: Math.min(PAGE, timeline.messages.length + NEWEST) }));

/** @param {MessagePage} page */
function takeNewest(page) {
  const [oldest, newest, wasLoaded] = [timeline.messages[0], timeline.messages.at(-1), feed.isLoaded];
  const wanted = feed.gap ?? (wasLoaded ? oldest ?? floor.place : marker);
  const arrived = takePage(page, END).filter((one) => wasLoaded && compare(one, newest ?? START) > 0);
  feed.gap = wanted && compare(floor.place, wanted) > 0 ? wanted : null;
  feed.isLoaded = true;
  cursor = page.cursor;
  if (wasLoaded && cursor) {
    feed.relisted.emit();
  }
  announce(arrived);
  fill();
}

/** @param {ForumEvent[]} events */
function takeEvents(events) {
  if (events.some(({ type }) => type === 'reset')) {
    feed.reload();
    return;
  }
  /** @type {Changes} */
  const changes = new Map();
  for (const event of events) {
    cursor = event.cursor ?? cursor;
    if (event.type === 'removed') {
      event.ids?.forEach((id) => changes.set(id, null));
    } else if (event.message && ['added', 'changed'].includes(event.type)) {
      changes.set(event.message.id, messageOf(event.message));
    } else {
      feed.told.emit(event);
    }
  }
  if (changes.size) {
    overtaking.forEach((since) => changes.forEach((message, id) => since.set(id, message)));
    const arrived = timeline.apply(changes, floor.place);
    feed.applied.emit(changes);
    announce(arrived);
    fill();
  }
}

function schedule() {
  clearTimeout(timer);
  if (!isOn || (stream.isLive && !failures)) {
    return;
  }
  // Slower after failures, and never all browsers at once: they may have lost their streams at the same moment.
  const slowed = Math.min(POLL_VISIBLE_MS * 2 ** Math.min(failures, 3), POLL_HIDDEN_MS) * (0.5 + Math.random() / 2);
  timer = later(() => {
    // Asked again even if this one is never answered.
    timer = later(schedule, POLL_HIDDEN_MS);
    feed.read();
  }, document.visibilityState === 'hidden' || inbox.isPrivate ? POLL_HIDDEN_MS : slowed);
}

/** Pages that nobody looks at need no connection. */
function watch() {
  if (cursor && document.visibilityState === 'visible') {
    stream.open(cursor);
  } else {
    stream.close();
  }
}

/** @param {import('./api.js').Answer} answer To the list or the poll after `cursor`. */
function takeAnswer({ value, reason }) {
  if (reason === 'FORUM_PASSWORD' || reason === 'CLOSED') {
    [cursor, floor, feed.gap] = ['', { place: START, older: '' }, null];
    timeline.replace([]);
    announce([]);
    feed.shutOut.emit();
  } else if (value && cursor) {
    // A poll says nothing if nobody types.
    const events = value.events ?? [];
    const nobody = events.some((/** @type {ForumEvent} */ { type }) => type === 'typing') ? [] : [{ type: 'typing' }];
    takeEvents([...nobody, ...events, { type: 'heartbeat', cursor: value.cursor }]);
  } else if (value) {
    takeNewest(value);
  }
}

export const feed = {
  /** @type {Signal<Message[]>} With the messages that have just been written. */
  changed: new Signal(),
  /** @type {Signal<Changes>} Also of messages that the timeline does not have. */
  applied: new Signal(),
  /** Changes may have been missed, so what `find` has given is outdated. */
  relisted: new Signal(),
  /** @type {Signal<ForumEvent>} An event that is about no message. */
  told: new Signal(),
  /** The forum is closed to this session, or has a password that it has not given. */
  shutOut: new Signal(),
  isLoaded: false,
  hasOlder: false,
  /** The hub has left out messages of which it finds no good copy. */
  isIncomplete: false,
  /** Messages behind this place are still being loaded. */
  gap: /** @type {Place | null} */ (null),

  /** @param {Place | null} lastRead Everything behind it is loaded. */
  start(lastRead) {
    [marker, isOn] = [lastRead, true];
    feed.read();
    schedule();
  },

  /** Lists the messages again: changes were lost, or the visitor may see other ones now. */
  reload() {
    [cursor, generation] = ['', generation + 1];
    stream.close();
    schedule();
    return feed.read();
  },

  /** Asks for what has changed, whether there is a stream or not. */
  async read() {
    if (!isOn || reads >= READS_MAX) {
      return;
    }
    const [after, asked] = [cursor, generation];
    const late = later(() => connection.state === 'connected' && connection.set('slow'), SLOW_MS);
    const silent = later(() => connection.failed.emit(), SILENT_MS);
    reads += 1;
    const answer = await (after ? read('events/poll', { cursor }) : listNewest());
    reads -= 1;
    [late, silent].forEach(clearTimeout);
    failures = answer.value ? 0 : failures + 1;
    connection.note(answer);
    // An answer that was overtaken would undo newer events.
    if (after === cursor && asked === generation) {
      takeAnswer(answer);
    }
    if (answer.value) {
      watch();
    } else {
      connection.failed.emit();
    }
    schedule();
  },

  hasRoom: () => timeline.messages.length <= KEPT,

  /** Reads a page above the oldest message. Resolves with whether there was one. */
  async readOlder() {
    const isRead = feed.hasOlder && feed.hasRoom() && await lowerFloor(PAGE);
    announce([]);
    return isRead;
  },

  /**
   * A message that is not in the timeline.
   * @param {number} id
   * @returns {Promise<Message | null | undefined>} `null`: there is none for this reader. `undefined`: the hub has not answered.
   */
  async find(id) {
    const { answer, changes, isCurrent } = await readBeside(`messages/${id}`);
    if (!isCurrent) {
      return feed.find(id);
    }
    return changes.has(id) ? changes.get(id) : answer.value ? messageOf(answer.value) : answer.status === 404 ? null : undefined;
  },
};

stream.pushed.on(takeEvents);
stream.changed.on(schedule);
sessionChanged.on(feed.reload);
listen(document, 'visibilitychange', () => {
  watch();
  if (document.visibilityState === 'visible') {
    feed.read();
  }
});
// The inbox hears of a new message at once. Edits and reactions wait for the next poll.
listen(window, 'message', ({ data }) => inbox.isPrivate && data === 'changed' && feed.read());
listen(window, 'offline', feed.read);
// On another network or after a sleep, the old connection may be dead, and no browser notices that.
listen(window, 'online', () => {
  stream.close();
  watch();
  feed.read();
});

// Keeps the timeline current: by the stream or by polls, and by pages of older messages where some are missing or wanted.

import { Signal } from '../core/signal.js';
import { compare, END, messageOf, START, Timeline } from '../core/timeline.js';
import { get, listOptions, session, setSession } from './api.js';
import { connection } from './connection.js';
import { decode, field, page } from './page.js';
import { stream } from './stream.js';

/**
 * @typedef {import('../core/timeline.js').Sent} Sent
 * @typedef {import('../core/timeline.js').Place} Place
 * @typedef {import('../core/timeline.js').Message} Message
 */

const POLL_VISIBLE_MS = 1000;
const POLL_HIDDEN_MS = 5000;
/** With a stream, only to notice a hub that is gone. */
const POLL_STREAMING_MS = 30_000;
const SLOW_MS = 3000;
/** A hub that stands still keeps its connections open, so no request to it fails for long. */
const SILENT_MS = 11_500;
/** An answer may come so much later than that to a message which was written after it. */
const OVERTAKEN_MS = 1000;
const READS_MAX = 2;
const NEWEST = 25;
/** The most that AtomJump gives at a time. */
const PAGE = 500;
/** Search and downloads reach what is older. */
const KEPT = 5000;

export const timeline = new Timeline(decode);

let requests = 0;
let shownRequest = 0;
let reads = 0;
let failures = 0;
let timer = 0;
let isOn = false;
let isFilling = false;
/** The newest message of this page, and how many requests there were before it. */
let written = { id: '', requests: 0, at: 0 };
/** The timeline is complete up to here. Before the first answer: where the visitor has stopped reading, if anywhere. */
let through = /** @type {Place | null} */ (null);

/**
 * @param {number} records
 * @returns {import('./api.js').Fields}
 */
const fieldsOf = (records) => [
  ['passcode', page.forum], ['records', String(records)], ['lang', page.language], ['whisper_site', page.site],
  ['sessionId', session()], ['general', field('general').value], ...listOptions,
];

/** @param {Sent} sent */
const placeOf = (sent) => ({ at: Number(sent.at) || 0, id: Number(sent.id) });

/** @param {Message[]} arrived */
function announce(arrived) {
  if (timeline.messages.length > KEPT + PAGE + NEWEST + 1) {
    timeline.replace(timeline.messages.slice(-KEPT - PAGE));
    feed.hasOlder = true;
  }
  feed.changed.emit(arrived);
}

/**
 * Reads the messages before one.
 * @param {Place} before
 * @param {number} records
 * @returns {Promise<Place | null>} Down to where they reach; `null` if the hub has not answered.
 */
async function readBefore(before, records) {
  const asker = session();
  const answer = await get('search-chat.php', [...fieldsOf(records), ['before', String(before.id)]]);
  connection.note(answer);
  /** @type {Sent[] | undefined} */
  const sent = answer.value?.res;
  if (!Array.isArray(sent) || asker !== session()) {
    return null;
  }
  const from = sent.length >= Math.min(records + 1, PAGE) ? placeOf(sent[sent.length - 1]) : START;
  feed.hasOlder &&= from !== START;
  timeline.merge(sent, from, before);
  return from;
}

/** Reads what was written while the page was closed or offline. */
async function fillGap() {
  if (isFilling) {
    return;
  }
  isFilling = true;
  for (let gap = feed.gap; gap; gap = feed.gap) {
    // A message that is being typed may have moved by now, so the hub is asked by a finished one.
    const anchor = timeline.messages.find((one) => !one.isTyping && compare(one, gap.before) >= 0);
    const hasRoom = timeline.messages.length - timeline.indexAfter(gap.before) < KEPT;
    const from = anchor && hasRoom ? await readBefore(anchor, PAGE) : gap.before;
    if (!from) {
      break;
    }
    if (!anchor || !hasRoom) {
      timeline.replace(timeline.messages.filter((one) => compare(one, gap.before) >= 0));
      Object.assign(feed, { gap: null, hasOlder: true });
    } else if (feed.gap === gap) {
      feed.gap = compare(from, gap.after) > 0 ? { ...gap, before: from } : null;
    }
    announce([]);
  }
  isFilling = false;
}

function pace() {
  if (document.visibilityState === 'hidden') {
    return POLL_HIDDEN_MS;
  }
  // Slower after failures, and never all browsers at once: they may have lost their streams at the same moment.
  const slowed = Math.min(POLL_VISIBLE_MS * 2 ** Math.min(failures, 3), POLL_HIDDEN_MS) * (0.5 + Math.random() / 2);
  return stream.isLive && !failures && !feed.gap ? POLL_STREAMING_MS : slowed;
}

function schedule() {
  clearTimeout(timer);
  timer = window.setTimeout(() => {
    // Asked again even if this one is never answered.
    timer = window.setTimeout(schedule, POLL_HIDDEN_MS);
    feed.read();
  }, pace());
}

/** Pages that nobody looks at need no connection. */
function watch() {
  if (isOn && document.visibilityState === 'visible' && session()) {
    stream.open(fieldsOf(NEWEST));
  } else {
    stream.close();
  }
}

export const feed = {
  /** @type {Signal<Message[]>} With the messages that have just been written. */
  changed: new Signal(),
  /** @type {Signal<string>} */
  titled: new Signal(),
  /** All messages have gone: they were deleted, or the forum has a password now. */
  emptied: new Signal(),
  isLoaded: false,
  hasOlder: false,
  /** Between these places, messages may be missing. */
  gap: /** @type {{ after: Place, before: Place } | null} */ (null),

  /** @param {Place | null} marker Everything behind it is loaded. */
  start(marker) {
    through ??= marker;
    isOn = true;
    feed.read();
    schedule();
  },

  /** Numbers a request whose answer has the list, because answers overtake one another. */
  nextRequest: () => ++requests,

  /**
   * The hub has this message, which earlier requests may not know yet.
   * @param {string} id
   */
  noteWritten(id) {
    written = { id, requests, at: Date.now() };
  },

  /**
   * Takes the newest messages.
   * @param {number} request
   * @param {{ title?: string, res?: Sent[] }} answer
   */
  take(request, { title, res: sent = [] }) {
    if (title) {
      feed.titled.emit(title);
    }
    const mayLack = request <= written.requests && Date.now() - written.at < OVERTAKEN_MS;
    if (request < shownRequest || (mayLack && !sent.some(({ id }) => id === written.id))) {
      return;
    }
    shownRequest = request;
    const from = sent.length > NEWEST ? placeOf(sent[sent.length - 1]) : START;
    const [wasLoaded, hadAny] = [feed.isLoaded, timeline.messages.length > 0];
    if (from === START) {
      Object.assign(feed, { gap: null, hasOlder: false });
    } else if (through && compare(from, through) > 0) {
      feed.gap = { after: feed.gap?.after ?? through, before: from };
    }
    feed.hasOlder ||= from !== START && !wasLoaded;
    feed.isLoaded = true;
    through = sent.length ? placeOf(sent[0]) : START;
    const arrived = timeline.merge(sent, from, END);
    announce(wasLoaded ? arrived.filter((one) => !hadAny || timeline.messages[0] !== one) : []);
    fillGap();
    if (hadAny && !sent.length) {
      feed.emptied.emit();
    }
  },

  async read() {
    if (!isOn || reads >= READS_MAX) {
      return;
    }
    const [request, asker] = [feed.nextRequest(), session()];
    const late = setTimeout(() => connection.state === 'connected' && connection.set('slow'), SLOW_MS);
    const silent = setTimeout(() => connection.failed.emit(), SILENT_MS);
    reads += 1;
    const answer = await get('search-chat.php', fieldsOf(NEWEST));
    reads -= 1;
    [late, silent].forEach(clearTimeout);
    failures = answer.value ? 0 : failures + 1;
    connection.note(answer);
    if (answer.value) {
      // A request from before a login does not know of it.
      setSession(asker === session() ? answer.value.ses : null);
      feed.take(request, answer.value);
      watch();
    } else {
      connection.failed.emit();
    }
    schedule();
  },

  hasRoom: () => timeline.messages.length <= KEPT,

  /** Reads a page above the oldest message. Resolves with whether there was one. */
  async readOlder() {
    const oldest = timeline.messages.find((one) => !one.isTyping);
    const from = oldest && feed.hasOlder && feed.hasRoom() ? await readBefore(oldest, PAGE) : null;
    announce([]);
    return from !== null;
  },

  /**
   * Reads a range of messages again, as far as they are not among the newest: only those are pushed.
   * @param {Place} first
   * @param {Place} last
   */
  async refresh(first, last) {
    const start = Math.max(0, timeline.indexAfter(first) - 1);
    const end = Math.min(timeline.indexAfter(last), timeline.messages.length - NEWEST - 1);
    const next = start < end && timeline.messages.slice(end).find((one) => !one.isTyping);
    if (next && await readBefore(next, timeline.indexAfter(next) - start - 2)) {
      announce([]);
    }
  },

  /**
   * A message that is not in the timeline.
   * @param {number} id
   * @returns {Promise<Message | null | undefined>} `null`: there is none for this reader. `undefined`: the hub has not answered.
   */
  async find(id) {
    const answer = await get('search-chat.php', [...fieldsOf(0), ['before', String(id)], ['inclusive', '1']]);
    /** @type {Sent[] | undefined} */
    const sent = answer.value?.res;
    return sent && (Number(sent[0]?.id) === id ? messageOf(sent[0], decode) : null);
  },
};

stream.pushed.on((res) => feed.take(feed.nextRequest(), { res }));
stream.changed.on(schedule);
document.addEventListener('visibilitychange', () => {
  watch();
  if (document.visibilityState === 'visible') {
    feed.read();
  }
});
window.addEventListener('offline', feed.read);
// On another network or after a sleep, the old connection may be dead, and no browser notices that.
window.addEventListener('online', () => {
  stream.close();
  watch();
  feed.read();
});

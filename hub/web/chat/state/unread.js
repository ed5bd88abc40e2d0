// The read marker, and the messages of others behind it.

import { Signal } from '../core/signal.js';
import { compare, START } from '../core/timeline.js';
import { account } from './account.js';
import { get, identity } from './api.js';
import { feed, timeline } from './feed.js';
import { inbox } from './inbox.js';
import { lifetime, listen } from './lifetime.js';
import { page } from './page.js';
import { personStore } from './storage.js';

/**
 * @typedef {import('../core/timeline.js').Place} Place
 * @typedef {import('../core/timeline.js').Message} Message
 */

/** The marker for which the hub has been asked to count. */
let counted = /** @type {Place | null} */ (null);
/** Unread messages above those that the timeline has room for. */
let above = 0;
/** The id of the last message whose date the hub has been asked for. */
let lookedUp = 0;

/** Earlier pages stored only the id, whose time the hub tells. The widget passes one too, for frames that get no storage. */
function storedMarker() {
  const place = personStore.get('read-place');
  const read = personStore.get('read') ?? (place || !lifetime.isFirst ? null : page.options.get('read'));
  if (read === '0') {
    return START;
  }
  const id = Number(read);
  return place && (place.id === id || !id) ? /** @type {Place} */ (place) : id ? { at: -1, id } : null;
}

/** @param {Place} marker */
async function countAbove(marker) {
  counted = marker;
  const { value } = await get('unread', [...identity(), ['after', String(marker.id)], ['at', String(marker.at)]]);
  if (value) {
    const isAbove = unread.marker === marker && !feed.gap && feed.hasOlder && timeline.indexAfter(marker) === 0;
    unread.reader = value.reader;
    above = isAbove ? Math.max(0, value.count - unread.messages.length) : 0;
    unread.changed.emit();
  }
}

/**
 * Asks the hub for the date of the marker's message. If that message is gone, the marker goes by its id.
 * @param {Place} marker
 */
async function lookUpDate(marker) {
  lookedUp = marker.id;
  const read = await feed.find(marker.id);
  if (read === undefined) {
    // The hub has not answered, so the next update asks again.
    lookedUp = 0;
  } else if (unread.marker?.id === marker.id) {
    unread.marker = { at: read?.at ?? -1, id: marker.id };
    unread.store();
    unread.update();
  }
}

/** Moves the marker with its message, which gets an earlier date if it was written while the hubs' clocks were ahead. */
function followDate() {
  const { marker } = unread;
  if (!marker) {
    return;
  }
  const read = timeline.byId.get(marker.id);
  // A newer message before the marker is the sign of a wrong date.
  const seemsMisdated = () => timeline.messages.slice(0, timeline.indexAfter(marker)).some((one) => one.id > marker.id);
  if (read && read.at < marker.at) {
    unread.marker = { at: read.at, id: read.id };
    unread.store();
  } else if (!read && lookedUp !== marker.id && seemsMisdated()) {
    lookUpDate(marker);
  }
}

export const unread = {
  changed: new Signal(),
  /** The last message that was read; `null` before the first visit. */
  marker: storedMarker(),
  /** @type {Message[]} */
  messages: [],
  /** With this key the page around a closed chat can count. */
  reader: '',

  count: () => unread.messages.length + above,

  /** Takes up the marker that another page has stored, if it is further. */
  reload() {
    const stored = storedMarker();
    if (stored && (!unread.marker || compare(stored, unread.marker) > 0)) {
      unread.marker = stored;
      unread.update();
    }
  },

  /** Starts the feed, which loads all behind the marker. */
  async start() {
    const read = unread.marker && unread.marker.at < 0 && await feed.find(unread.marker.id);
    if (read) {
      unread.marker = { at: read.at, id: read.id };
    }
    feed.start(unread.marker && unread.marker.at >= 0 ? unread.marker : null);
  },

  update() {
    if (!feed.isLoaded) {
      return;
    }
    const { marker } = unread;
    if (!marker || marker.at < 0) {
      // A first visit begins at the end, and in an inbox at the first message that has no answer.
      const isQuestion = (/** @type {Message} */ { author }) => inbox.conversation && [inbox.visitor, inbox.guest].includes(author.user);
      const last = timeline.messages.findLast((one) => (marker ? one.id <= marker.id : !isQuestion(one)));
      // If the message that was read last is gone, what is loaded counts as unread.
      const before = marker && feed.hasOlder && timeline.messages.length ? { at: timeline.messages[0].at - 1, id: marker.id } : START;
      unread.marker = last ? { at: last.at, id: last.id } : before;
      unread.store();
    }
    followDate();
    const place = unread.marker ?? START;
    unread.messages = timeline.messages.slice(timeline.indexAfter(place)).filter((one) => !account.wrote(one));
    if (timeline.indexAfter(place) > 0) {
      above = 0;
    } else if (counted !== place && !feed.gap && feed.hasOlder) {
      countAbove(place);
    }
    unread.changed.emit();
  },

  store() {
    personStore.set('read', unread.marker?.id ? String(unread.marker.id) : null);
    personStore.set('read-place', unread.marker);
  },

  /**
   * Nothing counts as read while messages before it are still missing.
   * @param {Message | undefined} message
   */
  markThrough(message) {
    if (message && !feed.gap && compare(message, unread.marker ?? START) > 0) {
      unread.marker = { at: message.at, id: message.id };
      unread.store();
      unread.update();
    }
  },

  /** Asks for `reader`, which changes with the session. */
  identify: () => unread.marker && countAbove(unread.marker),
};

feed.changed.on(unread.update);
account.changed.on(unread.update);
listen(window, 'storage', ({ key }) => key?.endsWith('/read-place') && unread.reload());

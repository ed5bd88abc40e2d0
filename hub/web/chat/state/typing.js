// Who is typing. Others see that the visitor writes, not what; the notice ends with the message, or with a pause.
//
// Hubs show a notice for ten seconds, so the page renews it. If the page or its network is gone, the notice ends by itself.

import { personOf } from '../core/people.js';
import { isRetryable } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { account } from './account.js';
import { write } from './api.js';
import { connection } from './connection.js';
import { feed } from './feed.js';
import { later } from './lifetime.js';
import { uniqueNumber } from './store.js';

/** @typedef {{ id: number, isPaused: boolean, isOver: boolean }} Notice */

const PAUSE_MS = 10_000;
/** While so many others type, one more notice would tell nobody anything, and each costs the hubs a write. */
const MANY = 4;
const RENEW_MS = 4000;

/** @type {Notice | null} */
let current = null;
let pauseTimer = 0;
let renewTimer = 0;
/** The hub's last word: it names a few, and counts the others. */
let told = { named: /** @type {import('../core/people.js').Person[]} */ ([]), unnamed: 0 };
/** A first notice makes the visitor a user. Until the page knows which, it cannot tell its own notice from those of others. */
let isAnonymous = false;

/** @param {number} id */
const stop = (id) => write('POST', 'typing', { typing_id: id, stop: true });

/**
 * Takes the notice back until that is answered, or no longer wanted.
 * @param {number} id
 * @param {() => boolean} isWanted
 */
async function remove(id, isWanted) {
  if (isWanted() && isRetryable((await stop(id)).status)) {
    later(remove, PAUSE_MS, id, isWanted);
  }
}

/** @param {Notice} notice */
const rest = (notice) => remove(notice.id, () => notice.isPaused && !notice.isOver);

/** @param {Notice} notice */
async function announce(notice) {
  notice.isPaused = false;
  isAnonymous = !account.user;
  const id = (await write('POST', 'typing', { name: account.name, typing_id: notice.id })).value?.typing_id;
  if (id && notice.isOver && id !== notice.id) {
    // The message was sent without this id, so the notice would stay.
    typing.withdraw(id);
  } else if (id) {
    account.noteWritten(notice.id = id);
    if (notice.isPaused) {
      rest(notice);
    }
  }
  if (notice === current && notice.id) {
    clearTimeout(renewTimer);
    renewTimer = later(() => notice === current && !notice.isPaused && announce(notice), RENEW_MS);
  }
  if (id && isAnonymous) {
    await account.refresh();
  }
  isAnonymous = false;
  typing.changed.emit();
}

export const typing = {
  changed: new Signal(),

  /** Who else types: some of them, and how many they are. */
  others() {
    // Without a connection, the page would not learn that they have stopped.
    if (isAnonymous || connection.state === 'offline') {
      return { people: [], count: 0 };
    }
    const people = told.named.filter((person) => person.user !== account.user);
    return { people, count: people.length + told.unnamed };
  },

  /** A key was pressed. */
  continue() {
    clearTimeout(pauseTimer);
    current ??= { id: 0, isPaused: true, isOver: false };
    if (current.isPaused && typing.others().count < MANY) {
      announce(current);
    }
    pauseTimer = later(typing.pause, PAUSE_MS);
  },

  pause() {
    if (current && !current.isPaused) {
      current.isPaused = true;
      if (current.id) {
        rest(current);
      }
    }
  },

  /** The message is sent. Returns its number, and the id of its notice, if others see one. */
  finish() {
    clearTimeout(pauseTimer);
    const notice = current;
    const number = uniqueNumber();
    current = null;
    // One that is being taken back may be gone, and then the message would get another id.
    if (!notice || notice.isPaused) {
      return { number, sid: '' };
    }
    notice.isOver = true;
    return { number, sid: String(notice.id || '') };
  },

  /** @param {number} id Of a notice that no message will replace; 0: none. */
  withdraw: (id) => remove(id, () => id > 0),
};

feed.told.on(({ type, typing: authors = [], count = 0 }) => {
  if (type === 'typing') {
    told = { named: authors.map(personOf), unnamed: count - authors.length };
    typing.changed.emit();
  }
});
connection.changed.on(() => typing.changed.emit());

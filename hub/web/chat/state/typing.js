// Who is typing. Others see that the visitor writes, not what; the notice ends with the message, or with a pause.

import { personOf } from '../core/people.js';
import { isRetryable } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { account } from './account.js';
import { write } from './api.js';
import { feed } from './feed.js';
import { later } from './lifetime.js';
import { uniqueNumber } from './store.js';

/** @typedef {{ id: number, isPaused: boolean, isOver: boolean }} Notice */

const PAUSE_MS = 10_000;
/** While so many others type, one more notice would tell nobody anything, and each costs the hubs a write. */
const MANY = 4;
/** Of somebody who types for longer, the browser is gone and could not say so. */
const LOST_MS = 300_000;

/** @type {Notice | null} */
let current = null;
let [timer, lostTimer] = [0, 0];
/** The hub's last word: it names a few, and counts the others. */
let told = { named: /** @type {{ person: import('../core/people.js').Person, since: number }[]} */ ([]), unnamed: 0, at: 0 };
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
  [notice.isPaused, isAnonymous] = [false, !account.user];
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
  if (id && isAnonymous) {
    await account.refresh();
  }
  isAnonymous = false;
  typing.changed.emit();
}

/** Also when the next of the notices counts as lost. */
function announceOthers() {
  const waits = [told.at, ...told.named.map(({ since }) => since)].map((since) => since + LOST_MS - Date.now()).filter((wait) => wait > 0);
  clearTimeout(lostTimer);
  lostTimer = waits.length && later(announceOthers, Math.min(...waits));
  typing.changed.emit();
}

export const typing = {
  changed: new Signal(),

  /** Who else types: some of them, and how many they are. */
  others() {
    const isFresh = (/** @type {number} */ since) => !isAnonymous && Date.now() - since < LOST_MS;
    const people = told.named.filter(({ person, since }) => isFresh(since) && person.user !== account.user).map(({ person }) => person);
    return { people, count: people.length + (isFresh(told.at) ? told.unnamed : 0) };
  },

  /** A key was pressed. */
  continue() {
    clearTimeout(timer);
    current ??= { id: 0, isPaused: true, isOver: false };
    if (current.isPaused && typing.others().count < MANY) {
      announce(current);
    }
    timer = later(typing.pause, PAUSE_MS);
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
    clearTimeout(timer);
    const [notice, number] = [current, uniqueNumber()];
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
    const sinceOf = (/** @type {number} */ user) => told.named.find(({ person }) => person.user === user)?.since ?? Date.now();
    const named = authors.map(personOf).map((person) => ({ person, since: sinceOf(person.user) }));
    const unnamed = count - named.length;
    // Each poll repeats the count.
    told = { named, unnamed, at: unnamed === told.unnamed ? told.at : Date.now() };
    announceOthers();
  }
});

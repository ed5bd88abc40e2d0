// The message that is being typed: others see that somebody writes, not what. It ends with the message, or with a pause.

import { isRetryable } from '../core/retry.js';
import { account } from './account.js';
import { identity, listOptions, post } from './api.js';
import { feed } from './feed.js';
import { formFields } from './page.js';
import { uniqueNumber } from './storage.js';

/** @typedef {{ number: string, sid: string, isPaused: boolean, isOver: boolean }} Notice */

const PAUSE_MS = 10_000;

/** @type {Notice | null} */
let current = null;
let timer = 0;

/**
 * @param {string} sid
 * @returns {import('./api.js').Fields}
 */
const removal = (sid) => [['mid', sid], ['just_typing', 'on'], ...identity()];

/**
 * Takes the notice back until that is answered, or no longer wanted.
 * @param {string} sid
 * @param {() => boolean} isWanted
 */
async function remove(sid, isWanted) {
  if (isWanted() && isRetryable((await post('de.php', removal(sid))).status)) {
    setTimeout(remove, PAUSE_MS, sid, isWanted);
  }
}

/** @param {Notice} notice */
const rest = (notice) => remove(notice.sid, () => notice.isPaused && !notice.isOver);

/** @param {Notice} notice */
async function announce(notice) {
  notice.isPaused = false;
  const request = feed.nextRequest();
  const answer = await post(`index.php?${listOptions}`, formFields({ typing: 'on', shout_id: notice.sid, msg_id: notice.number, message: '.' }));
  const sid = String(answer.value?.sid || '');
  if (!sid) {
    return;
  }
  account.noteWritten(sid);
  if (notice.isOver && !notice.sid) {
    // The message was sent without this id, so the notice would stay.
    remove(sid, () => true);
    return;
  }
  notice.sid = sid;
  feed.take(request, answer.value);
  if (notice.isPaused) {
    rest(notice);
  }
}

export const typing = {
  /** A key was pressed. */
  continue() {
    clearTimeout(timer);
    current ??= { number: uniqueNumber(), sid: '', isPaused: true, isOver: false };
    if (current.isPaused) {
      announce(current);
    }
    timer = window.setTimeout(typing.pause, PAUSE_MS);
  },

  pause() {
    if (current && !current.isPaused) {
      current.isPaused = true;
      if (current.sid) {
        rest(current);
      }
    }
  },

  /** The message is sent. Returns its number, and the id that others know it by, if it has one yet. */
  finish() {
    clearTimeout(timer);
    const notice = current ?? { number: uniqueNumber(), sid: '', isOver: false };
    notice.isOver = true;
    current = null;
    return { number: notice.number, sid: notice.sid };
  },

  /** The page is left, and gets no more answers. */
  leave() {
    if (current?.sid && !current.isPaused) {
      navigator.sendBeacon('de.php', new URLSearchParams(removal(current.sid)));
      current.isPaused = true;
    }
  },
};

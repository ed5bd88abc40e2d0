// Edits, reactions and deletions. Each can be repeated without harm, so it is tried again while the hub is busy or away.

import { isRetryable, nextPause } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { account } from './account.js';
import { refusalOf, write } from './api.js';
import { connection } from './connection.js';
import { feed } from './feed.js';
import { sleep } from './lifetime.js';

/** @typedef {import('../core/timeline.js').Place} Message Its place is enough. */

const ATTEMPTS_MAX = 4;

/** The last change of each message, which the next one waits for: else a reaction and its removal could swap. */
const queues = /** @type {Map<number, Promise<string>>} */ (new Map());
/** This has the ids of the messages whose change has failed so far. Changes are not stored, so they end with the page. */
export const retried = new Set();
export const retriedChanged = new Signal();

/**
 * @param {Message} message
 * @param {string} method
 * @param {string} path Below the message's own.
 * @param {object} [body]
 */
async function attempt(message, method, path, body) {
  for (let attempts = 1, pauseMs = 0; ; attempts += 1) {
    const answer = await write(method, `messages/${message.id}${path}`, body);
    connection.note(answer);
    // An earlier attempt, or somebody else, may have deleted it.
    if (answer.status === 200 || (answer.status === 404 && method === 'DELETE')) {
      // A first reaction makes the visitor a user.
      await Promise.all([feed.read(), account.user || account.refresh()]);
      return '';
    }
    if (!isRetryable(answer.status) || (attempts >= ATTEMPTS_MAX && answer.status !== 429)) {
      return refusalOf(answer);
    }
    retried.add(message.id);
    retriedChanged.emit();
    pauseMs = nextPause(pauseMs, answer.waitSeconds);
    await sleep(pauseMs);
  }
}

/**
 * Resolves with an error's text, or an empty one.
 * @param {Parameters<typeof attempt>} change
 */
function enqueue(...change) {
  const { id } = change[0];
  const done = (queues.get(id) ?? Promise.resolve('')).then(() => attempt(...change));
  queues.set(id, done);
  return done.finally(() => {
    if (queues.get(id) === done) {
      queues.delete(id);
      retried.delete(id);
      retriedChanged.emit();
    }
  });
}

/**
 * @param {Message} message
 * @param {string} words
 */
export const edit = (message, words) => enqueue(message, 'PATCH', '', { text: words });

/**
 * @param {Message} message
 * @param {string} emoji
 * @param {boolean} isOn
 */
export const react = (message, emoji, isOn) => enqueue(message, isOn ? 'PUT' : 'DELETE', `/reactions/${encodeURIComponent(emoji)}`);

/** @param {Message} message */
export const remove = (message) => enqueue(message, 'DELETE', '');

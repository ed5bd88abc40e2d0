// Holds what all screens share: the newest summary, and the titles of forums.
import { body } from '../chat/view/dom.js';
import { ask } from './api.js';
import { forumName, inPlainWords, peerName } from './words.js';

/**
 * @typedef {import('./types.js').Summary} Summary
 * @typedef {object} Screen
 * @property {(summary: Summary) => void} render It is called after each change, while the screen is visible.
 * @property {{ refresh(): unknown, refreshIfDue(): void }[]} polls They run while the screen is visible.
 * @property {(query: URLSearchParams) => void} [enter]
 */

const TITLE_LIFETIME_MS = 60_000;

/** @type {{ summary: Summary | null, isLost: boolean }} */
export const state = { summary: null, isLost: false };

/** With this beginning, a command reaches this hub from any folder of its machine. */
export const hubctl = body.dataset.hubctl ?? 'hubctl';

const changes = new EventTarget();

/** Has the visible screen drawn again. */
export const changed = () => changes.dispatchEvent(new Event('change'));

/** @param {() => void} listener */
export const onChange = (listener) => changes.addEventListener('change', listener);

/** @param {number} peer */
export const nameOf = (peer) => peerName(state.summary?.peers ?? [], peer);

/** Gives the address at which visitors reach the server. A hub of a cluster may have no `--public-url`. */
export function publicUrl() {
  const { summary } = state;
  if (summary?.overview.public_url) return summary.overview.public_url;

  const own = summary?.hubs.find((hub) => hub.hub === summary.answered_by)?.http || location.hostname;
  return own.includes('://') ? own : `${location.protocol}//${own}`;
}

/** @type {Map<number, string>} */
const titles = new Map();
/** @type {Map<number, number>} */
const askedAt = new Map();
/** @type {number[]} */
const wanted = [];

async function loadTitles() {
  const forums = wanted.splice(0);
  const found = await ask(`api/titles?forums=${forums}`).catch(() => null);
  if (!found) return;
  for (const forum of forums) titles.set(forum, found[forum] ?? '');
  changed();
}

/**
 * Gives a forum's title as far as it is known. The titles that a screen lacks are then loaded with one request.
 * @param {number} forum
 */
export function titleOf(forum) {
  if (Date.now() - (askedAt.get(forum) ?? 0) > TITLE_LIFETIME_MS) {
    askedAt.set(forum, Date.now());
    if (!wanted.length) queueMicrotask(loadTitles);
    wanted.push(forum);
  }
  return forumName(forum, titles.get(forum));
}

/**
 * Puts names, titles and local times into a sentence, and points its commands at this hub.
 * @param {string} sentence
 */
export const readable = (sentence) => inPlainWords(sentence, { peers: state.summary?.peers ?? [], titleOf, hubctl });

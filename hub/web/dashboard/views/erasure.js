// The dashboard's erasures: a dry run first, then a confirmation. What the hub says is shown as text, never as markup.
import { byId, h, inputById } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { changed, readable } from '../state.js';
import { messageOf, notify, redraw, textNodes } from '../widgets.js';
import { dateAndTime } from '../words.js';

/**
 * The messages of `sites.proto` that this page reads.
 * @typedef {{ user_id: number, account: string, sessions: number, forums: number, messages: number, images: number, at_least: boolean,
 *   excerpt: string }} Report
 * @typedef {{ as_of_ms: number, deletions: number, hubs: string[], peers: string[], away: string[],
 *   stores?: string[], uncountable_images?: number }} Progress
 * @typedef {{ erased: Report, pending: boolean, scrub: Progress, log: { at_s: number, action: string, detail: string }[] }} Reply
 */

const POLL_MS = 1000;
const CACHED = ' Browsers that have shown an image may keep it in their cache for a day.';

const [kind, what, forum, said, confirmation] = ['erase-kind', 'erase-what', 'erase-forum', 'erase-said', 'erase-confirm'].map(inputById);
/** Counts the operator's steps, so that the answer to an earlier one is not shown. */
let steps = 0;
/** @type {Reply['log'] | null} */
let log = null;

/**
 * @param {object} action
 * @returns {Promise<Reply>}
 */
const ask = (action) => order('api/erasure', { forum: 'erase_message' in action ? forum.value : '', action });

/**
 * Runs a step, which shows sentences for as long as `show` says that it is the newest.
 * @param {(show: (sentence: string) => boolean) => Promise<void> | void} step
 */
async function attempt(step) {
  const number = ++steps;
  const show = (/** @type {string} */ textContent, className = '') => number === steps && Boolean(Object.assign(said, { textContent, className }));
  confirmation.hidden = true;
  show('One moment …');
  try {
    await step(show);
  } catch (error) {
    show(messageOf(error), 'bad');
  }
}

/** @param {boolean} isDryRun */
function erase(isDryRun) {
  const field = kind.value === 'image' ? 'url' : kind.value;
  return ask({ [`erase_${kind.value}`]: { [field]: what.value, dry_run: isDryRun } });
}

/** @param {Report} report */
function describe(report) {
  const count = (/** @type {number} */ number, /** @type {string} */ noun) => number && `${number} ${noun}${number === 1 ? '' : 's'}`;
  const messages = report.messages && `${count(report.messages, 'message')} in ${count(report.forums, 'forum')}`;
  const parts = [
    report.account && `the account ${report.account}`, count(report.sessions, 'session'),
    report.at_least ? `at least ${messages || '0 messages'}` : messages, count(report.images, 'image'),
  ].filter(Boolean);
  return `${parts.join(', ') || 'what is left'}${report.user_id ? ` of user u${report.user_id}` : ''}${report.excerpt && `: “${report.excerpt}”`}`;
}

/** @param {string[]} texts Each begins with a peer, such as `p2 (attic)`, or with a hub, such as `h1`. */
const names = (texts) => texts.map((text) => readable(text.replace(/^(p\d+) \(.*?\)(?=$| keeps )/, '$1')));

/** @param {Progress} progress */
function describeScrub(progress) {
  const late = [...names(progress.hubs), ...names(progress.peers), ...progress.deletions ? ['deletions that are under way'] : []];
  const notes = progress.away.length ? [`Away; they erase when they return: ${names(progress.away).join(', ')}.`] : [];
  if (progress.uncountable_images) {
    notes.push(`Images that stay although their last message may be gone: ${progress.uncountable_images}.`);
  }
  const outcome = progress.stores?.length
    ? `What was deleted may remain where no scrub reaches: ${names(progress.stores).join('; ')}.`
    : 'Every hub and every connected peer that can has erased what was deleted. Backups keep what they have.';
  const state = late.length ? `Waiting for ${late.join(', ')}.` : outcome;
  return { isOver: !late.length, sentence: [state, ...notes].join(' ') };
}

/** @param {Reply['log']} entries */
function drawLog(entries) {
  const lines = entries.map(({ at_s: at, detail }) => `${dateAndTime(at * 1000)}: ${readable(detail)}`);
  redraw(byId('erasure-log'), lines, () => (lines.length ? lines : ['Nothing yet.']).map((line) => h('li', {}, ...textNodes(line))));
}

async function showLog() {
  ({ log } = await ask({ list_erasures: {} }));
  changed();
}

byId('erasure').addEventListener('input', () => {
  forum.hidden = kind.value !== 'message';
  attempt((show) => { show(''); });
});
byId('erasure').addEventListener('submit', (event) => {
  event.preventDefault();
  attempt(async (show) => {
    if (show(`This would erase ${describe((await erase(true)).erased)}.`)) {
      confirmation.hidden = false;
    }
  });
});
confirmation.addEventListener('click', () => attempt(async (show) => {
  what.focus();
  const { erased, pending } = await erase(false);
  show(`${pending ? 'Erasing' : 'Erased'} ${describe(erased)}. The bytes leave all files with the next scrub. Backups keep them until they are deleted.${erased.images ? CACHED : ''}`);
  await showLog();
}));
byId('scrub').addEventListener('click', () => attempt(async (show) => {
  let { scrub } = await ask({ scrub: { begin: true } });
  while (show(describeScrub(scrub).sentence) && !describeScrub(scrub).isOver) {
    await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
    ({ scrub } = await ask({ scrub: { as_of_ms: scrub.as_of_ms } }));
  }
}));
byId('erasures').addEventListener('toggle', () => showLog().catch((error) => notify(messageOf(error))));

/** @type {import('../state.js').Screen} */
export const erasureScreen = { render: () => log && drawLog(log), polls: [] };

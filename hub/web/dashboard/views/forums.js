// Lists and finds forums, and moves their copies.
import { byId, dialogById, inputById } from '../../chat/view/dom.js';
import { ask, order, Poll } from '../api.js';
import { changed, nameOf, state, titleOf } from '../state.js';
import { fillTable } from '../table.js';
import { attempt, messageOf, notify, setText } from '../widgets.js';
import { capitalized, count, forumStatus } from '../words.js';
import { planPoll, renderMoves, renderPlan } from './moves.js';

/** @typedef {import('../types.js').Forum} Forum */

/** A small forum has arrived by then, so the list is loaded again. */
const MOVE_SETTLES_MS = 2000;

/**
 * This holds either the parameters of `api/forums`, or the `name` of one forum.
 * @type {Record<string, string>}
 */
let filter = {};
/** @type {import('../types.js').ForumPage} */
let page = { forums: [], more: false };

function caption() {
  if (filter.name) return 'The forum of that name';
  if (filter.peer) return `Forums on ${nameOf(Number(filter.peer))}`;
  if (filter.unhealthy) return 'Forums with too few copies, or that may lack messages';
  return filter.busiest ? 'Busiest forums' : 'All forums';
}

const forumsPoll = new Poll({
  everyMs: 10_000,
  pauseFactor: 50,
  load() {
    const parameters = new URLSearchParams(filter);
    // A forum's name is a secret, so it never appears in an address.
    return filter.name ? ask('api/forum', { method: 'POST', body: parameters }) : ask(`api/forums?${parameters}`);
  },
  show(found) {
    page = found;
    setText('shown', `${caption()}${filter.after ? ', continued' : ''}${page.forums.length ? '' : ': none'}`);
    changed();
  },
  fail(error) {
    page = { forums: [], more: false };
    setText('shown', capitalized(messageOf(error)));
    changed();
  },
});

/** @param {Record<string, string>} next */
function list(next) {
  filter = next;
  return forumsPoll.refresh();
}

/** @type {(path: string, body: object) => Promise<void>} */
const orderMove = (path, body) => attempt(async () => {
  await order(path, body);
  setTimeout(() => forumsPoll.refresh(), MOVE_SETTLES_MS);
  await Promise.all([forumsPoll.refresh(), planPoll.refresh()]);
});

/** @param {Forum} forum */
function offerMove({ forum, replicas, joining }) {
  const targets = (state.summary?.peers ?? [])
    .filter((peer) => peer.state === 'active' && peer.connected_to_hub !== null && !peer.archive_only)
    .map((peer) => peer.peer)
    .filter((peer) => !replicas.includes(peer) && !joining.includes(peer));
  if (!targets.length) {
    const others = state.summary?.peers_left_out ? ' `hubctl forum move` also takes those that are not listed.' : '';
    notify(`No machine can take this forum. Each has it already, is away or paused, or keeps only the archive.${others}`);
    return;
  }

  const option = (/** @type {number} */ peer) => new Option(nameOf(peer), String(peer));
  byId('move-from').replaceChildren(...replicas.map(option));
  byId('move-to').replaceChildren(...targets.map(option));
  setText('move-title', `Move ${titleOf(forum)}`);

  const dialog = dialogById('move');
  dialog.returnValue = '';
  dialog.onclose = () => {
    if (dialog.returnValue !== 'move') return;
    orderMove('api/move', { forum, from: Number(inputById('move-from').value), to: Number(inputById('move-to').value) });
  };
  dialog.showModal();
}

/** @param {Forum} forum */
function forumRow(forum) {
  const id = forum.forum;
  const subject = titleOf(id);
  const internals = `f${id}, primary p${forum.primary}, epoch ${forum.epoch}, ${count(forum.open_tasks, 'message')} waiting`;
  const cells = [
    subject,
    forumStatus(forum),
    [...forum.replicas.map(nameOf), ...forum.joining.map((peer) => `${nameOf(peer)} (arriving)`)].join(', '),
    { text: count(forum.tasks_per_minute, 'message'), note: count(forum.reads_per_minute, 'read') },
    { text: internals, note: `key ${forum.key ?? '–'}` },
    [
      { text: 'Watch', subject, run: () => location.assign(`#/overview?forum=${id}`) },
      { text: 'Move', subject, run: () => offerMove(forum) },
      { text: 'Move back', subject, run: () => orderMove('api/reverse', { forum: id }) },
    ],
  ];
  return { key: id, cells };
}

byId('find').onsubmit = (event) => {
  event.preventDefault();
  list({ name: inputById('name').value });
};
byId('all').onclick = () => list({});
byId('busiest').onclick = () => list({ busiest: '1' });
byId('short').onclick = () => list({ unhealthy: '1' });
byId('forums-next').onclick = async () => {
  await list({ ...filter, after: String(page.forums.at(-1)?.forum) });
  byId('forums').focus();
};

/** @type {import('../state.js').Screen} */
export const forumsScreen = {
  polls: [forumsPoll, planPoll],

  enter(query) {
    const peer = query.get('peer');
    if (peer) filter = { peer };
    else if (filter.peer) filter = {};
  },

  render(summary) {
    fillTable('forums', page.forums.map(forumRow));
    byId('forums-next').hidden = !page.more || Boolean(filter.busiest);
    renderMoves(summary);
    renderPlan();
  },
};

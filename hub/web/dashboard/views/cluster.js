// Shows the live picture on the overview, and follows the forum that the operator has chosen for it.
import { byId, inputById } from '../../chat/view/dom.js';
import { ask, Poll, Refusal } from '../api.js';
import { createPicture } from '../picture.js';
import { changed, titleOf } from '../state.js';
import { redraw } from '../widgets.js';

/** @typedef {import('../types.js').ForumPage} ForumPage */

const picture = createPicture(byId('picture'));
const chooser = inputById('picture-forum');

/** @type {number[]} */
let offered = [];
/** @type {number | null} */
let chosen = null;
/** @type {import('../types.js').Forum | null} */
let forum = null;

const chosenPoll = new Poll({
  everyMs: 2000,
  load: async () => (chosen === null ? { forums: [] } : ask(`api/forum?id=${chosen}`)),
  show(/** @type {ForumPage} */ page) {
    forum = page.forums[0] ?? null;
    changed();
  },
  fail(error) {
    if (error instanceof Refusal && error.status === 404) chooseForum(null);
  },
});

const offeredPoll = new Poll({
  everyMs: 10_000,
  pauseFactor: 50,
  load: () => ask('api/forums'),
  show(/** @type {ForumPage} */ page) {
    offered = page.forums.map((one) => one.forum);
    if (chosen === null && offered.length) chooseForum(offered[0]);
  },
});

export const picturePolls = [offeredPoll, chosenPoll];

/** @param {number | null} id */
export function chooseForum(id) {
  chosen = id;
  chosenPoll.refresh();
}

/** @param {import('../types.js').Summary} summary */
export function renderPicture(summary) {
  picture.update(summary, forum, forum ? titleOf(forum.forum) : '');

  byId('picture-chooser').hidden = chosen === null;
  // New options would close the list while the operator is choosing.
  if (chosen === null || document.activeElement === chooser) return;

  const moving = summary.migrations.map((move) => move.forum);
  const options = [...new Set([...offered, ...moving, chosen])].map((id) => [titleOf(id), String(id)]);
  redraw(chooser, options, () => options.map(([title, id]) => new Option(title, id)));
  chooser.value = String(chosen);
}

chooser.onchange = () => chooseForum(Number(chooser.value));

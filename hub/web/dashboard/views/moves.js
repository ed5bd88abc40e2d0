// Shows the copies that are being moved, and the moves that the hubs plan.
import { byId } from '../../chat/view/dom.js';
import { ask, order, Poll } from '../api.js';
import { changed, nameOf, readable, titleOf } from '../state.js';
import { fillTable } from '../table.js';
import { attempt, setSentence } from '../widgets.js';
import { capitalized, size } from '../words.js';

/**
 * @typedef {import('../types.js').Summary} Summary
 * @typedef {import('../table.js').Row} Row
 */

/** @type {Record<string, string>} */
const STAGES = { invited: 'Starting', seeding: 'Copying', draining: 'Moved' };
/** @type {Record<string, string>} */
const STEPS = { invite: 'Make a copy', 'move primary': 'Change the main copy', 'remove replica': 'Remove a copy', 'take back': 'Cancel a move' };

/** @type {import('../types.js').Plan | null} */
let plan = null;

export const planPoll = new Poll({
  everyMs: 10_000,
  pauseFactor: 50,
  load: () => ask('api/plan'),
  show(reply) {
    plan = reply;
    changed();
  },
  // Without a leader there is no plan, and the overview says so.
  fail() {
    plan = null;
  },
});

const dueSteps = () => plan?.steps.filter((step) => !step.held_back) ?? [];

/** @type {(from: number | null, to: number) => string} */
const route = (from, to) => (from === null ? nameOf(to) : `${nameOf(from)} → ${nameOf(to)}`);

/** @param {import('../types.js').Migration} move */
function progressOf({ stage, bytes_done: done, bytes_total: total }) {
  if (stage === 'draining') return 'The old copy is kept for a while.';
  if (total > 0) return `${Math.floor((Math.min(done, total) * 100) / total)} % of ${size(total)}`;
  return done > 0 ? size(done) : '';
}

/** @param {Summary} summary */
export function renderMoves({ migrations, more_migrations: hasMore }) {
  fillTable('moves', migrations.map((move) => ({
    key: move.invitation,
    cells: [
      titleOf(move.forum),
      { text: route(move.replaces, move.target), note: move.replaces === null ? 'gets an additional copy' : '' },
      { text: STAGES[move.stage] ?? capitalized(move.stage), note: progressOf(move), tone: move.stage === 'draining' ? 'good' : 'idle' },
      capitalized(readable(move.waits_for)) || '–',
    ],
  })));
  const none = migrations.length ? '' : 'No forum is being moved.';
  setSentence('moves-note', hasMore ? 'There are more, which `hubctl migrations` lists.' : none);
}

/**
 * @param {import('../types.js').Blocked} blocked
 * @returns {Row}
 */
function blockedRow({ forum, needs, obstacles, others }) {
  const reasons = obstacles.map(({ peer, why }) => `${nameOf(peer)} ${why}`);
  if (others) reasons.push(`${others} more cannot`);
  const why = reasons.join(', ') || 'There is no other machine.';
  return { key: `${forum} ${needs}`, cells: [titleOf(forum), capitalized(readable(needs)), { text: 'Not possible', tone: 'warn' }, why] };
}

export function renderPlan() {
  byId('plan-card').hidden = !plan?.steps.length && !plan?.blocked.length;
  if (!plan) return;

  const steps = plan.steps.map((step) => ({
    key: `${step.forum} ${step.what} ${step.peer}`,
    cells: [
      titleOf(step.forum),
      { text: STEPS[step.what] ?? step.what, note: route(step.replaces, step.peer) },
      step.held_back ? 'Later' : 'Now',
      capitalized(readable(step.why)),
    ],
  }));
  fillTable('plan', [...steps, ...plan.blocked.map(blockedRow)]);

  const hasMore = plan.steps_left_out > 0 || plan.blocked_total > plan.blocked.length;
  setSentence('plan-note', hasMore ? 'There are more, which `hubctl plan` lists.' : '');
  byId('carry-out').hidden = !plan.by_hand || !dueSteps().length;
}

byId('carry-out').onclick = () => attempt(async () => {
  const steps = dueSteps().map(({ forum, what, peer, replaces }) => ({ forum, what, peer, replaces }));
  await order('api/plan', { steps });
  await planPoll.refresh();
});

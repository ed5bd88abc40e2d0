// Lists the server's problems, each with the button that its remedy asks for.
import { button, byId, h } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { nameOf } from '../state.js';
import { attempt, redraw, sentence, textNodes } from '../widgets.js';
import { withNames } from '../words.js';

/**
 * @typedef {import('../types.js').Problem} Problem
 * @typedef {import('../types.js').Summary} Summary
 */

/**
 * These remedies begin on another screen. The others need a terminal, and the problem's sentence has the command.
 * @type {Record<string, { text: string, href: string }>}
 */
const LINKS = {
  check_hubs: { text: 'Show the hubs', href: '#/hubs' },
  free_disk: { text: 'Show the hubs', href: '#/hubs' },
  check_duties: { text: 'Show the duties', href: '#/hubs' },
  test_mail: { text: 'Send a test mail', href: '#/hubs' },
  check_peers: { text: 'Show the machines', href: '#/volunteers' },
  add_peer: { text: 'Invite a volunteer', href: '#/setup?step=volunteer' },
  check_forums: { text: 'Show the forums', href: '#/forums' },
  check_plan: { text: 'Show the planned moves', href: '#/forums' },
  check_erasures: { text: 'Show the erasures', href: '#/erasure' },
  check_archive: { text: 'Show the archive', href: '#/backup' },
  back_up: { text: 'Download a backup', href: '#/backup' },
};

/**
 * @param {Problem} problem
 * @returns {HTMLElement | null}
 */
function controlFor({ remedy, subject }) {
  if (!remedy) return null;
  if (remedy.action === 'resume_peer') {
    const resume = () => attempt(() => order('api/peer', { peer: remedy.peer, state: 'active' }));
    return button('plain', resume, h('span', {}, ...textNodes(`Resume ${nameOf(remedy.peer)}`)));
  }
  const raise = { text: 'Raise the quota', href: `#/hubs?quota=${encodeURIComponent(subject)}` };
  const link = remedy.action === 'raise_quota' ? raise : LINKS[remedy.action];
  return link ? h('a', { className: 'button plain', href: link.href }, link.text) : null;
}

/** @param {Problem} problem */
function drawProblem(problem) {
  const control = controlFor(problem);
  return h('li', {}, ...sentence(problem.text), ...(control ? [h('div', {}, control)] : []));
}

/** @param {Summary} summary */
export function renderProblems({ health, peers }) {
  const problems = (health?.problem_details ?? []).map((problem) => ({ ...problem, text: withNames(problem.text, peers) }));
  byId('problems-card').hidden = !problems.length;
  redraw(byId('problems'), problems, () => problems.map(drawProblem));
}

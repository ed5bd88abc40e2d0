// Decides which buttons a problem gets, and takes the commands that these replace out of its sentence. All functions are pure.
import { withoutQuotedNames } from './words.js';

/**
 * @typedef {import('./types.js').Problem} Problem
 * @typedef {{ text: string, href: string } | { resumes: number }} Control It leads to another screen, or resumes a peer.
 */

/**
 * These remedies begin on another screen. The others need a terminal, and the problem's sentence has the command.
 * @type {Record<string, Control>}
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
 * Each of these commands does the same as the link of a remedy.
 * @type {Record<string, string>}
 */
const ACTIONS_OF_COMMANDS = {
  'hubctl hub list': 'check_hubs',
  'hubctl duties': 'check_duties',
  'hubctl peers': 'check_peers',
  'hubctl invite': 'add_peer',
  'hubctl invite --archive-only': 'add_peer',
  'hubctl invite --owner NAME': 'add_peer',
  'hubctl forums --unhealthy': 'check_forums',
  'hubctl plan': 'check_plan',
  'hubctl plan --carry-out': 'check_plan',
  'hubctl erase wait': 'check_erasures',
  'hubctl archive status': 'check_archive',
  'hubctl backup DIR': 'back_up',
};

/**
 * These parts of a sentence can go without breaking it: a remark in brackets, a command behind "with", and any clause but the first.
 * They are tried in this order, so that as much advice as possible stays.
 */
const DISPENSABLE = [/ \([^()]*\)/g, / with `[^`]*`/g, /[:;.] (?:(?![:;.] ).)*/g];
const COMMAND = /(?<=`)hubctl [^`]*(?=`)/g;

/**
 * @param {string} quota
 * @returns {Control}
 */
const raising = (quota) => ({ text: 'Raise the quota', href: `#/hubs?quota=${encodeURIComponent(quota)}` });

/**
 * @param {Problem} problem
 * @returns {Control | undefined}
 */
function controlOfRemedy({ remedy, subject }) {
  if (remedy?.action === 'resume_peer') return { resumes: remedy.peer };
  return remedy?.action === 'raise_quota' ? raising(subject) : LINKS[remedy?.action ?? ''];
}

/**
 * @param {string} command
 * @param {Problem} problem
 * @returns {Control | undefined}
 */
function controlOfCommand(command, problem) {
  const peer = /^hubctl peer resume p(\d+)$/.exec(command)?.[1];
  if (peer) return { resumes: Number(peer) };
  return command.startsWith('hubctl bounds ') ? raising(problem.subject) : LINKS[ACTIONS_OF_COMMANDS[command]];
}

/**
 * Returns a problem's sentence without the commands for which the dashboard has a button, and these buttons.
 * @param {Problem} problem
 */
export function adviceFor(problem) {
  const controls = [controlOfRemedy(problem)];
  let text = withoutQuotedNames(problem.text);
  for (const pattern of DISPENSABLE) {
    text = text.replace(pattern, (part) => {
      const replacements = (part.match(COMMAND) ?? []).map((command) => controlOfCommand(command, problem));
      if (!replacements.length || replacements.includes(undefined)) return part;
      controls.push(...replacements);
      return '';
    });
  }
  const byContent = new Map(controls.flatMap((control) => (control ? [[JSON.stringify(control), control]] : [])));
  return { text, controls: [...byContent.values()] };
}

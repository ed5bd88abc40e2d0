// The first screen: whether the server works, what a loss would cost, what to do next, and what has happened.
import { byId, h } from '../../chat/view/dom.js';
import { readable, state, titleOf } from '../state.js';
import { redraw, sentence, setSentence, setText } from '../widgets.js';
import { capitalized, count, dateAndTime } from '../words.js';
import { chartsPoll, MAIN_MEASURES } from './charts.js';
import { chooseForum, picturePolls, renderPicture } from './cluster.js';
import { renderProblems } from './problems.js';

/**
 * @typedef {import('../types.js').Summary} Summary
 * @typedef {import('../words.js').Status} Status
 */

/** @type {Record<string, Status>} */
const VERDICTS = {
  ok: { text: 'Working', tone: 'good' },
  warning: { text: 'Needs attention', tone: 'warn' },
  down: { text: 'Not working', tone: 'bad' },
};

/** @type {Record<string, Status & { button?: string, href?: string }>} */
const NEXT_STEPS = {
  fix: { text: 'Fix a problem', tone: 'warn' },
  site: { text: 'Add your website', button: 'Create a site', href: '#/setup?step=site' },
  archive: { text: 'Protect your data', button: 'Turn on the archive', href: '#/setup?step=archive' },
  volunteer: { text: 'Add a machine', button: 'Invite a volunteer', href: '#/setup?step=volunteer' },
  wait: { text: 'Wait a moment', button: 'Watch the archive', href: '#/backup' },
  none: { text: 'Nothing', tone: 'good' },
};

const EVENT_TONES = { good: 'good', info: 'idle', warning: 'warn' };

/**
 * @param {Summary} summary
 * @returns {Status}
 */
export function verdictOf({ overview, health }) {
  if (state.isLost) return { text: 'No answer', tone: 'bad' };
  if (overview.state === 'warning' && health?.refused.length) return { text: 'Partly working', tone: 'bad' };
  return VERDICTS[overview.state];
}

/**
 * @param {string} id
 * @param {Status} headline
 * @param {string} explanation
 */
function showAnswer(id, { text, tone }, explanation) {
  setText(`${id}-headline`, text);
  byId(`${id}-headline`).className = tone ? `headline status ${tone}` : 'headline';
  setSentence(id, explanation);
}

/** @param {Summary} summary */
function renderAnswers(summary) {
  const { overview } = summary;
  const next = NEXT_STEPS[overview.next_step] ?? NEXT_STEPS.fix;
  byId('next-button').hidden = state.isLost || !next.href;
  byId('next-button').setAttribute('href', next.href ?? '#/setup');
  setText('next-button', next.button ?? '');

  if (state.isLost) {
    showAnswer('working', verdictOf(summary), 'This page has lost its connection to the hub.');
    showAnswer('loss', { text: 'Not known', tone: 'idle' }, 'The hub must answer before this can be said.');
    showAnswer('next', { text: 'Check the hub' }, 'See whether it runs, and whether you can reach it. In a cluster, open another hub’s dashboard.');
    return;
  }
  const doubt = overview.new_server ? ` ${capitalized(overview.new_server)}.` : '';
  showAnswer('working', verdictOf(summary), overview.working + doubt);
  showAnswer('loss', overview.is_safe ? { text: 'Protected', tone: 'good' } : { text: 'Data at risk', tone: 'warn' }, overview.loss);

  // The hub's advice repeats the first problem, which is listed in full right below the cards.
  const isListed = overview.next_step === 'fix' && summary.health?.problems.length;
  showAnswer('next', next, isListed ? 'Begin at the top of the list below.' : overview.next);
}

/**
 * The hub knows a forum only by its number, with which the sentence of a move begins.
 * @param {Summary['events'][number]} event
 */
function withTitle(event) {
  const text = event.text.replace(/\p{Bidi_Control}/gu, '');
  return { ...event, text: text.replace(/^Forum (\d+)/, (_, forum) => titleOf(Number(forum))) };
}

/** @param {Summary['events'][number]} event */
function drawEvent(event) {
  const at = new Date(event.at_ms);
  const isToday = at.toDateString() === new Date().toDateString();
  const time = h('small', {}, isToday ? at.toLocaleTimeString() : dateAndTime(event.at_ms));
  const text = h('bdi', { dir: 'ltr' }, event.text);
  return h('li', { className: `status ${EVENT_TONES[event.level]}` }, h('div', {}, text, time));
}

/** @type {import('../state.js').Screen} */
export const overviewScreen = {
  polls: [...picturePolls, chartsPoll('main-charts', MAIN_MEASURES)],

  enter(query) {
    const forum = Number(query.get('forum'));
    if (forum) chooseForum(forum);
  },

  render(summary) {
    const { overview } = summary;
    const events = summary.events.map(withTitle);
    renderAnswers(summary);
    renderPicture(summary);
    renderProblems(summary);

    const steps = overview.encryption ?? [];
    byId('encryption-card').hidden = !steps.length;
    redraw(byId('encryption'), steps.map(readable), () => steps.map((step) => h('li', {}, ...sentence(step))));

    setText('figures', [count(overview.sites, 'site'), count(summary.forums, 'forum'), count(overview.volunteers, 'volunteer')].join(' · '));
    redraw(byId('events'), events, () => (events.length ? events.map(drawEvent) : [h('li', { className: 'dim' }, 'Nothing has happened yet.')]));
  },
};

// Lists the hubs and their duties, and shows all charts and the mail of the one that serves this page.
import { readable } from '../state.js';
import { fillTable } from '../table.js';
import { setText } from '../widgets.js';
import { capitalized, count, duration, size } from '../words.js';
import { ALL_MEASURES, chartsPoll } from './charts.js';
import { mailPoll } from './mail-form.js';
import { quotasPoll, selectQuota } from './quota-form.js';

/**
 * @typedef {import('../types.js').Duty} Duty
 * @typedef {import('../types.js').Hub} Hub
 * @typedef {import('../types.js').Summary} Summary
 */

/** @type {Record<string, string>} */
const ROLES = { leader: 'Leader', voter: 'Follower', observer: 'Observer' };

/** @type {Record<string, import('../words.js').Status>} */
const DUTY_STATES = {
  starting: { text: 'Starting', tone: 'idle' },
  ok: { text: 'Working', tone: 'good' },
  retrying: { text: 'Trying again', tone: 'warn' },
  failing: { text: 'Failing', tone: 'bad' },
  overdue: { text: 'Overdue', tone: 'bad' },
};

/**
 * @param {Hub} hub
 * @returns {import('../words.js').Status}
 */
function statusOf({ reachable, replicating, lag }) {
  const note = lag ? `${count(lag, 'change')} behind` : '';
  if (!reachable) return { text: 'Not answering', note, tone: 'bad' };
  if (replicating === false) return { text: 'Not receiving changes', note, tone: 'bad' };
  return { text: 'Running', note: lag === 0 ? 'up to date' : note, tone: 'good' };
}

/** @param {Hub} hub */
function clockOf({ clock_ahead_ms: ahead }) {
  if (ahead === null) return '–';
  if (Math.abs(ahead) < 1000) return 'Correct';
  return `${duration(Math.abs(ahead))} ${ahead > 0 ? 'ahead' : 'behind'}`;
}

/**
 * @param {Hub} hub
 * @param {number} own
 * @returns {import('../table.js').Row}
 */
function hubRow(hub, own) {
  const free = hub.free_bytes === null ? '–' : size(hub.free_bytes);
  return {
    key: hub.hub,
    cells: [
      { text: `Hub ${hub.hub}${hub.hub === own ? ' (this one)' : ''}`, note: hub.http },
      statusOf(hub),
      ROLES[hub.role] ?? hub.role,
      hub.is_short_of_disk ? { text: free, note: 'nearly full', tone: 'bad' } : free,
      hub.version || '–',
      hub.rtt_us === null ? '–' : `${Math.round(hub.rtt_us / 1000)} ms`,
      clockOf(hub),
    ],
  };
}

/** @param {number | null} ageMs */
const ago = (ageMs) => (ageMs === null ? '–' : `${duration(ageMs)} ago`);

/**
 * @param {Duty} duty
 * @returns {import('../table.js').Row}
 */
function dutyRow(duty) {
  return {
    key: `${duty.hub} ${duty.name}`,
    cells: [
      { text: duty.name, note: capitalized(duty.about) },
      `Hub ${duty.hub}`,
      DUTY_STATES[duty.state] ?? duty.state,
      ago(duty.success_age_ms),
      { text: ago(duty.error_age_ms), note: readable(duty.last_error).replaceAll('`', '') },
    ],
  };
}

/** @param {Summary} summary */
function describeSharing({ moved }) {
  const total = moved ? moved.hub + moved.readers + moved.kept : 0;
  if (!moved || !total) return '';

  const share = (/** @type {number} */ bytes) => `${Math.round((100 * bytes) / total)} %`;
  const refused = moved.refused ? ` They discarded ${size(moved.refused)} of false data from other readers.` : '';
  return `Browsers report ${size(total)} of pictures and films: ${share(moved.readers)} from other readers, `
    + `${share(moved.hub)} from hubs, and ${share(moved.kept)} kept from before.${refused}`;
}

/** @type {import('../state.js').Screen} */
export const hubsScreen = {
  polls: [chartsPoll('all-charts', ALL_MEASURES), quotasPoll, mailPoll],
  enter: (query) => selectQuota(query.get('quota')),
  render(summary) {
    const { outbox } = summary;
    fillTable('hubs', summary.hubs.map((hub) => hubRow(hub, summary.answered_by)));
    setText('hubs-note', `Visitors have ${count(summary.sessions, 'session')}. ${describeSharing(summary)}`);
    fillTable('duties', (summary.health?.duties ?? []).map(dutyRow));
    setText('outbox', outbox ? `Notifications waiting: ${outbox.for_mail} for mail, and ${outbox.for_webhooks} for webhooks.` : '');
  },
};

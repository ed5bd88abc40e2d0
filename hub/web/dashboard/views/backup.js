// Shows the copies of the archive, and the daily backups, and makes or downloads a new one.
import { byId, saveFile } from '../../chat/view/dom.js';
import { Poll, ask, order, orderFile } from '../api.js';
import { nameOf, readable } from '../state.js';
import { fillTable } from '../table.js';
import { onSubmit, setSentence, setText } from '../widgets.js';
import { dateAndTime, duration, size } from '../words.js';
import { renderArchiveForm } from './archive-form.js';

/** @type {Record<string, import('../words.js').Status>} */
const CONDITIONS = {
  starting: { text: 'Starting', note: 'Its first copy is being written.', tone: 'idle' },
  current: { text: 'Current', tone: 'good' },
  behind: { text: 'Behind', tone: 'warn' },
  away: { text: 'Away', tone: 'warn' },
  full: { text: 'No room', tone: 'bad' },
  spare: { text: 'Spare', note: 'Enough other machines keep the archive.', tone: 'idle' },
};

/** @type {import('../words.js').Status} */
const UNKNOWN = { text: 'Not known', note: 'This hub reaches no leader.', tone: 'idle' };

/**
 * @param {import('../types.js').ArchiveCopy} copy
 * @param {boolean} hasQuorum
 */
function copyRow(copy, hasQuorum) {
  const status = hasQuorum ? CONDITIONS[copy.condition] ?? { text: copy.condition } : UNKNOWN;
  const cells = [
    nameOf(copy.peer),
    { ...status, note: readable(copy.failure).replaceAll('`', '') || status.note },
    copy.at_ms ? dateAndTime(copy.at_ms) : '–',
    size(copy.bytes),
  ];
  return { key: copy.peer, cells };
}

/**
 * @typedef {object} DailyBackup
 * @property {string} name
 * @property {number} at_ms
 * @property {number} messages
 * @property {number} bytes
 * @property {boolean} is_complete
 * @property {boolean} is_verified
 * @property {boolean} is_foreign
 */

/**
 * @param {DailyBackup} backup
 * @returns {import('../words.js').Status}
 */
function statusOf(backup) {
  if (backup.is_foreign) return { text: 'Another server’s', note: 'Restore it, or move it elsewhere.', tone: 'warn' };
  if (!backup.is_complete) return { text: 'Incomplete', note: 'It lacks some forums or files.', tone: 'warn' };
  return backup.is_verified ? { text: 'Verified', tone: 'good' } : { text: 'Complete', note: 'Some messages could not be verified.', tone: 'idle' };
}

const dailyPoll = new Poll({
  everyMs: 10_000,
  load: () => ask('api/backups'),
  show(/** @type {{ folder: string, keep: number, backups: DailyBackup[] }} */ { folder, keep, backups }) {
    setSentence('daily-about', keep
      ? `This hub makes a backup every night, and keeps those of the last ${keep === 1 ? 'day' : `${keep} days`} in \`${folder}\`. They do not survive the loss of this machine, so copy them elsewhere.`
      : 'This hub makes no daily backups. To get them, start it with `--backup-keep 7`.');
    byId('daily-form').hidden = !keep;
    fillTable('daily-backups', backups.map((backup) => ({
      key: backup.name,
      cells: [dateAndTime(backup.at_ms), statusOf(backup), backup.messages.toLocaleString('en'), size(backup.bytes), backup.name],
    })));
  },
});

onSubmit('daily-form', async () => {
  setText('daily-said', 'The hub is making the backup …');
  // A large backup takes longer than any other order.
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}', signal: null };
  await ask('api/backups', options).finally(() => {
    setText('daily-said', '');
    dailyPoll.refresh();
  });
  setText('daily-said', 'The backup is made.');
});

onSubmit('backup-form', async () => {
  setText('backup-said', 'The hub is making the backup. Keep this page open …');
  const file = await orderFile('api/backup').finally(() => setText('backup-said', ''));
  const name = `loop-backup-${new Date().toISOString().slice(0, 'YYYY-MM-DD'.length)}.tar`;
  saveFile(name, file.type, file);
  setSentence('backup-said', `Your browser saves ${size(file.size)} as ${name}. To restore it, start a new hub with `
    + `\`--await-restore --data-dir NEW_FOLDER\`, and run \`hubctl --data-dir NEW_FOLDER restore ${name}\`.`);
  await order('api/backup/received', {});
});

/** @type {import('../state.js').Screen} */
export const backupScreen = {
  polls: [dailyPoll],
  render(summary) {
    const { archive, backup_age_ms: age } = summary;
    setSentence('backup-loss', summary.overview.loss);
    renderArchiveForm(summary);
    fillTable('archive-copies', archive.copies.map((copy) => copyRow(copy, Boolean(summary.health?.quorum))));
    byId('archive-invite').hidden = !archive.on || archive.copies.length > 0;

    setText('backup-age', age === null ? 'No verified backup is known.' : `The last verified backup is ${duration(age)} old.`);
    byId('backup-age').className = age === null ? 'status warn' : 'status idle';
  },
};

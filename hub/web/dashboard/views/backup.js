// Shows the copies of the archive, and the age of the last backup, and downloads a new one.
import { byId, saveFile } from '../../chat/view/dom.js';
import { order, orderFile } from '../api.js';
import { nameOf } from '../state.js';
import { fillTable } from '../table.js';
import { onSubmit, setSentence, setText } from '../widgets.js';
import { dateAndTime, duration, size, withNames } from '../words.js';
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
    { ...status, note: copy.failure || status.note },
    copy.at_ms ? dateAndTime(copy.at_ms) : '–',
    size(copy.bytes),
  ];
  return { key: copy.peer, cells };
}

onSubmit('backup-form', async () => {
  setText('backup-said', 'The hub is making the backup. Keep this page open …');
  const file = await orderFile('api/backup').finally(() => setText('backup-said', ''));
  const name = `loop-backup-${new Date().toISOString().slice(0, 'YYYY-MM-DD'.length)}.tar`;
  saveFile(name, file.type, file);
  setSentence('backup-said', `Your browser saves ${size(file.size)} as ${name}. To restore it, start a new hub with \`--await-restore\`, unpack the file, and run \`hubctl restore loop-backup\`.`);
  await order('api/backup/received', {});
});

/** @type {import('../state.js').Screen} */
export const backupScreen = {
  polls: [],
  render(summary) {
    const { archive, backup_age_ms: age } = summary;
    setSentence('backup-loss', withNames(summary.overview.loss, summary.peers));
    renderArchiveForm(summary);
    fillTable('archive-copies', archive.copies.map((copy) => copyRow(copy, Boolean(summary.health?.quorum))));
    byId('archive-invite').hidden = !archive.on || archive.copies.length > 0;

    setText('backup-age', age === null ? 'No verified backup is known.' : `The last verified backup is ${duration(age)} old.`);
    byId('backup-age').className = age === null ? 'status warn' : 'status idle';
  },
};

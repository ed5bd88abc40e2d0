// Turns on the archive: shows the recovery key on a printable sheet, and has the operator type it back.
import { byId, h, inputById, saveFile } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { changed, publicUrl, state } from '../state.js';
import { copyField, onSubmit, sentence, setText } from '../widgets.js';
import { count, dateAndTime } from '../words.js';

const STAGES = ['start', 'save', 'confirm', 'on'];
const WARNING = 'Keep this key away from the server, on paper or in a password manager. '
  + 'Without it, the archive is useless. With it and the archive, anybody can read all your data.';

let stage = 'start';
let recoveryKey = '';

const sheetTitle = () => `loop-server-p2p at ${publicUrl()}, ${dateAndTime(Date.now())}`;

function recoverySteps() {
  const { protocol, hostname } = new URL(publicUrl());
  const command = `loop-hub --standalone${protocol === 'https:' ? ` --domain ${hostname}` : ''}`;
  const addresses = state.summary?.hubs.map((hub) => hub.grpc).join(' or ');
  return [
    'Make sure that the old server stays off.',
    `Install the programs on a new machine with the old host name. Volunteers’ machines must reach it at ${addresses}; `
      + 'the option `--grpc-listen` sets that port.',
    'Write the key into the file `key.txt`.',
    `Run the server’s usual command with “recover” on an empty data folder, such as \`${command} recover --key-file key.txt\`. `
      + 'With the Debian package, run `sudo loop-hub-setup --recover key.txt HOST_NAME`.',
    'Volunteers’ machines connect by themselves. Check the time of the copy that is offered, confirm, and start the server.',
  ];
}

function drawSheet() {
  return [
    h('p', { className: 'dim' }, sheetTitle()),
    copyField('Recovery key', recoveryKey),
    h('p', {}, WARNING),
    h('h3', {}, 'If the server is lost'),
    h('ol', {}, ...recoverySteps().map((step) => h('li', {}, ...sentence(step)))),
  ];
}

/** @param {string} next */
function showStage(next) {
  stage = next;
  for (const name of STAGES) byId(`archive-${name}`).hidden = name !== stage;
  // The key is on the page only while it is being saved, so that it is typed back from the saved copy.
  for (const id of ['key-sheet', 'printout']) byId(id).replaceChildren(...stage === 'save' ? drawSheet() : []);
}

/** @param {import('../types.js').Summary} summary */
export function renderArchiveForm({ archive }) {
  // A form that the operator has begun is never taken away.
  if (!recoveryKey) showStage(archive.on ? 'on' : 'start');

  const current = archive.copies.filter((copy) => copy.condition === 'current').length;
  const lack = archive.copies.length ? 'no copy is current.' : 'it needs a volunteer’s machine to keep it.';
  setText('archive-state', current ? `The archive is on, and current on ${count(current, 'machine')}.` : `The archive is on, but ${lack}`);
  byId('archive-state').className = current ? 'status good' : 'status warn';
}

function showKey() {
  showStage('save');
  byId('archive-save').focus();
}

onSubmit('archive-start', async () => {
  const reply = await order('api/archive/key', {});
  recoveryKey = reply.recovery_key;
  showKey();
});

onSubmit('archive-confirm', async (form) => {
  await order('api/archive', { recovery_key: inputById('key-typed').value });
  recoveryKey = '';
  form.reset();

  // The next summary will say the same, but may take a second.
  if (state.summary) state.summary.archive.on = true;
  changed();
  byId('archive-on').focus();
});

byId('key-print').onclick = () => window.print();
byId('key-again').onclick = showKey;
byId('key-download').onclick = () => {
  const steps = recoverySteps().map((step, at) => `${at + 1}. ${step}`);
  const lines = [`Recovery key of ${sheetTitle()}`, '', recoveryKey, '', WARNING, '', 'If the server is lost:', ...steps, ''];
  saveFile('key.txt', 'text/plain', lines.join('\n'));
};
byId('key-saved').onclick = () => {
  showStage('confirm');
  byId('key-typed').focus();
};

// Lists the machines that store forums, with buttons to pause and drain them, and their wrong answers.
import { byId, inputById } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { changed, nameOf, readable, titleOf } from '../state.js';
import { fillTable } from '../table.js';
import { attempt, setSentence, setText } from '../widgets.js';
import { count, dateAndTime, isolated, peerStatus, size } from '../words.js';
import { invitationsPoll, renderInvitations, renderInviteForm, waitingPoll } from './invite-form.js';

/**
 * @typedef {import('../types.js').Peer} Peer
 * @typedef {import('../types.js').Summary} Summary
 */

/** A longer list is shown on request. The hub puts the peers that need attention first. */
const FIRST_ROWS = 15;

/**
 * For each state of a peer, these are its buttons and the states to which they lead.
 * @type {Record<string, Record<string, string>>}
 */
const ORDERS = {
  active: { Pause: 'paused', Drain: 'draining' },
  paused: { Resume: 'active', Drain: 'draining' },
  draining: { Resume: 'active' },
};

/**
 * An archive-only peer is in service while its state is `paused`, and a pause would change nothing.
 * @type {typeof ORDERS}
 */
const ARCHIVE_ONLY_ORDERS = { paused: { Drain: 'draining' }, draining: ORDERS.draining };

let showsAll = false;

/**
 * Asks the operator before a drain, and before any order that would make visitors' requests fail.
 * @param {number} peer
 * @param {string} state
 */
async function isConfirmed(peer, state) {
  if (state === 'active') return true;

  /** @type {{ clauses: string[] }} */
  const { clauses } = await order('api/peer/preview', { peer, state });
  if (state === 'paused' && !clauses.length) return true;

  const question = state === 'paused' ? `Pause ${nameOf(peer)}?` : `Move all that ${nameOf(peer)} stores to other machines?`;
  const warnings = clauses.map((clause) => `Visitors then cannot ${clause}.`);
  return confirm([question, ...warnings, '“Resume” stops this.'].join(' '));
}

/**
 * @param {number} peer
 * @param {string} state
 */
function setPeerState(peer, state) {
  attempt(async () => {
    if (await isConfirmed(peer, state)) await order('api/peer', { peer, state });
  });
}

/** @param {Peer} peer */
function peerRow(peer) {
  const name = nameOf(peer.peer);
  const owner = peer.anchor_of === null ? isolated(peer.owner) : 'Built in';
  const forums = count(peer.forums, 'forum') + (peer.joining ? `, ${peer.joining} arriving` : '');
  const listForums = () => location.assign(`#/forums?peer=${peer.peer}`);
  const archive = peer.keeps_archive ? 'The archive' : 'Nothing';
  const orders = (peer.archive_only ? ARCHIVE_ONLY_ORDERS : ORDERS)[peer.state] ?? {};
  const cells = [
    { text: name, note: peer.archive_only ? `${owner} · archive only` : owner },
    peerStatus(peer),
    peer.archive_only ? archive : [{ text: forums, subject: `on ${name}`, run: listForums }],
    peer.free_bytes === null ? '–' : { text: `${size(peer.free_bytes)} free`, note: `${size(peer.disk_bytes)} used` },
    { text: `p${peer.peer}, primary of ${peer.primaries}`, note: `${count(peer.requests_per_minute, 'request')} a minute` },
    Object.entries(orders).map(([text, state]) => ({ text, subject: name, run: () => setPeerState(peer.peer, state) })),
  ];
  return { key: peer.peer, cells };
}

/** @param {Summary} summary */
function renderPeers({ peers, peers_left_out: leftOut }) {
  const search = inputById('peers-search').value.trim().toLowerCase();
  const found = peers.filter((peer) => `p${peer.peer} ${nameOf(peer.peer)} ${peer.owner}`.toLowerCase().includes(search));
  const shown = showsAll ? found : found.slice(0, FIRST_ROWS);
  fillTable('peers', shown.map(peerRow));

  byId('peers-search').hidden = peers.length <= FIRST_ROWS && !search;
  byId('peers-all').hidden = shown.length === found.length;
  setText('peers-all', `Show all ${found.length}`);

  const notes = [];
  if (!found.length) notes.push(search ? 'No machine matches.' : 'No machine has joined yet.');
  if (leftOut) notes.push(`\`hubctl peers\` lists ${leftOut} more.`);
  setSentence('peers-note', notes.join(' '));
}

/** @param {Summary} summary */
function renderStorage({ storage, overview }) {
  setText('connected-count', `${overview.volunteers_connected} of ${overview.volunteers}`);
  if (!storage) return;

  const room = (/** @type {number | null} */ bytes) => (bytes === null ? '' : `${size(bytes)} left`);
  setText('anchor-bytes', size(storage.anchor_bytes));
  setText('anchor-room', room(storage.anchor_room_bytes));
  setText('volunteer-bytes', size(storage.volunteer_only_bytes));
  setText('volunteer-room', room(storage.volunteer_room_bytes));

  const { unreachable_forums: forums, unreachable_files: files } = storage;
  const isAnyAway = forums + files > 0;
  setText('unreachable-bytes', isAnyAway ? size(storage.unreachable_bytes) : 'Nothing');
  setText('unreachable-parts', isAnyAway ? `${count(forums, 'forum')} and ${count(files, 'file')}` : '');
  byId('unreachable-bytes').className = isAnyAway ? 'status bad' : '';
}

/** @param {Summary} summary */
function renderEvidence({ evidence, more_evidence: hasMore }) {
  byId('evidence-card').hidden = !evidence.length;
  setText('evidence-title', hasMore ? 'The newest wrong answers' : 'Wrong answers');
  fillTable('evidence', evidence.map((found) => ({
    key: `${found.peer} ${found.forum} ${found.rule} ${found.details}`,
    cells: [
      { text: nameOf(found.peer), note: found.forum === null ? '' : titleOf(found.forum) },
      { text: found.rule, note: readable(found.details) },
      found.against.map(nameOf).join(', ') || '–',
      found.proven ? { text: 'Suspended', tone: 'bad' } : { text: 'Open', note: 'Nobody can tell yet who is right.', tone: 'warn' },
      { text: dateAndTime(found.at_ms), note: count(found.times, 'time') },
    ],
  })));
}

byId('peers-search').oninput = changed;
byId('peers-all').onclick = () => {
  showsAll = true;
  changed();
  byId('peers').focus({ preventScroll: true });
};

/** @type {import('../state.js').Screen} */
export const volunteersScreen = {
  polls: [invitationsPoll, waitingPoll],
  render(summary) {
    renderStorage(summary);
    renderPeers(summary);
    renderEvidence(summary);
    renderInviteForm(summary);
    renderInvitations();
  },
};

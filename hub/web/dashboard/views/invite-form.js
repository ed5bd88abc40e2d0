// Invites a volunteer, shows when their machine connects, and lists and withdraws invitations.
import { byId, h, inputById } from '../../chat/view/dom.js';
import { ask, order, Poll } from '../api.js';
import { changed, nameOf, state } from '../state.js';
import { fillTable } from '../table.js';
import { attempt, copyField, onSubmit, sentence, setText, showResult } from '../widgets.js';
import { dateAndTime, isolated } from '../words.js';

/**
 * @typedef {import('../types.js').Invitation} Invitation
 * @typedef {import('../words.js').Status} Status
 */

/** @type {Record<string, Status>} */
const STATES = {
  good: { text: 'Open', tone: 'idle' },
  used: { text: 'Used', tone: 'good' },
  expired: { text: 'Expired' },
  revoked: { text: 'Withdrawn' },
};

const WITH_DOWNLOADS = 'Send the volunteer this link. Its page has the downloads, and the steps for their computer.';
const WITHOUT_DOWNLOADS = 'Send the volunteer this link. This server offers no downloads, so they need the program `loop-peer` '
  + 'from elsewhere. You can add downloads with `hubctl invite publish`.';
const LOCAL = 'This invitation works only on the server’s own machine. To let others join, start the hub with `--domain`, and invite again.';

/** @type {Invitation[]} */
let invitations = [];
/** @type {number | null} */
let newestCode = null;

const newestInvitation = () => invitations.find((one) => one.code === newestCode);
const isResultShown = () => document.getElementById('invite-progress') !== null;

export const invitationsPoll = new Poll({
  everyMs: 10_000,
  load: () => ask('api/invitations'),
  show(reply) {
    invitations = reply.invitations;
    setText('invitations-note', invitations.length ? '' : 'Nobody has been invited yet.');
    changed();
  },
  fail: () => setText('invitations-note', 'The invitations cannot be listed now.'),
});

/** This asks more often, but only while the operator is waiting for a volunteer. */
export const waitingPoll = new Poll({
  everyMs: 2000,
  async load() {
    const isOpen = (newestInvitation()?.state ?? 'good') === 'good';
    if (isResultShown() && isOpen) await invitationsPoll.refresh();
  },
  show() {},
});

/**
 * @param {import('../types.js').Peer[]} peers
 * @returns {Status}
 */
function progressOf(peers) {
  const invitation = newestInvitation();
  if (!invitation || invitation.state === 'good') return { text: 'Waiting for the volunteer to connect …', tone: 'idle' };
  if (invitation.state === 'revoked') return { text: 'This invitation was withdrawn.', tone: 'warn' };
  if (invitation.state === 'expired') return { text: 'This invitation has expired.', tone: 'warn' };

  const peer = peers.find((one) => invitation.peers.includes(one.peer) && one.connected_to_hub !== null);
  if (!peer) return { text: 'The volunteer has joined, but is not connected now.', tone: 'idle' };
  return { text: `${nameOf(peer.peer)} is connected.`, tone: 'good' };
}

/** @param {import('../types.js').Summary} summary */
export function renderInviteForm({ archive, overview, peers }) {
  setText('invite-notice', overview.volunteers_read);
  byId('invite-no-archive').hidden = archive.on;
  if (!isResultShown()) return;

  const { text, tone } = progressOf(peers);
  setText('invite-progress', text);
  byId('invite-progress').className = `status ${tone}`;

  // A spent invitation is no reason to keep the operator from leaving the page.
  const invitation = newestInvitation();
  if (invitation && invitation.state !== 'good') byId('invite-progress').closest('.secret')?.classList.remove('secret');
}

/** @param {Invitation} invitation */
function invitationRow(invitation) {
  const { code, uses, peers } = invitation;
  const owner = isolated(invitation.owner || '–');
  const isOpen = invitation.state === 'good';
  const withdraw = () => attempt(async () => {
    await order('api/revoke', { code });
    await invitationsPoll.refresh();
  });
  const cells = [
    owner,
    { ...STATES[invitation.state], note: isOpen ? `until ${dateAndTime(invitation.expires_at_ms)}` : '' },
    { text: peers.map(nameOf).join(', ') || '–', note: uses > 1 ? `${peers.length} of ${uses} machines` : '' },
    dateAndTime(invitation.made_at_ms),
    `c${code}`,
    isOpen ? [{ text: 'Withdraw', subject: `the invitation for ${owner}`, run: withdraw }] : [],
  ];
  return { key: code, cells };
}

export function renderInvitations() {
  fillTable('invitations', invitations.map(invitationRow));
}

onSubmit('invite-form', async (form) => {
  const owner = inputById('invite-owner').value.trim();
  /** @type {import('../types.js').NewInvitation} */
  const made = await order('api/invite', {
    owner,
    archive_only: inputById('invite-archive-only').checked,
    days: Number(inputById('invite-days').value),
  });

  // A shell would take the brackets of an IPv6 address for a pattern.
  const token = made.join_code.includes('[') ? `"${made.join_code}"` : made.join_code;
  showResult(form, { title: `Invitation for ${isolated(owner)}`, close: 'Close the invitation', isSecret: true }, [
    ...made.is_local ? [h('p', { className: 'callout' }, ...sentence(LOCAL))] : [],
    h('p', {}, ...sentence(state.summary?.overview.has_downloads ? WITH_DOWNLOADS : WITHOUT_DOWNLOADS)),
    copyField('Link', made.link),
    copyField('Or the command for their machine', `loop-peer --join-token ${token}`),
    h('p', { className: 'dim' }, `It admits one machine until ${dateAndTime(made.expires_at_ms)}, and is shown only once.`),
    h('p', { id: 'invite-progress', role: 'status' }),
  ]);
  newestCode = made.code;
  changed();
  await invitationsPoll.refresh();
});

// The steps of the tour. Each is a pure function from what has been observed to what the step says and offers.

/**
 * @import { State, Summary } from './launcher.js'
 * @typedef {object} Observed
 * @property {Summary} summary The newest one that a hub has given.
 * @property {boolean} hasWritten Whether the user has written in the forum.
 * @property {boolean} hasWrittenWithoutHub Whether they have done so since the tour stopped a hub.
 * @property {boolean} isAnswered Whether the desk's customer has an answer to their last message.
 * @typedef {State & Observed} Facts
 * @typedef {{ label: string, route: string, body: object }} Order
 */

/**
 * @typedef {object} View
 * @property {string} [status]
 * @property {boolean} [isMet] The step's goal is reached now.
 * @property {boolean} [isImpossible] This system cannot show the step, and `status` says why.
 * @property {boolean} [offersInbox]
 * @property {Order} [action]
 * @property {Order} [undo]
 * @typedef {{ id: string, title: string, text: string, view: (facts: Facts) => View }} Step
 */

const list = new Intl.ListFormat('en-GB');

/** @type {(status: string) => View} */
const impossible = (status) => ({ status, isImpossible: true });

/** @type {(facts: Pick<State, 'processes'>, kind: 'hub' | 'peer') => string | undefined} */
export const heldProcess = ({ processes }, kind) => processes.find((one) => one.is_held && one.name.startsWith(kind))?.name;

/** @type {(facts: Facts) => number} */
const peerCount = ({ processes }) => processes.filter(({ name }) => name.startsWith('peer')).length;

/**
 * Lists the peers that have a live copy of the forum.
 * @param {Facts} facts
 */
function holders({ summary, forum }) {
  return summary.peers.filter(({ peer }) => forum?.live.includes(peer)).sort((a, b) => a.peer - b.peer);
}

/** @param {Facts} facts */
const holderNames = (facts) => list.format(holders(facts).map(({ name }) => name));

/**
 * Chooses a running volunteer with a copy. The peer that stores the desk is spared, because it has the only copy of that.
 * @param {Facts} facts
 */
function chooseVolunteer(facts) {
  const running = facts.processes.filter((process) => process.is_running).map(({ name }) => name);
  return holders(facts).find(({ name }) => name !== facts.desk?.peer && running.includes(name));
}

/** @type {Step['view']} */
function write(facts) {
  if (!facts.summary.peers.length) return impossible('Messages need a volunteer to store them. Run with `--peers 4`.');
  if (!facts.hasWritten) return { status: 'Waiting for your message…' };
  if (!holders(facts).length) return { status: 'Waiting for a volunteer…' };
  return { status: `The forum, with your message, is kept by ${holderNames(facts)}.`, isMet: true };
}

/** @type {Step['view']} */
function failOver(facts) {
  const { leader, hubs } = facts.summary;
  if (hubs.length < 3) return impossible('This step needs three hubs. Run with `--hubs 3` and a new data folder.');

  const name = heldProcess(facts, 'hub');
  if (!name) {
    if (!leader) return { status: 'The hubs are electing a leader…' };
    return { action: { label: `Stop hub ${leader}`, route: 'stop', body: { name: `hub-${leader}` } } };
  }

  const stopped = Number(name.slice('hub-'.length));
  const undo = { label: `Start hub ${stopped} again`, route: 'start', body: { name } };
  if (!leader || leader === stopped) return { status: `Hub ${stopped} is gone. The others are electing a leader…`, undo };
  if (!facts.hasWrittenWithoutHub) return { status: `Hub ${leader} has taken over. Now write another message.`, undo };
  return { status: `Your message arrived without hub ${stopped}. Hub ${leader} leads now.`, isMet: true, undo };
}

/** @type {Step['view']} */
function sleep(facts) {
  if (peerCount(facts) < 2) return impossible('This step needs a second volunteer. Run with `--peers 4`.');

  const name = heldProcess(facts, 'peer');
  if (!name) {
    const volunteer = chooseVolunteer(facts);
    if (!volunteer || holders(facts).length < 2) return { status: 'Waiting until the forum has a message and two copies…' };
    return { action: { label: `Put ${volunteer.name} to sleep`, route: 'stop', body: { name: volunteer.name } } };
  }

  const undo = { label: `Wake ${name}`, route: 'start', body: { name } };
  const live = holders(facts);
  if (!live.length || live.some((peer) => peer.name === name)) return { status: 'Waiting for the hubs to notice…', undo };
  return { status: `${name} is asleep. The forum is still served by ${holderNames(facts)}.`, isMet: true, undo };
}

/** @type {Step['view']} */
function drain(facts) {
  const { summary, forum } = facts;
  const leaving = summary.peers.find(({ state }) => state === 'draining');
  if (leaving && forum) {
    const undo = { label: `Let ${leaving.name} stay`, route: 'resume', body: {} };
    if (forum.replicas.includes(leaving.peer)) return { status: `The forum is moving off ${leaving.name}…`, undo };
    return { status: `The forum has left ${leaving.name}, and is served by ${holderNames(facts)}.`, isMet: true, undo };
  }

  if (peerCount(facts) < 4) return impossible('The forum needs a fourth volunteer to move to. Run with `--peers 4`.');

  const sleeper = heldProcess(facts, 'peer');
  if (sleeper) return { action: { label: `First wake ${sleeper}`, route: 'start', body: { name: sleeper } } };

  const volunteer = chooseVolunteer(facts);
  if (!forum || !volunteer) return { status: 'Waiting until the forum has a message and its copies…' };
  return { action: { label: `Drain ${volunteer.name}`, route: 'drain', body: { peer: volunteer.peer } } };
}

/** @type {Step['view']} */
function answer({ desk, isAnswered }) {
  if (!desk) return impossible('This step needs the sample desk.');
  if (!isAnswered) return { status: `This desk is private: it is stored only on ${desk.peer}, which stands for your own machine.`, offersInbox: true };
  return { status: 'Your answer has reached the customer.', isMet: true, undo: { label: 'Ask again', route: 'question', body: {} } };
}

/** @type {Step[]} */
export const STEPS = [
  {
    id: 'write',
    title: 'Write a message',
    text: 'Say something in the chat. Servers called hubs accept it, and volunteers’ machines keep the copies.',
    view: write,
  },
  {
    id: 'failover',
    title: 'Stop the leading hub',
    text: 'Kill the leader’s process without warning, and keep writing. The other hubs elect a new leader.',
    view: failOver,
  },
  {
    id: 'sleep',
    title: 'Put a volunteer to sleep',
    text: 'Volunteers switch their machines off whenever they like. One that wakes up fetches what it has missed.',
    view: sleep,
  },
  {
    id: 'drain',
    title: 'Move the forum',
    text: 'Before a volunteer leaves for good, you drain it. Watch its copy move while the chat stays open.',
    view: drain,
  },
  {
    id: 'answer',
    title: 'Answer a customer',
    text: 'The chat now shows a customer’s side. Answer in the team’s inbox, and then come back to this tab.',
    view: answer,
  },
];

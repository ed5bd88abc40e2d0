// Tests the dashboard's pure functions: the picture's scene, the charts' scales, the checklist and the wording.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { orderSite, Poll } from '../dashboard/api.js';
import { isBrandNew, stepsOf } from '../dashboard/checklist.js';
import { changesBetween, sceneOf, wordsOf } from '../dashboard/picture.js';
import { adviceFor } from '../dashboard/remedies.js';
import { dateAndTime, figure, forumName, forumStatus, inPlainWords, peerName, peerStatus } from '../dashboard/words.js';

/**
 * @typedef {import('../dashboard/types.js').Summary} Summary
 * @typedef {import('../dashboard/types.js').Peer} Peer
 * @typedef {import('../dashboard/types.js').Forum} Forum
 * @typedef {import('../dashboard/picture.js').Snapshot} Snapshot
 */

// The module of the charts also draws, and expects a page when it is loaded.
Object.assign(globalThis, { document: {} });
const { axisTicks, describe, seriesOf } = await import('../dashboard/chart.js');

/** @type {(id: number, more?: Partial<Peer>) => Peer} */
const peer = (id, more) => /** @type {Peer} */ ({ peer: id, name: `pc${id}`, state: 'active', connected_to_hub: 1, anchor_of: null, ...more });

/** @type {(replicas: number[], more?: Partial<Forum>) => Forum} */
const forumOn = (replicas, more) => /** @type {Forum} */ ({
  forum: 7, primary: replicas[0], replicas, live: replicas, joining: [], replicas_wanted: 2, below_for_ms: null, ...more,
});

/**
 * @param {object} [more]
 * @returns {Summary}
 */
const summaryWith = (more) => /** @type {any} */ ({
  leader: 1,
  hubs: [{ hub: 1, reachable: true }, { hub: 2, reachable: true }],
  peers: [peer(1), peer(2), peer(3)],
  migrations: [],
  archive: { on: false, copies: [] },
  overview: { state: 'ok', sites: 0, volunteers: 0 },
  ...more,
});

/** @param {string} text */
const plain = (text) => text.replace(/[\u2068\u2069]/g, '');

/** @type {(before: Snapshot, after?: Snapshot) => import('../dashboard/picture.js').Scene} */
const sceneAfter = (before, after = before) => sceneOf({ ...after, changes: changesBetween(before, after) });

test('a failover marks the new leader, and the copies behind the lost hub', () => {
  const hubs = [{ hub: 1, reachable: false }, { hub: 2, reachable: true }];
  const peers = [peer(1), peer(2, { anchor_of: 2, connected_to_hub: 2 }), peer(3, { state: 'removed' })];
  const forum = forumOn([1, 2]);
  const scene = sceneAfter({ summary: summaryWith(), forum }, { summary: summaryWith({ leader: 2, hubs, peers }), forum });
  assert.deepEqual(wordsOf(scene).map(plain), [
    'Hub 1: not answering.',
    'Hub 2: running, new leader.',
    'Hub 2’s built-in storage: connected, copy.',
    'pc1: lost its hub, copy offline.',
  ]);
});

test('no hub is shown as the leader without a majority', () => {
  const scene = sceneAfter({ summary: summaryWith({ health: { quorum: false } }), forum: null });
  assert.deepEqual(scene.hubs.flatMap((hub) => hub.tags), []);
});

test('a move is drawn even if it began and ended between two updates', () => {
  const summary = summaryWith();
  const scene = sceneAfter({ summary, forum: forumOn([1, 2]) }, { summary, forum: forumOn([1, 3]) });
  assert.deepEqual(scene.moves, [{ from: 'p2', to: 'p3' }]);
  assert.deepEqual(scene.volunteers.map((box) => box.tags[0].text), ['Copy', 'Moved away', 'New copy']);
});

test('choosing another forum is not a move', () => {
  const summary = summaryWith();
  assert.deepEqual(changesBetween({ summary, forum: forumOn([1]) }, { summary, forum: forumOn([3], { forum: 8 }) }), []);
});

test('of 200 volunteers, the holders are named and all others are counted', () => {
  const peers = Array.from({ length: 200 }, (_, at) => peer(at + 1, { connected_to_hub: at < 190 ? 1 : null }));
  const scene = sceneAfter({ summary: summaryWith({ peers }), forum: forumOn([150, 200]) });
  assert.deepEqual(scene.volunteers.map((box) => box.name), ['pc150', 'pc200', '189 more', '9 more']);
});

test('an axis has round steps that reach the highest value', () => {
  assert.deepEqual(axisTicks(0), [0, 0.5, 1]);
  assert.deepEqual(axisTicks(1, true), [0, 1]);
  assert.deepEqual(axisTicks(100), [0, 50, 100]);
  assert.deepEqual(axisTicks(2300), [0, 1000, 2000, 3000]);
});

test('a line has gaps where nothing was measured, and covers only the last hour', () => {
  const samples = [9, 1, 3, null, 2].map((load, at) => ({ at_ms: at * 10_000, load }));
  const { runs } = seriesOf({ now_ms: 3_605_000, interval_ms: 10_000, samples }, 'load');
  assert.deepEqual(runs.map((run) => run.map((point) => point.value)), [[1, 3], [2]]);
  assert.equal(describe(runs.flat(), ' ms'), 'Average 2 ms, highest 3 ms');
});

test('figures and forums are named as people would', () => {
  assert.deepEqual([figure(2500, ' ms'), figure(0.0806, ''), figure(0, ''), figure(12.34, ' %')], ['2.5 s', 'below 0.1', '0', '12 %']);
  const names = ['Bakery /~b2e5c6b374b7929255c03f78', 'Blog /chat', 'Blog /chat/tea', ''].map((title) => forumName(7, title).replace(/\p{Bidi_Control}/gu, ''));
  assert.deepEqual(names, ['Bakery, conversation 7', 'Blog', 'Blog /chat/tea', 'Forum 7']);
});

test('the checklist counts the test mail only if mail is configured', () => {
  const remembered = { snippet: true, mail: true };
  assert.deepEqual(stepsOf(summaryWith(), remembered, true).map((step) => step.isDone), [true, false, false, false, false]);
  assert.deepEqual(stepsOf(summaryWith({ outbox: { sends_mail: true } }), remembered).at(-1), { name: 'mail', isDone: true });
});

test('a server opens on the checklist unless it is in use or down', () => {
  assert.ok(isBrandNew(summaryWith()));
  assert.ok(!isBrandNew(summaryWith({ overview: { sites: 1 } })));
  assert.ok(!isBrandNew(summaryWith({ overview: { state: 'down' } })));
});

test('a sentence of the hub gets names, titles, local times, and commands that reach that hub', () => {
  const peers = [peer(1), peer(2, { name: '`reboot` p1' })];
  const known = { peers, titleOf: (/** @type {number} */ forum) => forumName(forum, 'Bakery /chat'), hubctl: 'hubctl --data-dir /srv' };
  for (const [sentence, expected] of [
    ['p1 left h2 at h2.example with f7: run `hubctl peer drain p1`', 'pc1 left hub 2 at h2.example with “Bakery”: run `hubctl --data-dir /srv peer drain p1`'],
    ['p1 "pc1" or p2 "a \\"b\\" h1" is back', "pc1 or 'reboot' p1 is back"],
    ['run `hubctl --data-dir NEW restore`, or `loop-hub doctor`', 'run `hubctl --data-dir NEW restore`, or `loop-hub doctor`'],
    ['all since 2027-01-05 09:58:48 UTC, where', `all since ${dateAndTime(Date.UTC(2027, 0, 5, 9, 58, 48))}, where`],
  ]) {
    assert.equal(plain(inPlainWords(sentence, known)), expected);
  }
});

test('a problem has a button in place of each command that the dashboard can replace', () => {
  for (const [action, text, expected, controls] of [
    ['resume_peer', 'p1 "a; b" is paused: `hubctl peer resume p1` ends that', 'p1 is paused', [1]],
    ['raise_quota', 'it is used up: `hubctl bounds show` has its value, and `hubctl bounds set sites=…` raises it', 'it is used up', ['Raise the quota']],
    [
      'add_peer',
      'it is stuck (`hubctl plan` shows why); add a peer, or cancel the drain with `hubctl peer resume p2`',
      'it is stuck; add a peer, or cancel the drain',
      ['Invite a volunteer', 'Show the planned moves', 2],
    ],
    [
      'back_up',
      'they have stopped: run `hubctl backup DIR`. If you want no more, run `hubctl accept backup-overdue`',
      'they have stopped. If you want no more, run `hubctl accept backup-overdue`',
      ['Download a backup'],
    ],
    ['restore_backup', 'visitors get 503: run `hubctl restore DIR`', 'visitors get 503: run `hubctl restore DIR`', []],
  ]) {
    const advice = adviceFor(/** @type {any} */ ({ text, subject: 'sites', remedy: { action, peer: 1 } }));
    assert.equal(advice.text, expected);
    assert.deepEqual(advice.controls.map((control) => ('href' in control ? control.text : control.resumes)), controls);
  }
});

test('the list and the picture call a peer paused or drained only if it is', () => {
  for (const [facts, expected] of /** @type {[Partial<Peer>, string][]} */ ([
    [{ state: 'paused' }, 'Paused'],
    [{ state: 'paused', archive_only: true }, 'Connected'],
    [{ state: 'draining', keeps_archive: true }, 'Draining'],
    [{ state: 'draining', files_to_move: 2 }, 'Draining'],
    [{ state: 'draining' }, 'Drained'],
  ])) {
    assert.equal(peerStatus(peer(1, facts)).text, expected);
    assert.equal(sceneAfter({ summary: summaryWith({ peers: [peer(1, facts)] }), forum: null }).volunteers[0].state, expected);
  }
});

test('a name cannot turn the text around it, and namesakes can be told apart', () => {
  assert.equal(peerName([peer(1, { name: '\u2069\u202eab' })], 1), '\u2068ab\u2069');
  assert.equal(plain(peerName([peer(1), peer(2, { name: 'pc1' })], 2)), 'pc1 (p2)');
});

test('only what is healthy looks good', () => {
  assert.equal(peerStatus(peer(1)).tone, 'good');
  for (const fault of [{ connected_to_hub: null }, { suspended_ms: 1 }, { copied: true }, { is_short_of_disk: true }, { state: 'paused' }]) {
    assert.notEqual(peerStatus(peer(1, fault)).tone, 'good');
  }

  assert.equal(forumStatus(forumOn([1, 2])).tone, 'good');
  for (const fault of [{ live: [] }, { live: [1] }, { has_gap: true }]) {
    assert.notEqual(forumStatus(forumOn([1, 2], fault)).tone, 'good');
  }
});

test('a poll ignores an answer that a newer request has overtaken', async () => {
  const answers = ['old', 'new'];
  /** @type {unknown[]} */
  const shown = [];
  const poll = new Poll({ everyMs: 1000, load: async () => answers.shift(), show: (answer) => shown.push(answer) });
  await Promise.all([poll.refresh(), poll.refresh()]);
  assert.deepEqual(shown, ['new']);
});

test('a site whose answer is lost may exist, and the operator learns how its owner gets a password', async (context) => {
  const { mock } = context.mock.method(globalThis, 'fetch', () => Promise.reject(new Error('timed out')));
  await assert.rejects(orderSite({}), /Reset a password/);
  mock.mockImplementation(async () => new Response('', { status: 504 }));
  await assert.rejects(orderSite({}), /Reset a password/);
  mock.mockImplementation(async () => new Response('the quota is used up', { status: 503 }));
  await assert.rejects(orderSite({}), { message: 'the quota is used up' });
});

// Tests the dashboard's pure functions: the picture's scene, the charts' scales, the checklist and the wording.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Poll } from '../dashboard/api.js';
import { axisTicks, describe, seriesOf } from '../dashboard/chart.js';
import { isBrandNew, stepsOf } from '../dashboard/checklist.js';
import { changesBetween, sceneOf, wordsOf } from '../dashboard/picture.js';
import { figure, forumName, forumStatus, peerName, peerStatus, withNames } from '../dashboard/words.js';

/**
 * @typedef {import('../dashboard/types.js').Summary} Summary
 * @typedef {import('../dashboard/types.js').Peer} Peer
 * @typedef {import('../dashboard/types.js').Forum} Forum
 * @typedef {import('../dashboard/picture.js').Snapshot} Snapshot
 */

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

test('ids become names, except in commands and host names', () => {
  const sentence = 'p1 left h2 at h2.example with f7: run `hubctl peer drain p1`';
  assert.equal(plain(withNames(sentence, [peer(1)])), 'pc1 left hub 2 at h2.example with forum 7: run `hubctl peer drain p1`');
  assert.ok(!withNames('p1 is away', [peer(1, { name: '`reboot`' })]).includes('`'));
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

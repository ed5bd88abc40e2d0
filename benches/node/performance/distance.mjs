// Measures what a round-trip time between three hubs costs in latency, in the rate of posts, and in failover time.
import assert from 'node:assert/strict';
import { join } from 'node:path';

import { call } from './client.mjs';
import { measureFailovers } from './failover.mjs';
import { Ledger, READER } from './ledger.mjs';
import { startCluster } from './local.mjs';
import { stopAll } from './processes.mjs';
import { measureRound } from './requests.mjs';

/** @import { Setup } from './rounds.mjs' */

/** A post is faster if its forum's primary peer is connected to the leader, so each sample has a forum of its own. */
const SAMPLES = 6;
const FAILOVERS_MAX = 3;
const PUSH_MS_MAX = 30_000;
/** The writers go on for so many round trips longer than a round, because one post takes several. */
const EXTRA_ROUND_TRIPS = 8;

/**
 * Follows a forum's events. Returns a function that waits until they have brought a text.
 * @param {number} port
 * @param {string} forum
 */
async function follow(port, forum) {
  const url = `http://127.0.0.1:${port}/api/v1/events?forum=${forum}`;
  const { ok, body } = await fetch(url, { headers: { 'loop-session': READER }, signal: AbortSignal.timeout(PUSH_MS_MAX) });
  assert.ok(ok && body, 'the hub has refused a watcher');
  const events = body.pipeThrough(new TextDecoderStream()).getReader();
  // The first event says that the watcher has caught up.
  await events.read();

  return async (/** @type {string} */ text) => {
    let received = '';
    while (!received.includes(text)) {
      const { done, value } = await events.read();
      assert.ok(!done, 'a post was not pushed');
      received += value;
    }
    await events.cancel();
  };
}

/**
 * Times a post and a list at one hub, and the push of that post at another.
 * @param {number} port
 * @param {number} otherPort
 * @param {Ledger} ledger
 */
async function sample(port, otherPort, ledger) {
  const { session, body } = ledger.nextPost();
  const list = () => call(port, session, `messages?limit=25&forum=${body.forum}`);
  // The first list loads the forum into the hub's cache.
  await list();
  const untilPushed = await follow(otherPort, body.forum);

  const sentAt = performance.now();
  const sinceSent = () => performance.now() - sentAt;
  const posting = call(port, session, 'messages', body).then(sinceSent);
  const pushing = untilPushed(body.text).then(sinceSent);
  const [post, push] = await Promise.all([posting, pushing]);

  const listedAt = performance.now();
  await list();
  return { post, push, read: performance.now() - listedAt };
}

/**
 * @param {Setup} setup
 * @param {number} rttMs
 */
async function measureAt({ programs, folder, size, writers }, rttMs) {
  const cluster = await startCluster(programs, join(folder, `${rttMs}-ms`), `--hub-rtt-ms=${rttMs}`);
  const { ports, pids } = cluster;
  await cluster.settle();
  const ledger = new Ledger((number) => ({ forum: `page${number % size.forums}`, visitor: number % writers }));
  // No measured post pays for a new forum or a new visitor.
  await ledger.fill(ports, Math.max(size.forums, writers));

  const leader = await cluster.settle();
  const leaderPort = ports[leader - 1];
  const followerPort = ports[leader % ports.length];
  const atLeader = [];
  const atFollower = [];
  while (atLeader.length < SAMPLES) {
    atLeader.push(await sample(leaderPort, followerPort, ledger));
    atFollower.push(await sample(followerPort, leaderPort, ledger));
  }

  const roundMs = size.roundMs + EXTRA_ROUND_TRIPS * rttMs;
  const { rate } = await measureRound({ ports, pids, ledger }, roundMs, () => ledger.nextRequest(), { connections: writers });

  const failovers = Math.min(size.rounds, FAILOVERS_MAX);
  const killedMs = await measureFailovers(cluster, ledger, 'SIGKILL', failovers);
  const frozenMs = await measureFailovers(cluster, ledger, 'SIGSTOP', failovers);
  await ledger.verify(ports[0]);
  await stopAll();
  return { rttMs, atLeader, atFollower, rate, killedMs, frozenMs };
}

/** @param {Setup} setup */
export async function measureDistance(setup) {
  const distances = [];
  for (const rttMs of setup.rttsMs) distances.push(await measureAt(setup, rttMs));
  return { writers: setup.writers, distances };
}

// Measures how long posts pause when a cluster's leader fails.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import { until } from './processes.mjs';

/** @import { Ledger } from './ledger.mjs' */
/** @import { Cluster } from './local.mjs' */
/** @typedef {'SIGKILL' | 'SIGSTOP'} Fault SIGKILL closes the leader's connections. After SIGSTOP it is silent, like a machine without power. */

const WRITERS = 8;
const PAUSE_MS = 10;
const BEFORE_FAULT_MS = 1000;

/**
 * Sends one post until it is acknowledged, as the API's guide tells clients to.
 * @param {number} port
 * @param {Ledger} ledger
 */
function postWithRetries(port, ledger) {
  const { session, body } = ledger.nextPost();
  const headers = { 'content-type': 'application/json', 'loop-session': session, 'idempotency-key': randomUUID() };
  return until('a post is acknowledged', async () => {
    const answer = await fetch(`http://127.0.0.1:${port}/api/v1/messages`, { method: 'POST', headers, body: JSON.stringify(body) });
    const text = await answer.text();
    assert.ok([201, 503, 504].includes(answer.status), text);
    return answer.ok;
  }, PAUSE_MS);
}

/**
 * Signals the leader while people post. Returns the milliseconds until each other hub has acknowledged a post that was begun after that.
 * @param {() => void} signalLeader
 * @param {number[]} survivors The ports of the other hubs.
 * @param {Ledger} ledger
 */
async function measurePause(signalLeader, survivors, ledger) {
  let isOver = false;
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    while (!isOver) {
      await postWithRetries(survivors[writer % survivors.length], ledger);
      await sleep(PAUSE_MS);
    }
  });

  const fail = async () => {
    await sleep(BEFORE_FAULT_MS);
    signalLeader();
    const failedAt = performance.now();
    await Promise.all(survivors.map((port) => postWithRetries(port, ledger)));
    isOver = true;
    return performance.now() - failedAt;
  };
  const [ms] = await Promise.all([fail(), ...writers]);
  return ms;
}

/**
 * Lets one leader after another fail, and returns the pauses in milliseconds. The cluster is whole again after each.
 * @param {Cluster} cluster
 * @param {Ledger} ledger
 * @param {Fault} fault
 * @param {number} rounds
 */
export async function measureFailovers(cluster, ledger, fault, rounds) {
  const pausesMs = [];
  let leader = await cluster.settle();
  while (pausesMs.length < rounds) {
    const pid = cluster.pidOf(leader);
    pausesMs.push(await measurePause(() => process.kill(pid, fault), cluster.ports.toSpliced(leader - 1, 1), ledger));
    if (fault === 'SIGSTOP') {
      process.kill(pid, 'SIGCONT');
      // The hub takes itself for the leader until it has heard of the new one, which it must have to acknowledge a post.
      await postWithRetries(cluster.ports[leader - 1], ledger);
    }
    leader = await cluster.settle();
  }
  return pausesMs;
}

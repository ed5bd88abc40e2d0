// Measures lists and posts on three hubs with three peers, and how long posts pause when the leader is killed.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { run, start, until, untilIdle } from '../processes.mjs';
import { fillForums, measureListsAndPosts } from './requests.mjs';

/** @import { Ledger } from './ledger.mjs' */
/** @import { Setup } from './rounds.mjs' */

const WRITERS = 8;
const PAUSE_MS = 10;
const BEFORE_KILL_MS = 1000;

/**
 * Starts `loop-local`, which prints the ids and ports of its processes, and restarts those that are killed.
 * @param {Setup} setup
 */
async function startCluster({ programs, folder }) {
  const flags = [`--data-dir=${folder}`, '--http-port=0', '--grpc-port=0'];
  const local = start(join(programs, 'loop-local'), flags, { stdio: ['ignore', 'pipe', 'inherit'], signal: 'SIGINT' });
  let output = '';
  local.stdout?.on('data', (text) => {
    output += text;
  });
  await until('the cluster serves', () => {
    assert.equal(local.exitCode, null, output);
    return output.includes('Open http');
  });

  const printed = (/** @type {RegExp} */ pattern) => [...output.matchAll(pattern)].map((match) => Number(match[1]));
  const token = await readFile(join(folder, 'admin-token'), 'utf8');
  const hubs = printed(/ ops 127.0.0.1:(\d+)/g).map((port) => `127.0.0.1:${port}`);
  const env = { LOOP_HUBCTL_HUB: hubs.join(), LOOP_HUBCTL_ADMIN_TOKEN: token.trim() };
  return {
    ports: printed(/ http 127.0.0.1:(\d+)/g),
    pids: printed(/ pid (\d+)/g),
    restarts: () => printed(/started again, pid (\d+)/g).length,
    /** @param {number} hub */
    pidOf: (hub) => Number(printed(new RegExp(`hub-${hub} +(?:started again, )?pid (\\d+)`, 'g')).at(-1)),
    /** Waits until hubctl reports no problem and all hubs serve. Returns the leader's number. */
    async settle() {
      const isReady = (/** @type {number} */ port) => fetch(`http://127.0.0.1:${port}/readyz`).then(({ ok }) => ok, () => false);
      for (const port of this.ports) await until('all hubs serve', () => isReady(port));

      let leader = 0;
      await until('the cluster is healthy', async () => {
        const { stdout } = await run(join(programs, 'hubctl'), ['--json', 'status'], { env }).catch(() => ({ stdout: '{}' }));
        const status = JSON.parse(stdout);
        leader = status.leader;
        return status.connected_peers === 3;
      }, 200);
      return leader;
    },
  };
}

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
 * Kills the leader while people post. Returns the milliseconds until a post that was begun after the kill is acknowledged.
 * @param {number} leaderPid
 * @param {number[]} survivors The ports of the other hubs.
 * @param {Ledger} ledger
 */
async function measureFailover(leaderPid, survivors, ledger) {
  let isOver = false;
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    while (!isOver) {
      await postWithRetries(survivors[writer % survivors.length], ledger);
      await sleep(PAUSE_MS);
    }
  });

  const kill = async () => {
    await sleep(BEFORE_KILL_MS);
    process.kill(leaderPid, 'SIGKILL');
    const killedAt = performance.now();
    await Promise.all(survivors.map((port) => postWithRetries(port, ledger)));
    isOver = true;
    return performance.now() - killedAt;
  };
  const [ms] = await Promise.all([kill(), ...writers]);
  return ms;
}

/** @param {Setup} setup */
export async function measureCluster(setup) {
  const cluster = await startCluster(setup);
  const { ports, pids } = cluster;
  await cluster.settle();
  const ledger = await fillForums(ports, setup.size);
  await untilIdle(...pids);
  const { lists, posts } = await measureListsAndPosts({ current: { ports, pids, ledger } }, setup.size);

  const failoverMs = [];
  let leader = await cluster.settle();
  while (failoverMs.length < setup.size.rounds) {
    failoverMs.push(await measureFailover(cluster.pidOf(leader), ports.toSpliced(leader - 1, 1), ledger));
    leader = await cluster.settle();
  }
  await ledger.verify(ports[0]);
  assert.equal(cluster.restarts(), failoverMs.length, 'a process has ended by itself');
  return { lists: lists.current, posts: posts.current, failoverMs };
}

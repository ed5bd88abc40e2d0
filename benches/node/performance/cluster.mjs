// Measures lists and posts on three hubs with three peers, and how long posts pause when the leader is killed.
import assert from 'node:assert/strict';

import { measureFailovers } from './failover.mjs';
import { startCluster } from './local.mjs';
import { untilIdle } from './processes.mjs';
import { fillForums, measureListsAndPosts } from './requests.mjs';

/** @import { Setup } from './rounds.mjs' */

/** @param {Setup} setup */
export async function measureCluster(setup) {
  const cluster = await startCluster(setup.programs, setup.folder);
  const { ports, pids } = cluster;
  await cluster.settle();
  const ledger = await fillForums(ports, setup.size);
  await untilIdle(...pids);
  const { lists, posts } = await measureListsAndPosts({ current: { ports, pids, ledger } }, setup.size);

  const failoverMs = await measureFailovers(cluster, ledger, 'SIGKILL', setup.size.rounds);
  await ledger.verify(ports[0]);
  assert.equal(cluster.restarts(), failoverMs.length, 'a process has ended by itself');
  return { lists: lists.current, posts: posts.current, failoverMs };
}

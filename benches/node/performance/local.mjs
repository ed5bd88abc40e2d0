// Runs a cluster of hubs and three peers with `loop-local`.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { run, start, until } from './processes.mjs';

/** @typedef {Awaited<ReturnType<typeof startCluster>>} Cluster */

/**
 * Starts `loop-local`, which prints the ids and ports of its processes, and restarts those that are killed.
 * @param {string} programs
 * @param {string} folder
 * @param {string[]} more
 */
export async function startCluster(programs, folder, ...more) {
  const flags = [`--data-dir=${folder}`, '--http-port=0', '--grpc-port=0', ...more];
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
    /** @param {string[]} words */
    ctl: async (...words) => JSON.parse((await run(join(programs, 'hubctl'), ['--json', ...words], { env })).stdout),
    /** Waits until hubctl reports no problem and all hubs serve. Returns the leader's number. */
    async settle() {
      const isReady = (/** @type {number} */ port) => fetch(`http://127.0.0.1:${port}/readyz`).then(({ ok }) => ok, () => false);
      for (const port of this.ports) await until('all hubs serve', () => isReady(port));

      let leader = 0;
      await until('the cluster is healthy', async () => {
        const status = await this.ctl('status').catch(() => ({}));
        leader = status.leader;
        return status.connected_peers === 3;
      }, 200);
      return leader;
    },
  };
}

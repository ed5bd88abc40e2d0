// Fills a standalone server that has a small memory budget. Then it is killed, backed up, lost, and recovered from a peer's archive.
import assert from 'node:assert/strict';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { Ledger } from './ledger.mjs';
import { forumOf, userOf } from './messages.mjs';
import { peakMibOf, run, start, startStandalone, timed } from './processes.mjs';

/** @import { Hub } from './processes.mjs' */
/** @import { Setup } from './rounds.mjs' */

/** The second of these steps ends at a tenth of the messages. The first is not typical, because it creates the forums. */
const STEPS = 20;
/** A step may take this long for each post. A hub that keeps slowing its writers down would need hours for all steps. */
const POST_MS_MAX = 2.5;

/**
 * @param {Hub} hub
 * @param {string} data
 * @param {Ledger} ledger
 * @param {number} total
 */
async function fill(hub, data, ledger, total) {
  const steps = [];
  // A tiny run gets two minutes for a step all the same, because its first one creates the forums.
  const stepMsMax = Math.max(120_000, (POST_MS_MAX * total) / STEPS);
  let slowed = 0;
  const onSlowDown = () => {
    slowed += 1;
  };
  while (ledger.count < total) {
    const posting = ledger.fill([hub.port], ledger.count + total / STEPS, { onSlowDown });
    const [ms, waits] = await timed(() => Promise.race([posting, sleep(stepMsMax, null, { ref: false })]));
    const [, peakMib] = hub.memory();
    console.log(`${ledger.count} messages: ${ms} ms, ${peakMib} MiB, ${slowed} requests told to wait so far`);
    assert.ok(waits, 'the hub takes posts too slowly to be filled');

    // du reports an error if the hub deletes a file meanwhile, but still prints the sum.
    const { stdout } = await run('du', ['-sm', data]).catch((error) => error);
    steps.push({ messages: ledger.count, rate: (1000 * waits.length) / ms, peakMib, diskMib: parseInt(stdout, 10), slowed });
  }
  return steps;
}

/**
 * @param {Hub} hub
 * @param {() => Promise<unknown>} work
 */
async function costOf(hub, work) {
  const [ms] = await timed(work);
  const [, peakMib] = hub.memory();
  return { ms, peakMib };
}

/**
 * Starts a peer, and waits until it has the whole archive.
 * @param {Setup} setup
 * @param {Hub} hub
 * @param {string} keyFile
 */
async function archive({ programs, folder, size }, hub, keyFile) {
  const invitation = JSON.parse(await hub.ctl('--json', 'invite', '--archive-only'));
  const diskGib = 4 * Math.ceil(size.messages / 1_000_000);
  const flags = [`--data-dir=${join(folder, 'peer')}`, `--join-token=${invitation.join_code}`, `--max-disk=${diskGib}G`];
  start(join(programs, 'loop-peer'), flags, { stdio: 'ignore' });

  const switchedOn = JSON.parse(await hub.ctl('--json', 'archive', 'on'));
  await writeFile(keyFile, switchedOn.recovery_key, { mode: 0o600 });
  await hub.ctl('archive', 'wait', '--for=10min');
}

/** @param {Setup} setup */
export async function measureGrowth(setup) {
  const { programs, folder, size } = setup;
  const data = join(folder, 'data');
  const keyFile = join(folder, 'key');
  const startHub = () => startStandalone(programs, data, `--memory-mib=${size.budgetMib}`);
  const ledger = new Ledger((number) => ({ forum: forumOf(userOf(number)), visitor: userOf(number) }));

  const first = await startHub();
  // A server that grew slowly would have few receipts of recent writes. A limit on their number would make the writers wait.
  await first.ctl('bounds', 'set', 'receipt-age=60s');
  const steps = await fill(first, data, ledger, size.messages);
  await first.kill();

  /** @type {Record<string, { ms: number, peakMib: number }>} */
  const tasks = {};
  /** @type {(name: string, cost: typeof tasks[string]) => void} */
  const record = (name, cost) => {
    tasks[name] = cost;
    console.log(`${name}: ${cost.ms} ms, ${cost.peakMib} MiB`);
  };

  const [restartMs, hub] = await timed(startHub);
  record('restart after SIGKILL', { ms: restartMs, peakMib: hub.memory()[1] });
  record('verified backup', await costOf(hub, () => hub.ctl('backup', join(folder, 'backup'))));
  record('first archive on a peer', await costOf(hub, () => archive(setup, hub, keyFile)));
  await hub.kill();
  await rm(data, { recursive: true });

  const recover = [...hub.flags, 'recover', `--key-file=${keyFile}`, '--yes'];
  const [ms, peakMib] = await timed(() => peakMibOf(join(programs, 'loop-hub'), recover));
  record('recovery from that archive', { ms, peakMib });
  const recovered = await startHub();
  record('reading every message back', await costOf(recovered, () => ledger.verify(recovered.port)));
  return { steps, tasks };
}

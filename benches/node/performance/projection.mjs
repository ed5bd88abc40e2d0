// Checks that the recent records of a hub's SQL projection fit into MariaDB's `MEMORY` tables, with the defaults of both.
import assert from 'node:assert/strict';

import { startCluster } from './local.mjs';
import { until } from './processes.mjs';
import { fillForums } from './requests.mjs';

/** @import { Setup } from './rounds.mjs' */

/** The full size then posts three times as many messages as the tables keep, so old rows must have left them. */
const SHARE_OF_MESSAGES = 0.2;

/** @param {Setup} setup */
export async function measureProjection({ programs, folder, size }) {
  const cluster = await startCluster(programs, folder, '--hubs=1', '--projection');
  await cluster.settle();
  const ledger = await fillForums(cluster.ports, size);
  await ledger.fill(cluster.ports, SHARE_OF_MESSAGES * size.messages, { onSlowDown() {} });

  await until('the tables have caught up', () => cluster.ctl('projection', 'status').then(() => true, () => false), 200);
  const verified = await cluster.ctl('projection', 'verify');
  const { projection } = await cluster.ctl('projection', 'status');
  assert.doesNotMatch(projection.last_trouble?.message ?? '', /max_heap_table_size/, 'a table has been full');
  return { messages: ledger.count, rows: Number(verified.rows) };
}

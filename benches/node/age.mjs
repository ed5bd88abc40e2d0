// A standalone server grows old: `node age.mjs PROGRAMS [MESSAGES,MESSAGES…] [HUB FLAGS…]`. It prints a line of JSON for each size, and
// one for a scrub, a backup and a restore of the last. Half of the messages are in one forum, and each visitor writes ten,
// or as many as `PER_VISITOR` says. The first `IMPORTED` messages come by an import, which is much quicker than posting them.
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { writeImport } from './age_messages.mjs';
import { post, postAll, startHub } from './age_server.mjs';
import { run, timed } from './processes.mjs';

const IMPORTED = Number(process.env.IMPORTED ?? 0);
/** The rate is that of the last so many posts. */
const TIMED_POSTS = 100_000;
/** On a server that grew slowly, few writes would be this young. */
const RECEIPT_AGE_S = 60;
const INDEXED_WITHIN_MS = 2 * 3600_000;

const [programs, sizes = '100000,1000000'] = process.argv.slice(2);
const begunS = Math.floor(Date.now() / 1000);

/**
 * What a visitor of the big forum waits for, milliseconds.
 * @param {Awaited<ReturnType<typeof startHub>>} hub
 * @param {number} size
 */
async function visit(hub, size) {
  const [read_ms] = await timed(() => hub.get('/search-chat.php?passcode=big&records=50'));
  const [first_post_ms] = await timed(() => hub.get(post('big', 1e9 + size, 1, 'hello')));
  const [search_ms, found] = await timed(() => hub.get('/api/search?passcode=big&q=rhubarb'));
  const [old_page_ms] = await timed(() => hub.get(`/api/v1/messages?forum=big&before=${begunS + 3}-1`));
  const [unread_ms] = await timed(() => hub.get('/unread?passcode=big&at=1&after=1'));
  return { read_ms, first_post_ms, search_ms, oldest_found: found.includes('rhubarb'), old_page_ms, unread_ms };
}

const folder = await mkdtemp(join(tmpdir(), 'loop-age-'));
const data = join(folder, 'data');
let hub = await startHub(data);

/** @param {string[]} words */
const cost = async (...words) => ({ ms: (await timed(() => hub.ctl(...words)))[0], peak_mb: hub.memory()[1] });

/** Waits until the oldest message is found. */
async function indexing() {
  const deadline = performance.now() + INDEXED_WITHIN_MS;
  const [ms] = await timed(async () => {
    // The answer is 503 while the anchor is behind.
    while (!(await hub.get('/api/search?passcode=big&q=rhubarb').catch(String)).includes('Visitor')) {
      assert.ok(performance.now() < deadline, 'the oldest message is not found');
      await sleep(10_000);
    }
  });
  const [resident_mb, peak_mb] = hub.memory();
  return { ms, resident_mb, peak_mb };
}

try {
  await hub.ctl('bounds', 'set', `receipt-age=${RECEIPT_AGE_S}s`);
  if (IMPORTED) {
    const file = await writeImport(programs, folder, IMPORTED);
    console.log(JSON.stringify({ import: await cost('import', file), index: await indexing() }));
    await rm(file);
  } else {
    await hub.get(post('big', 1e9, 1, 'rhubarb'));
  }
  let stored = IMPORTED;
  for (const messages of sizes.split(',').map(Number)) {
    const first = Math.max(stored, messages - TIMED_POSTS);
    assert.ok(first < messages, `there are ${stored} messages already`);
    await postAll(hub.port, stored, first);
    const [ms] = await timed(() => postAll(hub.port, first, messages));
    stored = messages;
    await sleep(1000 * (RECEIPT_AGE_S + 15));
    const [resident_mb, peak_mb] = hub.memory();
    const disk_mb = parseInt((await run('du', ['-sm', data])).stdout, 10);
    await hub.kill();
    let restart_ms;
    [restart_ms, hub] = await timed(() => startHub(data));
    const waits = await visit(hub, messages);
    const posts_per_s = Math.round(((messages - first) * 1000) / ms);
    const restart_peak_mb = hub.memory()[1];
    console.log(JSON.stringify({ messages, posts_per_s, resident_mb, peak_mb, disk_mb, restart_ms, restart_peak_mb, ...waits }));
  }
  const scrub = await cost('erase', 'wait');
  const backup = await cost('backup', join(folder, 'backup'));
  await hub.kill();
  await rm(data, { recursive: true });
  hub = await startHub(data, '--await-restore');
  await sleep(2000);
  const restore = await cost('restore', join(folder, 'backup'));
  await hub.kill();
  hub = await startHub(data);
  const scrub_after_restore = await cost('erase', 'wait');
  console.log(JSON.stringify({ scrub, backup, restore, scrub_after_restore, index: await indexing() }));
} catch (error) {
  throw new Error(`the data is kept in ${folder}`, { cause: error });
} finally {
  await hub.kill();
}
await rm(folder, { recursive: true });

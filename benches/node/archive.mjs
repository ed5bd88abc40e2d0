// What the archive costs, and how a recovery from it compares with a restore: `node archive.mjs PROGRAMS [MESSAGES] [HUB FLAGS…]`.
// A standalone server has one archive-only peer on the same machine. It prints a line of JSON for each part.
import { spawn } from 'node:child_process';
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { writeImport } from './age_messages.mjs';
import { post, postAll, startHub } from './age_server.mjs';
import { peakMibOf, timed } from './processes.mjs';

const PAIRS = 4;
const TIMED_POSTS = 25_000;

const [programs, messages = '1000000'] = process.argv.slice(2);
const folder = await mkdtemp(join(tmpdir(), 'loop-archive-'));
const [data, peerData, keyFile, backup] = ['data', 'peer', 'key', 'backup'].map((name) => join(folder, name));
let hub = await startHub(data);
let stored = Number(messages) - 2 * PAIRS * TIMED_POSTS;

/** @param {string[]} words */
const ask = async (...words) => JSON.parse(await hub.ctl('--json', ...words));
/** @param {object} line */
const print = (line) => console.log(JSON.stringify(line));

/** @param {boolean} isArchived */
async function postsPerSecond(isArchived) {
  if (isArchived) {
    await writeFile(keyFile, (await ask('archive', 'on')).recovery_key);
    await hub.ctl('archive', 'wait');
  } else {
    await hub.ctl('archive', 'off', '--yes');
  }
  const [ms] = await timed(() => postAll(hub.port, stored, stored + TIMED_POSTS));
  stored += TIMED_POSTS;
  return Math.round((TIMED_POSTS * 1000) / ms);
}

/** The size of the pieces that a scrub adds. It writes a new generation, as an idle server does once a day. */
async function generationBytes() {
  const pieces = join(peerData, 'archive/content');
  const before = new Set(await readdir(pieces));
  await hub.ctl('erase', 'wait');
  const added = (await readdir(pieces)).filter((name) => !before.has(name));
  return (await Promise.all(added.map((name) => stat(join(pieces, name))))).reduce((sum, file) => sum + file.size, 0);
}

/** Writes the time again and again, and loses the server. Returns when that was. */
async function lose() {
  const at = Date.now() + 5000 + Math.random() * 2000;
  for (let number = 1; Date.now() < at; number += 1) {
    await hub.get(post('clock', 1e9, number, `at${Date.now()}`));
    await sleep(20);
  }
  await hub.kill();
  await rm(data, { recursive: true });
  return at;
}

/** Returns the peak of its resident megabytes. */
const recover = () => peakMibOf(join(programs, 'loop-hub'), [...hub.flags, 'recover', `--key-file=${keyFile}`, '--yes']);

const { join_code: code } = await ask('invite', '--archive-only');
const peer = spawn(join(programs, 'loop-peer'), [`--data-dir=${peerData}`, `--join-token=${code}`], { stdio: 'ignore' });
try {
  await hub.ctl('import', await writeImport(programs, folder, stored));
  // The index is built meanwhile, which would slow the first posts.
  while (!(await hub.get('/api/search?passcode=big&q=rhubarb').catch(String)).includes('Visitor')) await sleep(1000);
  for (let pair = 0; pair < PAIRS; pair += 1) {
    const order = pair % 2 ? [false, true] : [true, false];
    const rates = [await postsPerSecond(order[0]), await postsPerSecond(order[1])];
    print({ posts_per_s_with: rates[order.indexOf(true)], without: rates[order.indexOf(false)], peak_mb: hub.memory()[1] });
  }
  await hub.ctl('backup', backup);
  await generationBytes();
  print({ idle_generation_bytes: await generationBytes(), archive_bytes: (await ask('archive', 'status')).copies[0].bytes });

  const lostAt = await lose();
  const [recover_ms, peak_mb] = await timed(recover);
  hub = await startHub(data);
  const newest = /at(\d{13})/.exec(await hub.get('/api/v1/messages?forum=clock&limit=1'));
  print({ recover_ms, peak_mb, lost_ms: Math.round(lostAt - Number(newest?.[1])) });

  await hub.kill();
  await rm(data, { recursive: true });
  hub = await startHub(data, '--await-restore');
  await sleep(2000);
  print({ restore_ms: (await timed(() => hub.ctl('restore', backup)))[0] });
} catch (error) {
  throw new Error(`the data is kept in ${folder}`, { cause: error });
} finally {
  peer.kill('SIGKILL');
  await hub.kill();
}
await rm(folder, { recursive: true });

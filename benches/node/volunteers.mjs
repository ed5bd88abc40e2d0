// What volunteers cost a standalone server: `node volunteers.mjs PROGRAMS [POSTS] [HUB FLAGS…]`.
// A server alone and one with five volunteers take turns. It prints a line of JSON for each part, with the median of the rounds.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32, deflateSync } from 'node:zlib';

import { textOf } from './age_messages.mjs';
import { post, startHub } from './age_server.mjs';
import { cpuUs } from './processes.mjs';

/** @import { AddressInfo } from 'node:net' */
/** @typedef {Awaited<ReturnType<typeof startHub>>} Hub */

const OWNERS = ['ann', 'ben', 'cleo', 'dan', 'eve'];
const FORUMS = 200;
const ROUNDS = Number(process.env.ROUNDS ?? 7);
/** Images that each round reads, in both sizes. None is read twice, because the hub would have it in memory. */
const IMAGES = Number(process.env.IMAGES ?? 20);
/** What a slow volunteer sends: 1 Mbit/s. */
const SLOW_BYTES_PER_MS = 125;

const [programs, postsInRound = '10000'] = process.argv.slice(2);
const folder = await mkdtemp(join(tmpdir(), 'loop-volunteers-'));
let [posted, isSlow] = [0, false];

/** The volunteers' line to the hub. */
const line = createServer({ noDelay: true }, (volunteer) => {
  const port = Number(helped.flags.find((flag) => flag.startsWith('--grpc-listen'))?.split(':')[1]);
  const hub = connect({ port, host: '127.0.0.1', noDelay: true });
  hub.on('error', () => volunteer.destroy()).pipe(volunteer);
  volunteer.on('error', () => hub.destroy()).on('end', () => hub.end()).on('data', async (bytes) => {
    volunteer.pause();
    if (isSlow) await sleep(bytes.length / SLOW_BYTES_PER_MS);
    hub.write(bytes, () => volunteer.resume());
  });
}).listen(0, '127.0.0.1').unref();
await once(line, 'listening');
const address = `127.0.0.1:${/** @type {AddressInfo} */ (line.address()).port}`;

/** @param {() => Promise<boolean>} holds */
async function until(holds) {
  for (let tries = 0; !await holds().catch(() => false); tries += 1) {
    assert.ok(tries < 600, `never true: ${holds}`);
    await sleep(200);
  }
}

/**
 * @param {Hub} hub
 * @param {number} peers
 */
const settle = (hub, peers) => until(async () => JSON.parse(await hub.ctl('--json', 'status')).connected_peers === peers);

/**
 * Returns the hub's processor time for one post, microseconds.
 * @param {Hub} hub
 * @param {number} writers
 * @param {number} count
 */
async function write(hub, writers, count) {
  const before = cpuUs(hub.pid);
  const end = posted + count;
  await Promise.all(Array.from({ length: writers }, async () => {
    while (posted < end) {
      const number = posted++;
      await hub.get(post(`forum${number % FORUMS}`, number % FORUMS, number + 1, textOf(number).replaceAll(' ', '+')));
    }
  }));
  // The copies are part of the cost.
  await sleep(500);
  return (cpuUs(hub.pid) - before) / count;
}

/** A PNG of 400 by 300 random pixels. */
function noise() {
  /** @type {(type: string, data: Buffer) => Buffer} */
  const chunk = (type, data) => {
    const whole = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)]);
    whole.writeUInt32BE(data.length);
    whole.writeUInt32BE(crc32(whole.subarray(4, -4)), whole.length - 4);
    return whole;
  };
  const rows = Buffer.concat(Array.from({ length: 300 }, () => randomBytes(1 + 3 * 400).fill(0, 0, 1)));
  const head = chunk('IHDR', Buffer.from('000001900000012c0802000000', 'hex'));
  return Buffer.concat([Buffer.from('89504e470d0a1a0a', 'hex'), head, chunk('IDAT', deflateSync(rows)), chunk('IEND', Buffer.alloc(0))]);
}

/**
 * Shows a new image in a public message, and returns the addresses of its sizes.
 * @param {Hub} hub
 */
async function share(hub) {
  const origin = `http://127.0.0.1:${hub.port}`;
  /** @type {(path: string, headers: Record<string, string>, body?: string | Uint8Array<ArrayBuffer>) => Promise<Record<string, string>>} */
  const call = async (path, headers, body) => {
    const answer = await fetch(`${origin}/api/v1/${path}`, { method: 'POST', headers, body });
    const text = await answer.text();
    assert.ok(answer.ok, text);
    return JSON.parse(text);
  };
  const who = { 'loop-session': (await call('sessions', {})).session };
  const { url } = await call('images', { ...who, 'content-type': 'image/png' }, new Uint8Array(noise()));
  await call('messages', { ...who, 'content-type': 'application/json' }, JSON.stringify({ forum: 'album', name: 'Pia', text: url }));
  const small = origin + new URL(url).pathname;
  return [small, small.replace('.jpg', '_HI.jpg')];
}

/**
 * Returns the milliseconds for one file.
 * @param {string[]} urls
 */
async function read(urls) {
  const begun = performance.now();
  for (const url of urls) {
    const answer = await fetch(url);
    assert.ok(answer.ok && (await answer.arrayBuffer()).byteLength, `${answer.status} for ${url}`);
  }
  return (performance.now() - begun) / urls.length;
}

/**
 * Measures two sides in turn, and prints the medians. The ratio is that of the second side to the first.
 * @template Side
 * @param {object} title
 * @param {Record<string, Side>} sides
 * @param {(side: Side) => Promise<number>} measure
 */
async function compare(title, sides, measure) {
  /** @type {number[][]} */
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const order = round % 2 ? Object.values(sides).reverse() : Object.values(sides);
    const both = [await measure(order[0]), await measure(order[1])];
    rounds.push(round % 2 ? both.reverse() : both);
  }
  /** @param {(pair: number[]) => number} figure */
  const sorted = (figure) => rounds.map((pair) => Number(figure(pair).toFixed(2))).sort((one, other) => one - other);
  const ratios = sorted(([first, second]) => second / first);
  const middle = ROUNDS >> 1;
  const medians = Object.keys(sides).map((name, side) => [name, sorted((pair) => pair[side])[middle]]);
  console.log(JSON.stringify({ ...title, ...Object.fromEntries(medians), ratio: ratios[middle], ratios }));
}

async function compareServers() {
  const servers = { alone, with_volunteers: helped };
  await compare({ processor_us_per_post: '1 writer' }, servers, (hub) => write(hub, 1, Math.ceil(Number(postsInRound) / 4)));
  await compare({ processor_us_per_post: '32 writers' }, servers, (hub) => write(hub, 32, Number(postsInRound)));

  /** @type {Map<Hub, string[]>} */
  const unread = new Map([[alone, []], [helped, []]]);
  for (const [hub, urls] of unread) {
    for (let image = 0; image < ROUNDS * IMAGES; image += 1) urls.push(...await share(hub));
  }
  // Two volunteers get each image a few seconds after its message. Before that, the hub has no slow holder to choose.
  await until(async () => {
    const folders = await Promise.all(OWNERS.map((owner) => readdir(join(folder, owner, 'content')).catch(() => [])));
    return folders.flat().length >= 2 * (await readdir(join(folder, 'helped/anchor/content'))).length;
  });
  isSlow = true;
  await compare({ ms_per_image: 'on the anchor' }, servers, (hub) => read(unread.get(hub)?.splice(0, 2 * IMAGES) ?? []));
  isSlow = false;
}

const hurried = ['--peer-probation-s=1', '--copy-grace-s=0'];
const alone = await startHub(join(folder, 'alone'), ...hurried);
const helped = await startHub(join(folder, 'helped'), ...hurried, `--cluster=1=${address}/${address}`);
const volunteers = [];
try {
  await Promise.all([settle(alone, 1), settle(helped, 1)]);
  for (const owner of OWNERS) {
    const { join_code: code } = JSON.parse(await helped.ctl('--json', 'invite', `--owner=${owner}`));
    const flags = [`--data-dir=${join(folder, owner)}`, `--join-token=${code}`, '--max-disk=4G'];
    volunteers.push(spawn(join(programs, 'loop-peer'), flags, { stdio: 'ignore' }));
  }
  await settle(helped, 1 + OWNERS.length);
  await sleep(3000);

  for (const hub of [alone, helped]) await write(hub, 8, 3 * FORUMS);
  await settle(helped, 1 + OWNERS.length);
  await compareServers();
} catch (error) {
  throw new Error(`the data is kept in ${folder}`, { cause: error });
} finally {
  await Promise.all(volunteers.map((peer) => peer.kill('SIGKILL') && once(peer, 'exit')));
  await Promise.all([alone.kill(), helped.kill()]);
}
await rm(folder, { recursive: true });

// How late a webhook gets its events while it never takes every tenth: `node refused_events.mjs PROGRAMS`.
// One site has three webhooks, which get the same events: one takes all, one answers 403 to every tenth, and one 500.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import { startHub } from './age_server.mjs';

/** @import { AddressInfo } from 'node:net' */

const EVENTS = 1000;
const PER_S = 25;
const STATUSES = [200, 403, 500];
const isRefused = (/** @type {number} */ number) => number % 10 === 0;

/** @type {number[]} */
const writtenAt = [];
/** By webhook, the milliseconds from writing to arrival of each event that all three take. */
const delays = new Map(STATUSES.map((status) => [status, /** @type {Map<number, number>} */ (new Map())]));
const receiver = createServer(async (request, answer) => {
  const event = /** @type {{ data: { message: { text: string } } }} */ (await json(request));
  const [status, number] = [Number(request.url?.slice(1)), Number(event.data.message.text)];
  if (!isRefused(number)) {
    delays.get(status)?.set(number, performance.now() - writtenAt[number]);
  }
  answer.writeHead(isRefused(number) ? status : 200).end();
}).listen(0, '127.0.0.1');
await once(receiver, 'listening');

const folder = await mkdtemp(join(tmpdir(), 'loop-refused-'));
const hub = await startHub(join(folder, 'data'), '--webhook-networks=127.0.0.1');
while (!await hub.get('/readyz').catch(() => false)) {
  await sleep(100);
}

/**
 * @param {string} route
 * @param {string} session
 * @param {object} body
 */
async function call(route, session, body) {
  const headers = { 'content-type': 'application/json', ...session && { 'loop-session': session } };
  const answer = await fetch(`http://127.0.0.1:${hub.port}/api/v1/${route}`, { method: 'POST', headers, body: JSON.stringify(body) });
  const text = await answer.text();
  assert.ok(answer.ok, `${answer.status} for ${route}: ${text}`);
  return JSON.parse(text);
}

const guest = (await call('sessions', '', {})).session;
const owner = (await call('login', guest, { email: 'owner@example.org', password: 'tea at four' })).session;
const site = (await call('site', owner, { action: { create: { name: 'Tea' } } })).sites[0].id;
for (const status of STATUSES) {
  const url = `http://127.0.0.1:${/** @type {AddressInfo} */ (receiver.address()).port}/${status}`;
  await call('site', owner, { site, action: { create_webhook: { url, topics: { public: true } } } });
}

const begun = performance.now();
for (let number = 0; number < EVENTS; number += 1) {
  await sleep(Math.max(0, begun + (number * 1000) / PER_S - performance.now()));
  writtenAt[number] = performance.now();
  await call('messages', owner, { forum: `${site}/chat`, text: String(number) });
}
for (let waited = 0; [...delays.values()].some((arrived) => arrived.size < EVENTS * 0.9); waited += 1) {
  assert.ok(waited < 120, 'events are held back');
  await sleep(1000);
}

/**
 * @param {number} status
 * @param {number} share
 */
function quantile(status, share) {
  const sorted = [...delays.get(status)?.values() ?? []].sort((a, b) => a - b);
  return sorted[Math.ceil(sorted.length * share) - 1];
}
for (const status of STATUSES) {
  const [median, p99] = [0.5, 0.99].map((share) => ({
    ms: Math.round(quantile(status, share)),
    ratio: Number((quantile(status, share) / quantile(200, share)).toFixed(2)),
  }));
  console.log(JSON.stringify({ everyTenth: status, median, p99 }));
}
await hub.kill();
receiver.close();
await rm(folder, { recursive: true });

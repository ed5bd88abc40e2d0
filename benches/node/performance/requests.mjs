// Measures posts and lists of the JSON API on standalone servers: today's, the same with private messages, and a release's.
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { call, CONNECTIONS, request, sendAll } from './client.mjs';
import { Ledger, READER } from './ledger.mjs';
import { cpuUs, startStandalone, stopAll, untilIdle, writtenBytes } from './processes.mjs';
import { inTurns, median, quantile } from './rounds.mjs';

/** @import { Setup } from './rounds.mjs' */
/** @typedef {{ ports: number[], pids: number[], ledger: Ledger }} Server */

const VISITORS = 64;
/** A list of 25 messages is longer than this. An empty list would be fast, and must not count. */
const LIST_BYTES_MIN = 25 * 150;
/** So many posts a second go on beside the lists, as on a server that is in use. */
export const TRICKLE_RATE = 50;

/**
 * Gives each forum its first messages.
 * @param {number[]} ports
 * @param {Setup['size']} size
 */
export async function fillForums(ports, size, isPrivate = false) {
  await call(ports[0], READER, 'messages', { forum: 'lobby', name: 'Reader', text: 'hello' });
  const reader = await call(ports[0], READER, 'me');
  const placeOf = (/** @type {number} */ number) => ({ forum: `page${number % size.forums}`, visitor: number % VISITORS });
  const ledger = new Ledger(placeOf, isPrivate ? reader.user_id : undefined);
  await ledger.fill(ports, size.forums * size.messagesEach);
  return ledger;
}

/**
 * Sends so many posts at `TRICKLE_RATE`.
 * @param {Server} server
 * @param {number} count
 */
const trickle = ({ ports, ledger }, count) => Promise.all(Array.from({ length: count }, async (_, number) => {
  await sleep((1000 * number) / TRICKLE_RATE);
  const { session, body } = ledger.nextPost();
  await call(ports[number % ports.length], session, 'messages', body);
}));

/**
 * @param {Server} server
 * @param {number} roundMs
 * @param {() => string} next
 */
export async function measureRound(server, roundMs, next, { bytesMin = 0, connections = CONNECTIONS, hasTrickle = false } = {}) {
  const { ports, pids } = server;
  const sendUntil = (/** @type {number} */ end) => sendAll(ports, () => (performance.now() < end ? next() : undefined), { bytesMin, connections });
  await sendUntil(performance.now() + roundMs / 10);
  await untilIdle(...pids);

  const cpuBefore = cpuUs(...pids);
  const bytesBefore = writtenBytes(...pids);
  const begun = performance.now();
  const trickling = trickle(server, hasTrickle ? Math.round((TRICKLE_RATE * roundMs) / 1000) : 0);
  const waits = await sendUntil(begun + roundMs);
  const rate = (1000 * waits.length) / (performance.now() - begun);
  await trickling;

  // Work that the server does after its answers is part of their cost, and must not slow the next side.
  await untilIdle(...pids);
  return {
    rate,
    p50: median(waits),
    p99: quantile(waits, 0.99),
    cpuUs: (cpuUs(...pids) - cpuBefore) / waits.length,
    writtenBytes: (writtenBytes(...pids) - bytesBefore) / waits.length,
  };
}

/**
 * Measures lists first, while all servers have the same messages, and then posts.
 * @param {Record<string, Server>} servers
 * @param {Setup['size']} size
 */
export async function measureListsAndPosts(servers, { rounds, roundMs, forums }) {
  let listed = 0;
  const nextList = () => request(READER, `messages?limit=25&forum=page${listed++ % forums}`);
  const listing = { bytesMin: LIST_BYTES_MIN, hasTrickle: true };
  const lists = await inTurns(rounds, servers, (server) => measureRound(server, roundMs, nextList, listing));
  const posts = await inTurns(rounds, servers, (server) => measureRound(server, roundMs, () => server.ledger.nextRequest()));
  return { lists, posts };
}

/**
 * @param {Setup} setup
 * @param {number} cacheMib
 */
async function measureWithCache({ programs, released, folder, size }, cacheMib) {
  /** @type {Record<string, Server>} */
  const servers = {};
  for (const [name, build] of Object.entries({ released, current: programs, private: programs })) {
    if (!build) continue;
    const hub = await startStandalone(build, join(folder, `${name}-${cacheMib}`), `--window-mib=${cacheMib}`);
    const ledger = await fillForums([hub.port], size, name === 'private');
    await untilIdle(hub.pid);
    servers[name] = { ports: [hub.port], pids: [hub.pid], ledger };
  }

  const results = await measureListsAndPosts(servers, size);
  await Promise.all(Object.values(servers).map(({ ledger, ports }) => ledger.verify(ports[0])));
  await stopAll();

  /** @type {Record<string, number>} */
  const storedBytes = {};
  for (const [name, { ledger }] of Object.entries(servers)) {
    const database = await stat(join(folder, `${name}-${cacheMib}`, 'anchor/loop.sqlite3'));
    storedBytes[name] = database.size / ledger.count;
  }
  return { ...results, storedBytes };
}

/** @param {Setup} setup */
export async function measureRequests(setup) {
  const cached = await measureWithCache(setup, 256);
  const uncached = await measureWithCache(setup, 0);
  return { cached, uncached };
}

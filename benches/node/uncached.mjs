// Forums that are not cached beside cached ones: `node uncached.mjs PROGRAMS [FORUMS] [HUB FLAGS…]`.
// The first 500 forums of a standalone server have 250 messages, and the others 30. It prints a line of JSON for each workload, with
// the medians of its rounds.
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { textOf, writeImport } from './age_messages.mjs';
import { run, sendAll, startHub } from './age_server.mjs';

const ROUNDS = 3;
const WARM_UP_MS = 1000;
const ROUND_MS = 3000;
const SESSIONS = 64;
const CACHED = 20;
const LONG = { forums: 500, messages: 250 };
const SHORT_MESSAGES = 30;

const [programs, count = '20000'] = process.argv.slice(2);
const forums = Number(count);
const inLong = LONG.forums * LONG.messages;

/** @param {number} number */
const placeOf = (number) => `page${number < inLong ? number % LONG.forums : LONG.forums + (number % (forums - LONG.forums))}`;

/** @type {Record<string, (number: number) => number>} Which forum a request goes to. */
const choices = {
  cached: (number) => number % CACHED,
  '500 in turn': (number) => number % LONG.forums,
  // Ranks whose logarithms are uniform have a frequency of about 1 ÷ rank.
  zipf: () => Math.floor((forums + 1) ** Math.random()) - 1,
  'all in turn': (number) => number % forums,
};

/** @param {number} number */
const headers = (number) => `HTTP/1.1\r\nhost: localhost\r\nloop-session: abcdefghij0123456789ab${1000 + (number % SESSIONS)}\r\n`;

/** @type {Record<string, (forum: string, number: number) => string>} */
const requests = {
  post(forum, number) {
    const body = JSON.stringify({ forum, name: `N${number % SESSIONS}`, text: textOf(number) });
    return `POST /api/v1/messages ${headers(number)}content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  },
  list: (forum, number) => `GET /api/v1/messages?limit=25&forum=${forum} ${headers(number)}\r\n`,
  poll: (forum, number) => `GET /search-chat.php?records=25&passcode=${forum} ${headers(number)}\r\n`,
};

const folder = await mkdtemp(join(tmpdir(), 'loop-uncached-'));
const hub = await startHub(join(folder, 'data'));
let sent = 0;

/** The hub's processor time in microseconds, and its questions to its anchor. */
async function counters() {
  const fields = (await readFile(`/proc/${hub.pid}/stat`, 'utf8')).split(') ')[1].split(' ');
  const ops = hub.flags.find((flag) => flag.startsWith('--ops-listen='))?.split('=')[1];
  const metrics = await (await fetch(`http://${ops}/metrics`)).text();
  return [(Number(fields[11]) + Number(fields[12])) * 10_000, Number(/^loop_rows_asked_total (\d+)/m.exec(metrics)?.[1] ?? 0)];
}

/**
 * @param {string} kind
 * @param {string} choice
 * @param {number} ms
 */
async function measure(kind, choice, ms) {
  const [first, before, begun] = [sent, await counters(), performance.now()];
  const request = () => requests[kind](`page${choices[choice](sent)}`, sent++);
  await sendAll(hub.port, () => (performance.now() < begun + ms ? request() : undefined));
  const perSecond = ((sent - first) * 1000) / (performance.now() - begun);
  const [micros, queries] = (await counters()).map((after, at) => (after - before[at]) / (sent - first));
  return { perSecond, micros, queries };
}

/** An import leaves the search index to be built, which would slow the first rounds. */
async function awaitIdle() {
  for (let last = -Infinity, now = 0; now - last > 200_000; [last, [now]] = [now, await counters()]) await sleep(1000);
}

/** @param {number[]} values */
const median = (values) => Number(values.toSorted((one, other) => one - other)[values.length >> 1].toFixed(2));

try {
  const messages = Math.ceil((inLong + (forums - LONG.forums) * SHORT_MESSAGES) / 1000) * 1000;
  await hub.ctl('import', await writeImport(programs, folder, messages, placeOf));
  const workloads = [...['list', 'post'].flatMap((kind) => Object.keys(choices).map((choice) => [kind, choice])), ['poll', 'cached']];
  /** @type {Awaited<ReturnType<typeof measure>>[][]} */
  const rounds = workloads.map(() => []);
  for (let round = 0; round < ROUNDS; round += 1) {
    await awaitIdle();
    for (const [at, [kind, choice]] of workloads.entries()) {
      await measure(kind, choice, WARM_UP_MS);
      rounds[at].push(await measure(kind, choice, ROUND_MS));
    }
  }
  for (const [at, [kind, choice]] of workloads.entries()) {
    const cached = rounds[workloads.findIndex(([other]) => other === (kind === 'poll' ? 'list' : kind))];
    console.log(JSON.stringify({
      workload: `${kind}, ${choice}`,
      per_s: median(rounds[at].map((one) => Math.round(one.perSecond))),
      of_cached: median(rounds[at].map((one, round) => one.perSecond / cached[round].perSecond)),
      hub_cpu_us: median(rounds[at].map((one) => Math.round(one.micros))),
      queries: median(rounds[at].map((one) => one.queries)),
    }));
  }
  await hub.kill();
  const limit = await run('python3', [fileURLToPath(new URL('sqlite_rows.py', import.meta.url)), join(folder, 'data/anchor/loop.sqlite3')]);
  console.log(JSON.stringify({ workload: 'SQLite, all in turn', per_s: Number(limit.stdout) }));
} finally {
  await hub.kill();
  await rm(folder, { recursive: true });
}

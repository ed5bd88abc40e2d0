// A crowd follows one forum while others post: `node crowd.mjs PROGRAMS [--watchers 5000] [--rate 10] [--seconds 10] [--rounds 3]`.
//
// A standalone hub and nginx with Nchan take turns. The hub also gets a typing notice before each post, and a private message with every
// twentieth. Nchan has one worker, and stores nothing.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

/**
 * @typedef {object} Server
 * @property {import('node:child_process').ChildProcess} process
 * @property {() => number} pid Of the process that serves.
 * @property {(number: number, text: string, onSend: () => void) => Promise<void>} post
 * @typedef {Record<string, number>} Figures
 */

const PORT = 18800;
const WRITERS = 100;
/** Delays are measured at so many of the watchers: looking into all streams would make this process the bottleneck. */
const SAMPLED = 100;
const TYPING_MS = 1000;
const LATE_MS_MAX = 60_000;

const option = (/** @type {number} */ value) => /** @type {const} */ ({ type: 'string', default: String(value) });
const options = { watchers: option(5000), rate: option(10), seconds: option(10), rounds: option(3) };
const { values, positionals: [programs] } = parseArgs({ allowPositionals: true, options });
const [watchers, rate, seconds, rounds] = [values.watchers, values.rate, values.seconds, values.rounds].map(Number);
const sessionOf = (/** @type {number} */ number) => `crowd${String(number).padStart(21, '0')}`;

/**
 * @param {string} route
 * @param {number} writer
 * @param {object} body
 */
async function send(route, writer, body) {
  const request = { method: 'POST', headers: { 'loop-session': sessionOf(writer) }, body: JSON.stringify(body) };
  const answer = await fetch(`http://127.0.0.1:${PORT}/api/v1/${route}`, request);
  const text = await answer.text();
  if (!answer.ok) {
    throw new Error(`${route}: ${answer.status} ${text}`);
  }
  return text;
}

/**
 * @param {string} folder
 * @returns {Server}
 */
function startHub(folder) {
  const ports = ['http', 'grpc', 'ops'].flatMap((kind, at) => [`--${kind}-listen`, `127.0.0.1:${PORT + at}`]);
  const unlimited = ['session', 'address', 'forum'].flatMap((per) => [`--${per}-messages-per-min`, '0']);
  const hub = spawn(join(programs, 'loop-hub'), ['--standalone', '--data-dir', join(folder, 'data'), ...ports, ...unlimited], { stdio: 'ignore' });
  /** @type {Server['post']} */
  const post = async (number, text, onSend) => {
    const writer = number % WRITERS;
    const message = { forum: 'live', name: `Name${writer}` };
    const notice = JSON.parse(await send('typing', writer, message));
    await sleep(TYPING_MS);
    onSend();
    await send('messages', writer, { ...message, ...notice, text });
    if (number % 20 === 0) {
      const { messages } = await (await fetch(`http://127.0.0.1:${PORT}/api/v1/messages?forum=live&limit=1`)).json();
      await send('messages', writer, { ...message, text: 'just for you', to: messages[0].author.id });
    }
  };
  return { process: hub, pid: () => hub.pid ?? 0, post };
}

/**
 * @param {string} folder
 * @returns {Server}
 */
function startNchan(folder) {
  const config = join(folder, 'nginx.conf');
  writeFileSync(config, `load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
    daemon off; worker_processes 1; pid ${folder}/pid; error_log ${folder}/log; events { worker_connections ${watchers + 1000}; }
    http { access_log off; server { listen 127.0.0.1:${PORT} backlog=4096; location /readyz { return 200; }
      location /api/v1/messages { nchan_publisher; nchan_channel_id $arg_forum; }
      location /api/v1/events { nchan_subscriber eventsource; nchan_channel_id $arg_forum; } } }`);
  const nginx = spawn('/usr/sbin/nginx', ['-c', config], { stdio: 'ignore' });
  /** @type {Server['post']} */
  const post = async (id, text, onSend) => {
    await sleep(TYPING_MS);
    onSend();
    await send('messages?forum=live', 0, { id, at: Date.now(), author: { id: id % WRITERS, name: `Name${id % WRITERS}` }, text });
  };
  return { process: nginx, pid: () => Number(readFileSync(`/proc/${nginx.pid}/task/${nginx.pid}/children`, 'utf8')), post };
}

/** @param {number} pid */
function usage(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ').map(Number);
  return { cpuUs: (fields[11] + fields[12]) * 10_000, kib: fields[21] * 4 };
}

/**
 * @param {number[]} all
 * @param {number} share
 */
const quantile = (all, share) => all.toSorted((a, b) => a - b)[Math.round(share * (all.length - 1))];

class Crowd {
  bytes = 0;
  /** @type {number[]} */
  sentAt = [];
  /** @type {number[]} */
  delays = [];
  /** @type {import('node:net').Socket[]} */
  sockets = [];
  buffer = Buffer.alloc(1 << 18);

  /**
   * Resolves with the first bytes of the stream.
   * @param {number} number
   */
  add(number) {
    const seen = number % (watchers / SAMPLED) === 0 ? new Set() : null;
    let text = '';
    return new Promise((resolve, reject) => {
      const callback = (/** @type {number} */ length) => {
        this.bytes += length;
        resolve(null);
        text = seen ? text.slice(-12) + this.buffer.toString('latin1', 0, length) : '';
        for (const [, id] of seen ? text.matchAll(/#(\d+)#/g) : []) {
          if (!seen?.has(id)) {
            seen?.add(id);
            this.delays.push(performance.now() - this.sentAt[Number(id)]);
          }
        }
        return true;
      };
      const socket = connect({ port: PORT, host: '127.0.0.1', localAddress: `127.0.1.${1 + (number % 200)}`, onread: { buffer: this.buffer, callback } });
      const headers = `Host: 127.0.0.1\r\nAccept: text/event-stream\r\nloop-session: ${sessionOf(number)}`;
      socket.on('error', reject).write(`GET /api/v1/events?forum=live HTTP/1.1\r\n${headers}\r\n\r\n`);
      this.sockets.push(socket);
    });
  }
}

/** The milliseconds that a post in another forum takes. */
async function timeBystander() {
  const begun = performance.now();
  await send('messages?forum=quiet', 0, { text: 'elsewhere' });
  return performance.now() - begun;
}

/**
 * @param {Server} server
 * @param {Crowd} crowd
 * @returns {Promise<Figures>}
 */
async function measure(server, crowd) {
  while (!await fetch(`http://127.0.0.1:${PORT}/readyz`).then(({ ok }) => ok, () => false)) {
    await sleep(100);
  }
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => server.post(writer, 'before the event', () => {})));
  await timeBystander();
  const [idle, joining] = [usage(server.pid()), /** @type {number[]} */ ([])];
  for (let first = 0; first < watchers; first += 100) {
    const joined = Promise.all(Array.from({ length: 100 }, (_, at) => crowd.add(first + at)));
    joining.push(await timeBystander());
    await joined;
  }
  await sleep(2000);
  const [before, posts, deliveries] = [usage(server.pid()), rate * seconds, rate * seconds * watchers];
  crowd.bytes = 0;
  const bystanders = Array.from({ length: 3 * seconds }, (_, at) => sleep(TYPING_MS + at * 337).then(timeBystander));
  await Promise.all(Array.from({ length: posts }, async (_, number) => {
    await sleep(number * 1000 / rate);
    await server.post(number, `an ordinary line of chat during the event #${number}#`, () => { crowd.sentAt[number] = performance.now(); });
  }));
  for (let waited = 0; waited < LATE_MS_MAX && crowd.delays.length < SAMPLED * posts; waited += 100) {
    await sleep(100);
  }
  const after = usage(server.pid());
  return {
    'CPU µs for a delivery': (after.cpuUs - before.cpuUs) / deliveries,
    'bytes for a delivery': crowd.bytes / deliveries,
    'KiB for a watcher': (after.kib - idle.kib) / watchers,
    'delay, p50 ms': quantile(crowd.delays, 0.5),
    'delay, p99 ms': quantile(crowd.delays, 0.99),
    'post in another forum, p50 ms': quantile(await Promise.all(bystanders), 0.5),
    'the same while the crowd connects': quantile(joining, 0.5),
    'missed, %': 100 * (1 - crowd.delays.length / (SAMPLED * posts)),
  };
}

/** @param {(folder: string) => Server} start */
async function run(start) {
  const folder = mkdtempSync(join(tmpdir(), 'loop-crowd-'));
  const [server, crowd] = [start(folder), new Crowd()];
  const ended = once(server.process, 'exit');
  try {
    return await measure(server, crowd);
  } finally {
    crowd.sockets.forEach((socket) => socket.resetAndDestroy());
    server.process.kill();
    await ended;
    rmSync(folder, { recursive: true });
  }
}

/** @type {[Figures, Figures][]} */
const results = [];
while (results.length < rounds) {
  results.push([await run(startHub), await run(startNchan)]);
}
const summary = (/** @type {number[]} */ all) => `${quantile(all, 0.5).toFixed(2)} (${Math.min(...all).toFixed(2)}–${Math.max(...all).toFixed(2)})`;
console.log(`${watchers} watchers, ${rate} messages a second`);
console.table(Object.fromEntries(Object.keys(results[0][0]).map((name) => [name, {
  hub: summary(results.map(([hub]) => hub[name])),
  Nchan: summary(results.map(([, nchan]) => nchan[name])),
  ratio: results.every(([, nchan]) => nchan[name] > 0) ? summary(results.map(([hub, nchan]) => hub[name] / nchan[name])) : '',
}])));

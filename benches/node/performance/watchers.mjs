// Measures how a standalone hub and nginx with Nchan push one forum's messages to a crowd.
import assert from 'node:assert/strict';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { call, sessionOf } from './client.mjs';
import { cpuUs, freePorts, memoryKib, start, startStandalone, stopAll, until } from './processes.mjs';
import { inTurns, median, quantile } from './rounds.mjs';

/** @import { Socket } from 'node:net' */
/** @import { Setup } from './rounds.mjs' */
/** @typedef {{ port: number, pid: number, post: (number: number, text: string, onSend: () => void) => Promise<void> }} Server */

export const NGINX = '/usr/sbin/nginx';
const WRITERS = 100;
const POST_EVERY_MS = 100;
const TYPING_MS = 1000;
const CONNECTING_AT_ONCE = 100;
/** Each measured message ends with this byte and its number. Nothing else in a stream has it, so a watcher need not parse events. */
const MARK = '^';
const DIGITS = 4;

/**
 * The hub also gets a typing notice before each post, and a private message with every twentieth.
 * @param {Setup} setup
 * @returns {Promise<Server>}
 */
async function startHub({ programs, folder }) {
  const { port, pid } = await startStandalone(programs, join(folder, 'data'));
  /** @type {Server['post']} */
  const post = async (number, text, onSend) => {
    const session = sessionOf(number % WRITERS);
    const message = { forum: 'live', name: `Name${number % WRITERS}` };
    const notice = await call(port, session, 'typing', message);
    await sleep(TYPING_MS);
    onSend();
    await call(port, session, 'messages', { ...message, typing_id: notice.typing_id, text });
    if (number % 20 === 0) {
      const { messages } = await call(port, session, 'messages?forum=live&limit=1');
      await call(port, session, 'messages', { ...message, text: 'just for you', to: messages[0].author.id });
    }
  };
  return { port, pid, post };
}

/**
 * @param {Setup} setup
 * @returns {Promise<Server>}
 */
async function startNchan({ folder, size }) {
  const [port] = await freePorts(1);
  const config = join(folder, 'nginx.conf');
  await writeFile(config, `load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
    daemon off; worker_processes 1; pid ${folder}/pid; error_log ${folder}/log; events { worker_connections ${size.watchers + 1000}; }
    http { access_log off; server { listen 127.0.0.1:${port} backlog=4096; location /readyz { return 200; }
      location /api/v1/messages { nchan_publisher; nchan_channel_id $arg_forum; }
      location /api/v1/events { nchan_subscriber eventsource; nchan_channel_id $arg_forum; } } }`);
  const nginx = start(NGINX, ['-c', config], { signal: 'SIGTERM' });
  await until('nginx serves', () => {
    assert.equal(nginx.exitCode, null, 'nginx has ended');
    return fetch(`http://127.0.0.1:${port}/readyz`).then(({ ok }) => ok, () => false);
  });
  const worker = await readFile(`/proc/${nginx.pid}/task/${nginx.pid}/children`, 'utf8');

  /** @type {Server['post']} */
  const post = async (id, text, onSend) => {
    const author = { id: id % WRITERS, name: `Name${id % WRITERS}` };
    await sleep(TYPING_MS);
    onSend();
    await call(port, sessionOf(0), 'messages?forum=live', { id, at: Date.now(), author, text });
  };
  return { port, pid: Number(worker), post };
}

class Crowd {
  bytes = 0;
  /** @type {number[]} */
  sentAt = [];
  /** @type {number[]} The delay of each message at each watcher. */
  delays = [];
  /** @type {Socket[]} */
  sockets = [];
  buffer = Buffer.alloc(1 << 18);

  /**
   * Adds a watcher, and resolves with the first bytes of its stream.
   * @param {number} port
   */
  add(port) {
    const number = this.sockets.length;
    const seen = new Set();
    let tail = '';
    return new Promise((resolve, reject) => {
      const callback = (/** @type {number} */ length) => {
        if (!tail) resolve(null);
        this.bytes += length;
        const text = tail + this.buffer.toString('latin1', 0, length);
        // A number that is cut off is found after the next read.
        tail = text.slice(-DIGITS);
        for (let at = text.indexOf(MARK); at >= 0 && at + DIGITS < text.length; at = text.indexOf(MARK, at + 1)) {
          const post = Number(text.slice(at + 1, at + 1 + DIGITS));
          if (!seen.has(post)) this.delays.push(performance.now() - this.sentAt[post]);
          seen.add(post);
        }
        return true;
      };
      const localAddress = `127.0.1.${1 + (number % 200)}`;
      const socket = connect({ port, host: '127.0.0.1', localAddress, onread: { buffer: this.buffer, callback } });
      const headers = `Host: 127.0.0.1\r\nAccept: text/event-stream\r\nloop-session: ${sessionOf(number)}`;
      socket.on('error', reject);
      socket.on('close', () => reject(new Error('the server has refused a watcher')));
      socket.write(`GET /api/v1/events?forum=live HTTP/1.1\r\n${headers}\r\n\r\n`);
      this.sockets.push(socket);
    });
  }
}

/**
 * @param {Server} server
 * @param {Crowd} crowd
 * @param {Setup['size']} size
 */
async function measureRound({ port, pid, post }, crowd, { watchers, pushes }) {
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => post(writer, 'before the event', () => {})));
  const idleKib = memoryKib(pid, 'VmRSS');
  while (crowd.sockets.length < watchers) {
    await Promise.all(Array.from({ length: CONNECTING_AT_ONCE }, () => crowd.add(port)));
  }
  await sleep(2000);

  const cpuBefore = cpuUs(pid);
  const deliveries = pushes * watchers;
  crowd.bytes = 0;
  await Promise.all(Array.from({ length: pushes }, async (_, number) => {
    await sleep(number * POST_EVERY_MS);
    await post(number, `an ordinary line of chat during the event ${MARK}${String(number).padStart(DIGITS, '0')}`, () => {
      crowd.sentAt[number] = performance.now();
    });
  }));
  await until('every watcher has every message', () => crowd.delays.length === deliveries);

  return {
    cpuUs: (cpuUs(pid) - cpuBefore) / deliveries,
    bytes: crowd.bytes / deliveries,
    kib: (memoryKib(pid, 'VmRSS') - idleKib) / watchers,
    p50: median(crowd.delays),
    p99: quantile(crowd.delays, 0.99),
  };
}

/**
 * Each round has a new server, because a used one would have memory to spare.
 * @param {Setup} setup
 */
export function measureWatchers(setup) {
  return inTurns(setup.size.rounds, { hub: startHub, nchan: startNchan }, async (startServer) => {
    const folder = await mkdtemp(join(setup.folder, 'round-'));
    const server = await startServer({ ...setup, folder });
    const crowd = new Crowd();
    try {
      return await measureRound(server, crowd, setup.size);
    } finally {
      crowd.sockets.forEach((socket) => socket.resetAndDestroy());
      await stopAll();
    }
  });
}

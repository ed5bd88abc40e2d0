// A standalone server and its writers, for benchmarks whose arguments are `PROGRAMS [MESSAGES] [HUB FLAGS…]`.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

import { forumOf, textOf } from './age_messages.mjs';

/** @import { AddressInfo } from 'node:net' */

const WRITERS = 32;
const PER_VISITOR = Number(process.env.PER_VISITOR ?? 10);

const [programs, , ...flags] = process.argv.slice(2);
export const run = promisify(execFile);

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = /** @type {AddressInfo} */ (server.address());
  await once(server.close(), 'close');
  return port;
}

/**
 * @template T
 * @param {() => Promise<T>} work
 * @returns {Promise<[number, T]>} Its milliseconds, and its result.
 */
export async function timed(work) {
  const begun = performance.now();
  const result = await work();
  return [Math.round(performance.now() - begun), result];
}

/**
 * Starts a hub, and waits until it listens or, without further flags, serves.
 * @param {string} data
 * @param {string[]} more
 */
export async function startHub(data, ...more) {
  const [port, grpc, ops] = [await freePort(), await freePort(), await freePort()];
  const listen = Object.entries({ http: port, grpc, ops }).map(([name, number]) => `--${name}-listen=127.0.0.1:${number}`);
  const limits = [...['session', 'address', 'forum'].map((per) => `--${per}-messages-per-min=0`), '--session-reads-per-min=0'];
  const all = ['--standalone', `--data-dir=${data}`, '--log=warn', ...listen, ...limits, ...flags, ...more];
  const child = spawn(join(programs, 'loop-hub'), all, { stdio: 'inherit' });
  const ended = once(child, 'exit');
  process.on('exit', () => child.kill('SIGKILL'));
  const url = `http://127.0.0.1:${port}`;
  while (!await fetch(`${url}/readyz`).then((answer) => answer.ok || more.length, () => false)) {
    assert.equal(child.exitCode, null, 'the hub has ended');
    await sleep(10);
  }
  return {
    port,
    pid: child.pid,
    flags: all,
    /** @param {string} path */
    async get(path) {
      const answer = await fetch(url + path);
      const text = await answer.text();
      assert.ok(answer.ok, `${answer.status} for ${path}: ${text}`);
      return text;
    },
    /** @param {string[]} words */
    ctl: async (...words) => (await run(join(programs, 'hubctl'), [`--data-dir=${data}`, ...words])).stdout,
    /** The resident megabytes, and their peak since the last call. */
    async memory() {
      const status = await readFile(`/proc/${child.pid}/status`, 'utf8');
      await writeFile(`/proc/${child.pid}/clear_refs`, '5');
      return ['VmRSS', 'VmHWM'].map((field) => Math.round(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) / 1024));
    },
    kill: () => child.kill('SIGKILL') && ended,
  };
}

/**
 * @param {string} forum
 * @param {number} visitor
 * @param {number} number
 * @param {string} text
 */
export const post = (forum, visitor, number, text) => `/index.php?action=ssshout&typing=off&cs=21633478&remoteapp=true&passcode=${forum}`
  + `&ses=${String(visitor).padStart(26, 'v')}&your_name=Visitor${visitor}&msg_id=${number}&message=${text}`;

/**
 * A hundred visitors at a time take turns.
 * @param {number} number
 */
function nthPost(number) {
  const visitor = Math.floor(number / (100 * PER_VISITOR)) * 100 + (number % 100);
  return post(forumOf(visitor), visitor, number, textOf(number).replaceAll(' ', '+'));
}

/**
 * Sends requests over 32 connections, each when the last one is answered. It speaks HTTP itself, because Node's client would take half a
 * processor.
 * @param {number} port
 * @param {() => string | undefined} next The next request; none ends a connection.
 */
export async function sendAll(port, next) {
  const write = () => new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1').on('error', reject).on('close', () => reject(new Error('the hub has closed a connection')));
    const send = () => {
      const request = next();
      return request ? socket.write(request) : resolve(socket.end());
    };
    let missing = 0;
    socket.on('connect', send).on('data', (/** @type {Buffer} */ bytes) => {
      if (!missing) {
        const head = bytes.toString('latin1', 0, bytes.indexOf('\r\n\r\n') + 4);
        assert.match(head, /^HTTP\/1.1 20[01]/);
        missing = head.length + Number(/content-length: (\d+)/i.exec(head)?.[1]);
      }
      missing -= bytes.length;
      if (!missing) {
        send();
      }
    });
  });
  await Promise.all(Array.from({ length: WRITERS }, write));
}

/**
 * Posts the messages of these numbers.
 * @param {number} port
 * @param {number} first
 * @param {number} end
 */
export function postAll(port, first, end) {
  let next = first;
  return sendAll(port, () => (next < end ? `GET ${nthPost(next++)} HTTP/1.1\r\nhost: localhost\r\n\r\n` : undefined));
}

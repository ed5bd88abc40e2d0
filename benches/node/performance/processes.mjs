// Starts the processes of a benchmark, and reads what they use from /proc.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

/** @import { ChildProcess, StdioOptions } from 'node:child_process' */
/** @import { AddressInfo } from 'node:net' */
/** @typedef {Awaited<ReturnType<typeof startStandalone>>} Hub */

const WAIT_MS_MAX = 180_000;
/** Linux counts processor time in ticks of this length. */
const TICK_US = 10_000;
const RATE_LIMITS = ['session-messages', 'address-messages', 'forum-messages', 'session-reads', 'address-reads'];

export const run = promisify(execFile);

/** @type {Map<ChildProcess, NodeJS.Signals>} The running children, each with the signal that ends it. */
const children = new Map();
process.on('exit', () => children.forEach((signal, child) => child.kill(signal)));

/**
 * Starts a program that ends with this process at the latest.
 * @param {string} program
 * @param {string[]} flags
 * @param {{ stdio?: StdioOptions, signal?: NodeJS.Signals }} options A program with children needs a signal that it can handle.
 */
export function start(program, flags, { stdio = ['ignore', 'ignore', 'inherit'], signal = 'SIGKILL' } = {}) {
  const child = spawn(program, flags, { stdio });
  children.set(child, signal);
  return child.on('exit', () => children.delete(child));
}

/** @param {ChildProcess} child */
export async function stop(child) {
  if (children.has(child)) {
    child.kill(children.get(child));
    await once(child, 'exit');
  }
}

export const stopAll = () => Promise.all([...children.keys()].map(stop));

/**
 * @param {string} expectation
 * @param {() => boolean | Promise<boolean>} holds
 */
export async function until(expectation, holds, pauseMs = 20) {
  const deadline = performance.now() + WAIT_MS_MAX;
  while (!await holds()) {
    assert.ok(performance.now() < deadline, `timed out waiting until ${expectation}`);
    await sleep(pauseMs);
  }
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

/** @param {number} count */
export async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => /** @type {AddressInfo} */ (server.address()).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

/**
 * Returns the processor time that these processes have used, in microseconds.
 * @param {number[]} pids
 */
export function cpuUs(...pids) {
  let ticks = 0;
  for (const pid of pids) {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks * TICK_US;
}

/**
 * Returns the bytes that these processes have written to disks.
 * @param {number[]} pids
 */
export function writtenBytes(...pids) {
  const bytesOf = (/** @type {number} */ pid) => Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
  return pids.reduce((sum, pid) => sum + bytesOf(pid), 0);
}

/**
 * Returns a process's resident memory or its peak. A process that has just ended has none.
 * @param {number} pid
 * @param {'VmRSS' | 'VmHWM'} field
 */
export function memoryKib(pid, field) {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1] ?? 0);
}

/**
 * Waits until these processes have finished their background work, such as storing and indexing messages.
 * @param {number[]} pids
 */
export const untilIdle = (...pids) => until('the server is idle', async () => {
  const before = cpuUs(...pids);
  await sleep(200);
  return cpuUs(...pids) - before <= (1 + pids.length) * TICK_US;
});

/**
 * Runs a program that must succeed, and returns the peak of its resident memory in MiB.
 * @param {string} program
 * @param {string[]} flags
 */
export async function peakMibOf(program, flags) {
  const child = start(program, flags);
  let peakKib = 0;
  while (children.has(child)) {
    peakKib = Math.max(peakKib, memoryKib(Number(child.pid), 'VmHWM'));
    await sleep(20);
  }
  assert.equal(child.exitCode, 0, `${program} has failed`);
  return Math.ceil(peakKib / 1024);
}

/**
 * Starts a standalone hub without rate limits, and waits until it serves. One that awaits a restore only has to listen.
 * @param {string} programs
 * @param {string} data
 * @param {string[]} more
 */
export async function startStandalone(programs, data, ...more) {
  const [port, grpc, ops] = await freePorts(3);
  const listen = Object.entries({ http: port, grpc, ops }).map(([name, number]) => `--${name}-listen=127.0.0.1:${number}`);
  const limits = RATE_LIMITS.map((limit) => `--${limit}-per-min=0`);
  const flags = ['--standalone', `--data-dir=${data}`, '--log=warn', ...listen, ...limits, ...more];
  const child = start(join(programs, 'loop-hub'), flags);
  const pid = Number(child.pid);
  const url = `http://127.0.0.1:${port}`;

  await until('the hub serves', () => {
    assert.ok(children.has(child), 'the hub has ended');
    return fetch(`${url}/readyz`).then((answer) => answer.ok || more.includes('--await-restore'), () => false);
  });
  return {
    port,
    pid,
    flags,
    /** @param {string} path */
    async get(path) {
      const answer = await fetch(url + path);
      const text = await answer.text();
      assert.ok(answer.ok, `${answer.status} for ${path}: ${text}`);
      return text;
    },
    /** @param {string[]} words */
    ctl: async (...words) => (await run(join(programs, 'hubctl'), [`--data-dir=${data}`, ...words])).stdout,
    /** Returns the resident MiB, and their peak since the last call. */
    memory() {
      const kib = [memoryKib(pid, 'VmRSS'), memoryKib(pid, 'VmHWM')];
      writeFileSync(`/proc/${pid}/clear_refs`, '5');
      return kib.map((amount) => Math.ceil(amount / 1024));
    },
    kill: () => stop(child),
  };
}

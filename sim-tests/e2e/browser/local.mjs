// Starts a system and a browser for scripts that run by themselves: the tour, the manual's pictures, and WebKit's story.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { launch } from './chromium.mjs';

/**
 * @import { Readable } from 'node:stream'
 * @typedef {import('playwright-core').Browser} Browser
 * @typedef {import('playwright-core').Page} Page
 */

/** The flags that `make run` passes. */
export const DEMO = ['--demo', '--peers', '4'];

/**
 * Waits until `loop-local` serves, and returns the address that it says to open.
 * @param {Readable} output
 */
async function printedLink(output) {
  for await (const line of createInterface({ input: output })) {
    const address = /^Open (http:\S+)/.exec(line)?.[1];
    if (address) {
      return new URL(address);
    }
    if (line.includes('Ctrl-C stops')) {
      throw new Error(line);
    }
  }
  throw new Error('loop-local ended before it served');
}

/**
 * Provides an empty folder, and deletes it afterwards.
 * @param {(data: string) => Promise<void>} use
 */
export async function withFolder(use) {
  const data = await mkdtemp(join(tmpdir(), 'loop-browser-'));
  try {
    await use(data);
  } finally {
    await rm(data, { recursive: true });
  }
}

/**
 * Runs `loop-local` on free ports, and stops it afterwards.
 * @template T
 * @param {string} programs The folder with `loop-local`.
 * @param {string} data
 * @param {string[]} flags
 * @param {(link: URL) => Promise<T>} use
 */
export async function withSystem(programs, data, flags, use) {
  const all = [...flags, '--http-port', '0', '--grpc-port', '0', '--data-dir', data];
  const system = spawn(join(programs, 'loop-local'), all, { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(system, 'exit');
  try {
    return await use(await printedLink(system.stdout));
  } finally {
    system.kill('SIGINT');
    await ended;
  }
}

/** @param {(browser: Browser) => Promise<void>} use */
export async function withBrowser(use) {
  const browser = await launch();
  try {
    await use(browser);
  } finally {
    await browser.close();
  }
}

/**
 * @param {string} programs
 * @param {(hub: string) => Promise<void>} use
 */
export function withHub(programs, use) {
  return withFolder((data) => withSystem(programs, data, ['--hubs', '1', '--peers', '1'], (link) => use(link.origin)));
}

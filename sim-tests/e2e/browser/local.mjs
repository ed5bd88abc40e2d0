// A hub with a peer, and a browser, for scripts that run by themselves: the README's picture, the chat page's benchmark, and WebKit's story.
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

/**
 * Waits until `loop-local` serves, and returns its hub's address.
 * @param {Readable} output
 */
async function hubAddress(output) {
  for await (const line of createInterface({ input: output })) {
    const address = /^Open (http:\S+)\//.exec(line)?.[1];
    if (address) {
      return address;
    }
    if (line.includes('Ctrl-C stops')) {
      throw new Error(line);
    }
  }
  throw new Error('loop-local ended before it served');
}

/**
 * @param {string} programs The folder with `loop-local`.
 * @param {(hub: string) => Promise<void>} use
 */
export async function withHub(programs, use) {
  const data = await mkdtemp(join(tmpdir(), 'loop-browser-'));
  const flags = ['--hubs', '1', '--peers', '1', '--http-port', '0', '--grpc-port', '0', '--data-dir', data];
  const system = spawn(join(programs, 'loop-local'), flags, { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(system, 'exit');
  try {
    await use(await hubAddress(system.stdout));
  } finally {
    system.kill('SIGINT');
    await ended;
    await rm(data, { recursive: true });
  }
}

/**
 * @param {string} programs
 * @param {(hub: string, browser: Browser) => Promise<void>} use
 */
export const withHubAndBrowser = (programs, use) => withHub(programs, async (hub) => {
  const browser = await launch();
  try {
    await use(hub, browser);
  } finally {
    await browser.close();
  }
});

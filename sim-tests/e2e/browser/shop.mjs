// A standalone hub with published pictures, and a shop on another origin whose pages share them.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { crc32, deflateSync } from 'node:zlib';
import { PASSWORD, clientOf } from './api.mjs';

export const OWNER = 'olga@tea.example';
const PATIENCE = 90_000;

export async function until(what, look) {
  for (const end = Date.now() + PATIENCE; Date.now() < end; await sleep(100)) {
    const found = await look();
    if (found) {
      return found;
    }
  }
  throw new Error(`in vain waited until ${what}`);
}

/** A PNG of 200 kB that nothing makes shorter. */
function noise(side = 258) {
  const number = (value) => Buffer.from(Uint32Array.of(value).buffer).reverse();
  const chunk = (kind, data) => Buffer.concat([number(data.length), Buffer.from(kind), data, number(crc32(data, crc32(kind)))]);
  const rows = Buffer.concat(Array.from({ length: side }, () => Buffer.concat([Buffer.of(0), randomBytes(3 * side)])));
  const head = Buffer.concat([number(side), number(side), Buffer.of(8, 2, 0, 0, 0)]);
  return Buffer.concat([Buffer.from('89504e470d0a1a0a', 'hex'), chunk('IHDR', head), chunk('IDAT', deflateSync(rows)), chunk('IEND', Buffer.of())]);
}

/** The pictures are at `/tea/0.png` and so on. `ports`: three for the hub, and one for the shop. */
export async function withShop({ programs, ports, hubHost = '127.0.0.1', shopHost = 'localhost', pictures = 1, flags = [] }, use) {
  const folder = await mkdtemp(join(tmpdir(), 'loop-shop-'));
  const [hub, origin, data] = [`http://${hubHost}:${ports[0]}`, `http://${shopHost}:${ports[3]}`, ['--data-dir', join(folder, 'hub')]];
  const listen = ['--http-listen', `${hubHost}:${ports[0]}`, '--grpc-listen', `127.0.0.1:${ports[1]}`, '--ops-listen', `127.0.0.1:${ports[2]}`];
  const server = spawn(join(programs, 'loop-hub'), ['--standalone', ...data, ...listen, ...flags]);
  const ended = once(server, 'exit');
  let log = '';
  [server.stdout, server.stderr].forEach((stream) => stream.on('data', (text) => { log += text; }));
  const files = new Map();
  const pages = createServer(({ url }, response) => {
    const type = url.endsWith('.js') ? 'text/javascript' : 'text/html; charset=utf-8';
    response.writeHead(files.has(url) ? 200 : 404, { 'content-type': type }).end(files.get(url));
  }).listen(ports[3], shopHost === 'localhost' ? '127.0.0.1' : shopHost);
  try {
    await until('the hub is ready', () => assert.equal(server.exitCode, null, log) ?? log.includes('Ready.\n'));
    const hubctl = (...words) => promisify(execFile)(join(programs, 'hubctl'), [...data, ...words]);
    await mkdir(join(folder, 'tea'));
    await Promise.all(Array.from({ length: pictures }, (_, at) => writeFile(join(folder, `tea/${at}.png`), noise())));
    await hubctl('static', 'publish', join(folder, 'tea'), '--prefix', '/tea');

    const { api, account } = clientOf(hub);
    const session = await account(OWNER);
    const { sites: [{ id }] } = await api(session, 'site', { action: { create: { name: 'Tea', origins: [origin] } } });
    const forum = `${id}/chat`;
    await api(session, 'messages', { forum, text: 'Welcome' });
    const wish = new URLSearchParams({ passcode: forum, ses: session, 'email-opt': OWNER, pd: PASSWORD, setforumassist: 'on' });
    const saved = await fetch(`${hub}/confirm.php`, { method: 'POST', body: wish });
    assert.match(await saved.text(), /LOGGED_IN/);

    /** The guide's lines. */
    const markup = (from = hub) => `<script src="${from}/assist/embed.js" data-forum="${forum}" async></script>${
      Array.from({ length: pictures }, (_, at) => `<img data-assist-src="${from}/tea/${at}.png" alt="">`).join('')}`;
    const serve = (path, text) => {
      files.set(path, path.endsWith('.js') ? text : `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>Tea</title>${text}`);
      return origin + path;
    };
    await use({ hub, origin, forum, folder, session: saved.headers.get('loop-session') ?? session, api, hubctl, markup, serve });
  } finally {
    pages.close().closeAllConnections();
    server.kill();
    await ended;
    await rm(folder, { recursive: true });
  }
}

/** The reader of this page has agreed to sharing on an earlier visit, in the chat and on the shop's pages. */
export const hasAgreed = (page) => page.addInitScript(() => {
  if (window.origin !== 'null') {
    localStorage.setItem('loop-chat/shares', 'true');
    localStorage.setItem('loop-assist/agreed', 'yes');
  }
});

/** Somebody with a browser of their own. `permissions`: on one machine, browsers find one another only if a page may use the microphone. */
export async function reader(browser, permissions = ['microphone']) {
  const page = await (await browser.newContext({ permissions })).newPage();
  page.setDefaultTimeout(PATIENCE);
  const seen = { pictures: 0, sockets: 0, errors: [] };
  page.on('request', (request) => { seen.pictures += /\/tea\/\d/.test(request.url()) ? 1 : 0; });
  page.on('websocket', () => { seen.sockets += 1; });
  page.on('pageerror', ({ message }) => seen.errors.push(message));
  return {
    page,
    seen,
    /** Waits for all pictures, and resolves with the number that the hub was asked for. */
    async sees(url) {
      seen.pictures = 0;
      await page.goto(url);
      await page.waitForFunction(() => document.images.length && [...document.images].every((image) => image.complete && image.naturalWidth));
      assert.deepEqual(seen.errors, []);
      return seen.pictures;
    },
    leave: () => page.context().close(),
  };
}

/** This is a reader who has agreed to sharing. */
export async function sharer(browser, permissions) {
  const someone = await reader(browser, permissions);
  await hasAgreed(someone.page);
  return someone;
}

/** The number of pictures on the disk of a page or frame. */
export const kept = (place) => place.evaluate(async () => {
  const done = (request) => new Promise((resolve) => { request.onsuccess = () => resolve(request.result); });
  if (!(await indexedDB.databases()).some(({ name }) => name === 'loop-assist')) {
    return 0;
  }
  const disk = await done(indexedDB.open('loop-assist'));
  const count = disk.objectStoreNames.length && await done(disk.transaction('resources').objectStore('resources').count());
  disk.close();
  return count;
});

/** Whether a newcomer gets all pictures from other readers. On a busy machine the hub may be sooner, and then another one comes. */
export async function isServedByReaders(come, url, tries = 8) {
  for (let at = 0; at < tries; at += 1) {
    const newcomer = await come();
    const asked = await newcomer.sees(url);
    await newcomer.leave();
    if (!asked) {
      return true;
    }
  }
  return false;
}

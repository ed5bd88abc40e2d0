// No test, but a trial (docs/contributing/benchmarks.md): two people run fugitive's own client as it was built, and one has a file from the other while
// the hub does not give it. That client is no part of this repository: FUGITIVE says where it is.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';

const [hub] = hubs;
const FILE = `${hub}/embed.js`; // any that the hub has

/** Opens a page with nothing but that client. */
async function runs(someone) {
  const { page } = someone;
  // It looks for its server at port 80 of its own machine, and names a STUN server in a way that browsers take no more.
  await page.addInitScript((server) => {
    const { RTCPeerConnection: Connection, WebSocket: Socket } = window;
    window.RTCPeerConnection = class extends Connection {
      constructor(config) {
        super({ ...config, iceServers: [] });
      }
    };
    window.WebSocket = class extends Socket {
      constructor() {
        super(server);
      }
    };
  }, hub.replace('http', 'ws'));
  await page.route(`${hub}/fugitive`, (route) => route.fulfill({ contentType: 'text/html', body: '<script src="/fugitive.js"></script>' }));
  await page.route(`${hub}/fugitive.js`, (route) => route.fulfill({ contentType: 'text/javascript', path: process.env.FUGITIVE }));
  await page.goto(`${hub}/fugitive`);
}

const gets = ({ page }) => page.evaluate(async (url) => (await fetch(await window.Client.blob(url, 'text/javascript'))).text(), FILE);

export default async (person) => {
  assert.ok(process.env.FUGITIVE, 'FUGITIVE names the file with its client');
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  for (const someone of [ann, ben]) {
    await runs(someone);
  }
  await Promise.all([ann, ben].map(({ page }) => page.waitForFunction(() => window.Client.rtcs.length === 1)));
  console.log('the hub has introduced them, and they are connected');
  const file = await gets(ann);
  assert.equal(file, await (await fetch(FILE)).text());
  await ann.page.waitForFunction((url) => window.Client.lru.has(url), FILE);
  await ben.page.route(FILE, () => {}); // the hub is never heard
  assert.equal(await gets(ben), file);
  console.log(`Ben has ${file.length} characters from Ann`);
};

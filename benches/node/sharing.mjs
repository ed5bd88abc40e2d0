// The bytes that a hub sends to 20 readers of another site's page with 2 MB of pictures, with and without sharing:
// `node benches/node/sharing.mjs PROGRAMS [FIRST_PORT]`. Readers come one after the other, and stay. All of the hub's HTTP and WebSocket
// bytes count, also the script and the introductions.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { launch } from '../../sim-tests/e2e/browser/chromium.mjs';
import { reader, withShop } from '../../sim-tests/e2e/browser/shop.mjs';

const READERS = 20;
const PICTURES = 10;

const [programs, first = '18470'] = process.argv.slice(2);
const ports = [0, 1, 2, 3, 4].map((at) => Number(first) + at);
const counted = `http://127.0.0.1:${ports[4]}`;

let sent = 0;
const counter = createServer((client) => {
  const hub = connect(ports[0], '127.0.0.1');
  hub.on('data', (bytes) => { sent += bytes.length; });
  client.pipe(hub).pipe(client);
  [client, hub].forEach((socket) => socket.setNoDelay().on('error', () => [client, hub].forEach((one) => one.destroy())));
}).listen(ports[4], '127.0.0.1').unref();
await once(counter, 'listening');

/** @param {string} url */
async function measure(url) {
  const browser = await launch(['--allow-loopback-in-peer-connection']);
  try {
    sent = 0;
    for (let at = 0; at < READERS; at += 1) {
      await (await reader(browser)).sees(url);
    }
    return sent;
  } finally {
    await browser.close();
  }
}

await withShop({ programs, ports, pictures: PICTURES }, async (/** @type {any} */ { markup, serve }) => {
  const plain = await measure(serve('/plain', markup(counted).replace(/<script.*<\/script>/, '').replaceAll('data-assist-src', 'src')));
  const shared = await measure(serve('/shared', markup(counted)));
  console.log(`The hub has sent ${shared} bytes with sharing, and ${plain} without: ${(shared / plain).toFixed(3)} times as many.`);
});

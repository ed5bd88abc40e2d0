// The bytes that a hub sends to 20 readers of another site's page with 2 MB of pictures, with and without sharing:
// `node benches/node/sharing.mjs PROGRAMS [FIRST_PORT]`. Readers come one after the other, and stay. All of the hub's HTTP and WebSocket
// bytes count, also the script and the introductions. Then it measures how much later a picture is shown if no reader can be reached.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { launch } from '../../sim-tests/e2e/browser/chromium.mjs';
import { sharer, until, withShop } from '../../sim-tests/e2e/browser/shop.mjs';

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

/**
 * @param {string} url
 * @param {string} [entrance] Each reader first stays on this page, which has no pictures, until they have reached another reader.
 */
async function measure(url, entrance) {
  const browser = await launch(['--allow-loopback-in-peer-connection']);
  try {
    sent = 0;
    for (let at = 0; at < READERS; at += 1) {
      const someone = await sharer(browser);
      if (entrance && at > 0) {
        await someone.page.goto(entrance);
        await until('another reader is reached', () => someone.page.evaluate("localStorage.getItem('loop-assist/reached')"));
      }
      await someone.sees(url);
    }
    return sent;
  } finally {
    await browser.close();
  }
}

/** Takes the addresses out of what other browsers offer, so that none of them can be reached. */
const UNREACHABLE = `{
  const { setRemoteDescription } = RTCPeerConnection.prototype;
  RTCPeerConnection.prototype.setRemoteDescription = function ({ type, sdp }) {
    return setRemoteDescription.call(this, { type, sdp: sdp.replace(/a=candidate:.*\\r\\n/g, '') });
  };
  document.addEventListener('load', ({ target }) => { if (target.localName === 'img') window.shownAt = performance.now(); }, true);
}`;

/**
 * Returns the median time until a newcomer sees the page's picture, beside one other reader.
 * @param {string} url
 */
async function delay(url) {
  const browser = await launch(['--allow-loopback-in-peer-connection']);
  const come = async () => {
    const someone = await sharer(browser);
    await someone.page.addInitScript(UNREACHABLE);
    await someone.sees(url);
    return someone;
  };
  try {
    const times = [];
    for (let round = 0; round < 7; round += 1) {
      const earlier = await come();
      const newcomer = await come();
      times.push(await newcomer.page.evaluate("shownAt - performance.getEntriesByType('navigation')[0].responseEnd"));
      await Promise.all([earlier.leave(), newcomer.leave()]);
    }
    return Math.round(times.sort((a, b) => a - b)[times.length >> 1]);
  } finally {
    await browser.close();
  }
}

/** @param {string} markup */
const withoutSharing = (markup) => markup.replace(/<script.*<\/script>/, '').replaceAll('data-assist-src', 'src');

await withShop({ programs, ports, pictures: PICTURES }, async (/** @type {any} */ { markup, serve }) => {
  const plain = await measure(serve('/plain', withoutSharing(markup(counted))));
  for (const waitMs of [0, 2500]) {
    const shared = await measure(serve('/shared', markup(counted).replace(' async', ` data-wait-ms="${waitMs}" async`)));
    console.log(`data-wait-ms="${waitMs}": the hub has sent ${shared} bytes with sharing, and ${plain} without: ${(shared / plain).toFixed(3)} times as many.`);
  }

  const agreed = markup(counted).replace(' async', ' data-consent="yes" async');
  const second = await measure(serve('/second', agreed), serve('/entrance', agreed.replace(/<img.*/, '')));
  console.log(`As the second page of readers who have agreed, with the default wait: ${second} bytes, ${(second / plain).toFixed(3)} times as many.`);
});

await withShop({ programs, ports }, async (/** @type {any} */ { markup, serve }) => {
  const plain = await delay(serve('/plain', withoutSharing(markup())));
  const shared = await delay(serve('/shared', markup()));
  console.log(`With no reachable reader, a picture is shown after ${shared} ms with sharing, and after ${plain} ms without.`);
});

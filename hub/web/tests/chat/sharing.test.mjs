import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub } from './browser.mjs';

const observed = [];
Object.assign(window, { isSecureContext: true, RTCPeerConnection: class {} });
// A page that nobody looks at seeks no other readers.
Object.assign(document, { visibilityState: 'hidden', createElement: () => ({ append() {} }) });
globalThis.IntersectionObserver = class {
  observe = (image) => observed.push(image);
};
let erasures = 0;
globalThis.navigator ??= {};
globalThis.indexedDB = { deleteDatabase: () => { erasures += 1; } };
document.querySelectorAll = () => [];
await import('../../chat/sharing.js');
const { consent } = await import('../../chat/state/consent.js');
const { received } = await import('../../chat/state/api.js');
const { media } = await import('../../chat/view/media.js');

hub.answer = ({ paths }) => ({ value: Object.fromEntries(paths.split(',').map((path) => [path, { hash: path, size: 1 }])) });

async function pathsAskedFor(url) {
  hub.requests.length = 0;
  const image = {};
  media.showPicture(image, new URL(url, 'http://hub/'));
  await advance(0);
  assert.equal(observed.at(-1), image);
  return hub.requests.map(({ paths }) => paths);
}

test('until a reader agrees, pictures come from the hub, and the disk is emptied', async () => {
  for (const answer of [null, false]) {
    const image = {};
    answer === null || consent.set(answer);
    media.showPicture(image, new URL('http://hub/a.jpg'));
    await advance(0);
    assert.deepEqual([image.src, hub.requests], ['http://hub/a.jpg', []]);
  }
  assert.equal(erasures, 2);
  consent.set(true);
});

test('a picture is asked for by the name that hubs know', async () => {
  assert.deepEqual(await pathsAskedFor('/api/films/my%20talk.jpg'), ['/films/my talk.jpg']);
});

test('only the newest hashes are remembered, and the hub is asked for others again', async () => {
  const pathOf = (number) => `/images/${number}.jpg`;
  for (let number = 1; number <= 3000; number += 1) {
    const message = { images: [0, number].map((one) => ({ path: pathOf(one), sha256: `${one}`, size: 1 })) };
    received.emit(number % 2 ? { messages: [message] } : { events: [{ type: 'heartbeat' }, { message }] });
  }
  assert.deepEqual([await pathsAskedFor(pathOf(0)), await pathsAskedFor(pathOf(2999)), await pathsAskedFor(pathOf(3000))], [[], [], []]);
  assert.deepEqual(await pathsAskedFor(pathOf(1)), [pathOf(1)]);
});

test('a picture that the hub has deleted is no longer kept or offered', async () => {
  const { Client } = await import('../../assist/client.js');
  const forgotten = [];
  Client.prototype.forget = (hashes) => forgotten.push(...hashes);
  const existing = hub.answer;
  hub.answer = () => ({ status: 503 });
  await advance(40 * 60_000);
  assert.deepEqual(forgotten, [], 'a hub that fails says nothing');
  hub.answer = ({ paths }) => existing({ paths: paths.split(',').filter((path) => path !== '/images/2999.jpg').join(',') });
  await advance(40 * 60_000);
  assert.deepEqual(forgotten, ['2999']);
});

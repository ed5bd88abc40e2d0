// Two browsers that pass resources on, without browsers: what goes over their channel, and what makes one part with the other.
import assert from 'node:assert/strict';
import { Allowance } from '../assist/allowance.js';
import { Backoff } from '../assist/backoff.js';
import { fromHex } from '../assist/bytes.js';
import { Conditions } from '../assist/conditions.js';
import { hashOf } from '../assist/hash.js';
import { told } from '../assist/link.js';
import { encode } from '../assist/msgpack.js';
import { pack } from '../assist/packing.js';
import { Peer } from '../assist/peer.js';
import { Pieces } from '../assist/pieces.js';
import { Signalling } from '../assist/signalling.js';
import { Newest, Store } from '../assist/store.js';
import * as values from '../assist/values.js';
import { piece, read, word } from '../assist/words.js';
import { checked } from '../assist/work.js';
import { ends, settled } from './channel.mjs';

const pause = (milliseconds) => new Promise((resolve) => { setTimeout(resolve, milliseconds); });

// Nothing makes it shorter, as with most pictures.
let last = 1;
const bytes = new Uint8Array(3_000_001).map(() => {
  last = (last * 48271) % 2147483647;
  return last >> 8;
});
const resource = { hash: await hashOf(bytes), size: bytes.byteLength };
const missing = { hash: '0'.repeat(64), size: 1 };

const source = (more = {}) => ({
  sizeOf: async (hash) => (hash === resource.hash ? resource.size : null),
  obtain: async () => null,
  give: async (hash) => (hash === resource.hash ? bytes : null),
  spare() {},
  ...more,
});
const empty = source({ sizeOf: async () => null, give: async () => null });

function pair(gives = source()) {
  const [here, there] = ends();
  const closed = [];
  return {
    asks: new Peer(here, 'asks', empty, () => closed.push('asks')),
    gives: new Peer(there, 'gives', gives, () => closed.push('gives')),
    here, there, closed,
  };
}

{ // It comes whole, in short messages, and no more of it waits than the line takes.
  const { asks, there } = pair();
  assert.equal(await asks.has(resource.hash), true);
  assert.equal(await asks.has(missing.hash), false);
  let moves = 0;
  const [got, none] = await Promise.allSettled([
    asks.fetch(resource, new AbortController().signal, () => { moves += 1; }),
    asks.fetch(missing, new AbortController().signal, () => {}),
  ]);
  assert.deepEqual(got.value, { bytes, isPacked: false });
  assert.equal(none.status, 'rejected');
  assert.ok(there.sent.every((data) => data.byteLength <= 16384));
  const pieces = there.sent.filter((data) => read(new Uint8Array(data)).piece);
  assert.ok(pieces.length === moves && moves < 200, `${pieces.length} messages`);
  assert.ok(there.mostWaiting < 300_000, `${there.mostWaiting} bytes waited`);
}

{ // What is broken off stops soon, and the next one comes whole.
  const { asks, there, closed } = pair();
  const over = new AbortController();
  const broken = asks.fetch(resource, over.signal, () => over.abort());
  await assert.rejects(broken);
  const sent = there.sent.length;
  assert.ok(sent < 100, `${sent} messages`);
  assert.deepEqual((await asks.fetch(resource, new AbortController().signal, () => {})).bytes, bytes);
  assert.deepEqual(closed, []);
}

{ // Some are asked for before the first has come, and no more than that. They come in this order, without those that are broken off.
  const files = await Promise.all(Array.from({ length: 6 }, async (_, at) => {
    const data = bytes.subarray(at, 1000 + at);
    return { hash: await hashOf(data), size: data.length, data };
  }));
  let begin;
  const isBegun = new Promise((resolve) => { begin = resolve; });
  const given = [];
  const { asks, here, closed } = pair(source({
    give: async (hash) => {
      await isBegun;
      given.push(files.findIndex((file) => file.hash === hash));
      return files[given.at(-1)].data;
    },
  }));
  const over = new AbortController();
  const signals = files.map((_, at) => (at === 2 ? over : new AbortController()).signal);
  const fetched = Promise.allSettled(files.map((file, at) => asks.fetch(file, signals[at], () => {})));
  await settled();
  assert.equal(here.sent.length, 4);
  over.abort();
  await settled();
  assert.equal(here.sent.length, 6, 'one is broken off, and the next one asked for');
  begin();
  const got = await fetched;
  assert.deepEqual(got.map(({ value }) => value?.bytes), files.map(({ data }, at) => (at === 2 ? undefined : data)));
  assert.deepEqual([given, closed], [[0, 1, 3, 4, 5], []]);
}

{ // What packing makes shorter is packed on its way.
  const page = new TextEncoder().encode(JSON.stringify(Array(200).fill({ text: 'tea number 1.' })));
  const known = { hash: await hashOf(page), size: page.length };
  const { asks } = pair(source({ give: async () => page }));
  const { bytes: sent, isPacked } = await asks.fetch(known, new AbortController().signal, () => {});
  assert.ok(isPacked && sent.length < page.length / 10, `${sent.length} of ${page.length} bytes`);
  assert.deepEqual(await checked(sent, known, isPacked), page);
  assert.equal(await checked(await pack(new Uint8Array(1 << 20)), known, true), null, 'no more is unpacked than there should be');
}

{ // Whoever waits for their turn at somebody who goes is told at once, and so is whoever asks then.
  const { asks } = pair();
  const fetched = Promise.allSettled([1, 2].map(() => asks.fetch(resource, new AbortController().signal, () => {})));
  await pause(1);
  asks.close();
  assert.deepEqual((await fetched).map(({ status }) => status), ['rejected', 'rejected']);
  assert.equal(await asks.has(resource.hash), false);
}

{ // What is reserved is got from somebody else than whoever wants it, who is told when it is there.
  const asked = [];
  const obtain = async (hash, asker) => asked.push([hash, asker.device]) && resource.size;
  const { asks, there } = pair(source({ obtain }));
  asks.reserve(resource.hash);
  await pause(50);
  assert.deepEqual(asked, [[resource.hash, 'gives']]);
  const said = there.sent.map((data) => read(new Uint8Array(data)).word);
  assert.deepEqual(said, [{ action: 'resource_found', ...resource, isPacked: false, isSliced: true }]);
}

{ // Words are as protoc has them written out of words.proto.
  const known = { action: 'transferring_resource', hash: 'ab'.repeat(32), size: 300_000, isPacked: true };
  const written = Buffer.from(`0a2a08061220${known.hash}18e0a7122001`, 'hex');
  assert.deepEqual(Buffer.from(word(known)), written);
  assert.deepEqual(read(written), { word: known });
}

{ // Data goes out in its shortest encoding: words as protocol buffers, and objects packed.
  const said = { action: 'transferring_resource', hash: 'ab'.repeat(32), size: 300_000, isPacked: true };
  const page = { res: Array.from({ length: 20 }, (_, at) => ({ id: 2868 - at, text: `Who brings tea for ${at} people?`, whisper: false })) };
  for (const [ours, ...others] of [
    [word(said), encode({ ...said, hash: fromHex(said.hash) }), JSON.stringify(said)],
    [await values.written(page), encode(page), JSON.stringify(page)],
  ]) {
    assert.ok(others.every(({ length }) => ours.length < length), `${[ours, ...others].map(({ length }) => length)} bytes`);
  }
}

{ // Whoever may give no more says so. That does not answer whether they have it, which may be asked before or in between.
  const { asks } = pair(source({ sizeOf: () => pause(100).then(() => resource.size), give: () => pause(20).then(() => null) }));
  const isRefused = () => assert.rejects(asks.fetch(resource, new AbortController().signal, () => {}));
  assert.deepEqual(await Promise.all([asks.has(resource.hash), isRefused()]), [true, undefined]);
  const refused = isRefused();
  await pause(0);
  assert.deepEqual(await Promise.all([asks.has(resource.hash), refused]), [true, undefined]);
}

// What cannot be parts the two.
const says = (action, more = {}) => word({ action, hash: resource.hash, ...more });
const begins = says('transferring_resource', { size: 10 });
for (const said of [
  ['2000000000'], [new Uint8Array(0)], [new Uint8Array(1)], [new Uint8Array([10, 200, 1])], [says('none')], [says('ending_transfer')],
  [piece(new Uint8Array(1))], [says('transferring_resource', { size: 11 })],
  [says('transferring_resource', { size: 10, isPacked: true })], [begins, begins], [begins, piece(new Uint8Array(11))],
  [begins, piece(new Uint8Array(0))], [begins, piece(new Uint8Array(1))], [piece(new Uint8Array(20_000))],
  Array(700).fill(says('resource_found')),
]) {
  const [here, there] = ends();
  let peer = null;
  const parted = new Promise((resolve) => { peer = new Peer(here, 'liar', empty, () => resolve('parted')); });
  const fetched = peer.fetch({ hash: resource.hash, size: 10 }, new AbortController().signal, () => {}).catch(() => 'nothing');
  await pause(1);
  said.forEach((data) => there.send(data));
  assert.equal(await fetched, 'nothing');
  assert.equal(await Promise.race([parted, pause(2000)]), 'parted', String(said[0]).slice(0, 80));
}

{ // Whoever has loaded much may give much, however long that is ago.
  const sent = new Allowance(10, 0);
  sent.earn(100);
  assert.deepEqual([sent.take(60), sent.take(60), sent.take(50), sent.take(1)], [true, false, true, false]);
}

{ // Of a long file no more is asked for than the piece that is wanted and the next two, each by its hash.
  const list = 'all-pieces.txt';
  const size = 5 * 512 * 1024 + 3;
  const asked = [];
  const client = {
    get: async ({ url, hash, size: length }) => {
      asked.push([url, hash, length]);
      return url.endsWith(list) ? new TextEncoder().encode(`${size}\na\nb\nc\nd\ne\nf\n`) : new Uint8Array(length).fill(hash.charCodeAt(0));
    },
  };
  const pieces = await Pieces.open(client, 'http://hub/talk.mp4', { hash: 'of the list', size: 20 });
  assert.deepEqual(asked.splice(0), [[`http://hub/talk.mp4/${list}`, 'of the list', 20]]);
  const after = await pieces.after(4 * 512 * 1024 + 512 * 1024 - 2);
  assert.equal(String.fromCharCode(...after), 'ee');
  assert.deepEqual(asked, [['http://hub/talk.mp4/f.piece', 'f', 3], ['http://hub/talk.mp4/e.piece', 'e', 512 * 1024]]);
}

{ // What the slices of a piece hash to is asked for with it, unless that is of another version of the film, or cannot be had.
  for (const [said, root] of [['list\nr\n', 'r'], ['another list\nr\n', undefined], [null, undefined]]) {
    const texts = { 'all-pieces.txt': '5\na\n', 'all-roots.txt': said, 'a.piece': 'river' };
    const asked = new Map();
    const get = async (one) => {
      const name = one.url.split('/').at(-1);
      asked.set(name, one);
      assert.ok(texts[name], 'nobody has it');
      return new TextEncoder().encode(texts[name]);
    };
    const film = await Pieces.open({ get }, 'http://hub/talk.mp4', { hash: 'list', size: 4 }, { hash: 'roots', size: 9 });
    assert.equal(new TextDecoder().decode(await film.after(1)), 'iver');
    assert.equal(asked.get('a.piece').root, root, String(said));
  }
}

{ // Of a film of 200 MB no more is fetched than what is played from any place, and that is right.
  const [size, length] = [200_000_001, 512 * 1024];
  const hashes = Array.from({ length: Math.ceil(size / length) }, (_, at) => `piece ${at}`);
  const asked = new Set();
  const list = new TextEncoder().encode([size, ...hashes, ''].join('\n'));
  const get = async ({ url, hash, size: most }) => {
    asked.add(hash);
    return url.endsWith('all-pieces.txt') ? list : new Uint8Array(most).fill(hashes.indexOf(hash));
  };
  const film = await Pieces.open({ get }, 'http://hub/film.webm', { hash: 'list', size: 1 });
  for (let seeks = 1; seeks <= 50; seeks += 1) {
    // Multiples of an irrational number are spread evenly, and are the same in every run.
    const at = Math.floor(((seeks * Math.SQRT2) % 1) * size);
    const rest = await film.after(at);
    const number = Math.floor(at / length);
    assert.ok(rest[0] === number % 256 && rest.length === Math.min(size, (number + 1) * length) - at, `from ${at}`);
    assert.ok(asked.size <= 1 + 3 * seeks, `${asked.size} pieces`);
  }
}

{ // Tries come at longer and longer intervals, up to eight seconds, and not at the same moment everywhere.
  const backoff = new Backoff();
  const pauses = Array.from({ length: 8 }, () => backoff.next());
  pauses.forEach((one, at) => {
    const step = Math.min(250 * 2 ** at, 8000);
    assert.ok(one >= step / 2 && one <= step, `${one} of ${step}`);
  });
}

{ // Browsers that a hub sends away together do not come back together, and one that is away for long is found again.
  const { setTimeout } = globalThis;
  const { random } = Math;
  const pauses = [];
  Math.random = () => 0.9;
  globalThis.WebSocket = class { constructor() { setImmediate(() => this.onclose()); } close() {} };
  globalThis.setTimeout = (act, pause) => {
    if (pauses.push(pause) < 20) {
      setImmediate(act);
    }
  };
  new Signalling(() => 'ws://hub/assist', 'ann', () => {}, () => {}).start();
  await settled();
  Object.assign(globalThis, { setTimeout });
  Math.random = random;
  delete globalThis.WebSocket;
  assert.ok(pauses[0] > 1500 && pauses[0] < 2500, `after ${pauses[0]} ms`);
  assert.ok(pauses.slice(1, 10).every((one) => one <= 8000), `${pauses}`);
  assert.ok(pauses.length === 20 && pauses.slice(10).every((one) => one >= 300_000), `${pauses}`);
}

{ // A hundred are kept: those used last.
  const newest = new Newest(100);
  for (let at = 0; at <= 100; at += 1) {
    newest.set(at, at);
    newest.get(0);
  }
  assert.deepEqual([newest.get(0), newest.get(1), newest.get(2)], [0, undefined, 2]);
}

{ // What is used again and again is not written to the disk each time.
  const records = new Map();
  let writes = 0;
  const asked = (result) => {
    const request = { result };
    setImmediate(() => request.onsuccess());
    return request;
  };
  const table = {
    get: (hash) => asked(structuredClone(records.get(hash))),
    put: (record) => {
      writes += 1;
      return asked(records.set(record.hash, structuredClone(record)));
    },
    count: () => asked(records.size),
  };
  globalThis.indexedDB = { open: () => asked({ transaction: () => ({ objectStore: () => table }) }) };
  const written = async () => {
    for (let turns = 0; turns < 20; turns += 1) {
      await new Promise(setImmediate);
    }
    return writes;
  };
  const picture = bytes.slice(0, 1000);
  const known = { hash: await hashOf(picture), size: picture.length };
  new Store().keep(known, picture);
  assert.equal(await written(), 1);
  for (const [age, all] of [[0, 1], [0, 1], [2, 2], [0, 2]]) {
    records.get(known.hash).usedAt -= age * 3_600_000;
    assert.deepEqual(await new Store().get(known), picture);
    assert.equal(await written(), all, `${age} hours later`);
  }

  // Safari ends what keeps it while a page is in the background.
  let disk = null;
  const open = () => {
    disk = {
      transaction() {
        assert.ok(this === disk, 'it is closed');
        return { objectStore: () => table };
      },
    };
    return asked(disk);
  };
  globalThis.indexedDB = { open };
  const store = new Store();
  assert.ok(await store.has(known));
  const { onclose } = disk;
  disk = null;
  onclose();
  assert.ok(await store.has(known));
  delete globalThis.indexedDB;
}

{ // Nobody takes part behind a hidden page, on a line that costs, or with the last of a battery.
  const document = Object.assign(new EventTarget(), { visibilityState: 'visible' });
  const battery = Object.assign(new EventTarget(), { charging: false, level: 0.9 });
  const connection = Object.assign(new EventTarget(), { saveData: false, type: 'wifi' });
  const navigator = { connection, getBattery: async () => battery };
  Object.defineProperties(globalThis, { document: { value: document }, navigator: { value: navigator, configurable: true } });
  let changes = 0;
  const conditions = new Conditions(() => { changes += 1; });
  await pause(1);
  const after = (of, event, change) => {
    const [before, was] = [changes, { ...of }];
    Object.assign(of, change);
    of.dispatchEvent(new Event(event));
    assert.equal(changes, before + 1, event);
    const areGood = conditions.areGood();
    Object.assign(of, was);
    return areGood;
  };
  assert.equal(after(document, 'visibilitychange', {}), true);
  assert.equal(after(document, 'visibilitychange', { visibilityState: 'hidden' }), false);
  assert.equal(after(connection, 'change', { type: 'cellular' }), false);
  assert.equal(after(connection, 'change', { saveData: true }), false);
  assert.equal(after(battery, 'levelchange', { level: 0.2 }), false);
  assert.equal(after(battery, 'chargingchange', { level: 0.2, charging: true }), true);
  conditions.close();
  const before = changes;
  document.dispatchEvent(new Event('visibilitychange'));
  [connection, battery].forEach((one) => ['change', 'levelchange', 'chargingchange'].forEach((event) => one.dispatchEvent(new Event(event))));
  assert.equal(changes, before, 'nobody listens any more');
}

{ // Addresses of the local network stay here where they are to.
  const sdp = [
    'v=0', 'a=candidate:1 1 udp 1 192.168.1.5 5000 typ host generation 0',
    'a=candidate:2 1 udp 1 198.51.100.7 5001 typ srflx raddr 192.168.1.5 rport 5000', '',
  ].join('\r\n');
  assert.equal(told(sdp, 'all'), sdp);
  const hidden = told(sdp, 'public');
  assert.ok(!hidden.includes('192.168') && hidden.includes('198.51.100.7 5001 typ srflx raddr 0.0.0.0 rport 0'), hidden);
}

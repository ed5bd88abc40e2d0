// Clients without a page, as in an app, with plugins: what these see and do, and how browsers find one another without the hub.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { adapter } from '../assist/axios.js';
import { Client } from '../assist/client.js';
import { Exchange } from '../assist/exchange.js';
import { hashOf } from '../assist/hash.js';
import { Writer } from '../assist/letters.js';
import { Plugins } from '../assist/plugins.js';
import { Connection, ends, slowTime } from './channel.mjs';

const versionIn = (path) => /^\W*version\W+(.+)"/m.exec(readFileSync(new URL(path, import.meta.url), 'utf8'))[1];
assert.equal(versionIn('../assist/package.json'), versionIn('../../../Cargo.toml'), "hub/web/assist/package.json must have the product's version");

slowTime();

/** The hub greets everybody and introduces nobody. */
globalThis.WebSocket = class WebSocket {
  static OPEN = 1;
  static count = 0; // of those that are open
  static last = null;
  readyState = WebSocket.OPEN;

  constructor() {
    WebSocket.count += 1;
    WebSocket.last = this;
    setImmediate(() => this.onmessage({ data: JSON.stringify({ action: 'welcome', ice_servers: [], addresses: 'all' }) }));
  }

  send() {}

  close() {
    WebSocket.count -= 1;
  }
};

globalThis.RTCPeerConnection = Connection;

const bytes = new TextEncoder().encode('a picture');
const picture = { hash: await hashOf(bytes), size: bytes.length, url: 'http://hub/a.jpg' };
let asked = 0;
globalThis.fetch = async () => {
  asked += 1;
  return { arrayBuffer: async () => bytes.slice().buffer };
};

/** Notes what it sees. */
class Witness {
  name = 'witness';
  got = [];
  words = [];

  begin(crowd, tell) {
    Object.assign(this, { crowd, tell });
  }

  async get(resource, next) {
    this.got.push(resource.url);
    return next();
  }

  async heard(value, peer) {
    assert.ok(value, 'nothing was said');
    this.words.push([peer.device, value]);
  }
}

function person(device) {
  const witness = new Witness();
  const client = new Client(() => 'ws://hub/assist', device, { plugins: new Plugins(witness, new Exchange()) });
  return { device, client, witness, crowd: witness.crowd };
}

const connect = (one, other) => {
  const [here, there] = ends();
  return one.crowd.join(here, other.device) && other.crowd.join(there, one.device);
};

const until = async (isSo, what) => {
  for (let tries = 0; !isSo(); tries += 1) {
    assert.ok(tries < 4000, what);
    await new Promise((resolve) => { setTimeout(resolve, 5); });
  }
};

{ // An app gets the client by the package's name alone.
  const folder = new URL('../assist/', import.meta.url);
  const { exports } = JSON.parse(readFileSync(new URL('package.json', folder), 'utf8'));
  assert.equal((await import(new URL(exports['.'], folder))).Client, Client);
}

const [ann, ben, cas] = ['ann', 'ben', 'cas'].map(person);
const knows = (one, other) => one.crowd.peers().some(({ device }) => device === other.device);

// A plugin may bring a way of its own to somebody else, once for each.
await new Promise(setImmediate);
assert.ok(connect(ann, ben) && connect(ben, cas));
assert.ok(!ann.crowd.join(ends()[0], 'ben'), 'he is there already');

await until(() => knows(ann, cas) && knows(cas, ann), 'Ben introduces the other two');

// They say objects to one another, which reach the plugins of the same name.
const value = { text: 'tea?', at: [1, 2.5] };
await ann.witness.tell(ann.crowd.peers()[0], value);
await until(() => ben.witness.words.length, 'Ben hears it');
assert.deepEqual(ben.witness.words, [['ann', value]]);

// A plugin stands around what is got, wherever that comes from.
assert.deepEqual(await cas.client.get(picture), bytes);
assert.deepEqual(await ann.client.get(picture), bytes);
assert.equal(asked, 1, 'Ann has it from somebody else');
assert.deepEqual([cas, ann, ben].map(({ witness }) => witness.got), [[picture.url], [picture.url], []]);

// axios gets it in the same way, can break it off, and asks elsewhere for what is not named.
const get = adapter(ann.client, ({ url }) => (url === picture.url ? picture : null), async () => 'from elsewhere');
const answer = await get({ url: picture.url });
assert.deepEqual([answer.status, answer.data], [200, 'a picture']);
assert.deepEqual(new Uint8Array(await (await get({ url: picture.url, responseType: 'blob' })).data.arrayBuffer()), bytes);
assert.equal(await get({ url: 'http://hub/other' }), 'from elsewhere');
const over = new AbortController();
await get({ url: picture.url, signal: over.signal });
assert.deepEqual(getEventListeners(over.signal, 'abort'), [], 'one signal may be for all requests of a page');
const broken = adapter({ get: () => new Promise(() => {}) }, () => picture)({ signal: over.signal });
setImmediate(() => over.abort());
await assert.rejects(broken, { name: 'AbortError' });

{ // A letter is read by whom it is for, and by nobody who passes it on. It shows who has written it.
  const [fromAnn, fromBen, fromCas] = await Promise.all([1, 2, 3].map(() => Writer.begin()));
  const letter = await fromAnn.seal(bytes, fromCas.card);
  assert.deepEqual(await fromCas.open(letter, fromAnn.card), bytes);
  const later = await Writer.begin(structuredClone(fromCas.keys));
  assert.deepEqual(await later.open(letter, fromAnn.card), bytes, 'with keys that were kept');
  assert.equal(later.device, await hashOf(fromCas.card));
  await assert.rejects(fromBen.open(letter, fromAnn.card), 'it is not for Ben');
  await assert.rejects(fromCas.open(letter, fromBen.card), /somebody else/);
  await assert.rejects(fromCas.open(letter.with(-1, letter.at(-1) ^ 1), fromAnn.card), 'it was changed');
  await assert.rejects(fromCas.open(letter.subarray(0, 70), fromAnn.card), 'it was cut off');
  assert.ok(letter.length < bytes.length + 200, 'it is hardly longer');
}

// Whoever says what nobody can read, or what a plugin cannot use, is dropped.
const benAs = ({ crowd }) => crowd.peers().find(({ device }) => device === 'ben');
benAs(ann).tell(new Uint8Array(3));
await cas.witness.tell(benAs(cas), null);
await until(() => !knows(ben, ann) && !knows(ben, cas), 'Ben parts with both');
assert.ok(!ben.crowd.join(ends()[0], 'ann') && !ben.crowd.join(ends()[0], 'cas'), 'and for good');

[ann, ben, cas].forEach(({ client }) => client.close());
assert.deepEqual(cas.crowd.peers(), []);

{ // Whoever wishes that leaves the hub while they know as many others as they may, and comes back when one of these is gone.
  let crowd = null;
  const plugins = new Plugins({ name: 'test', begin: (all) => { crowd = all; } });
  const client = new Client(() => 'ws://hub/assist', 'dora', { plugins, limits: { most: 2, leavesHub: true } });
  const joins = (device) => {
    const [here, there] = ends();
    return crowd.join(here, device) ? there : null;
  };
  const eve = joins('eve');
  assert.equal(WebSocket.count, 1);
  assert.ok(joins('fay'));
  assert.equal(WebSocket.count, 0);
  assert.equal(joins('gil'), null, 'there is no room');
  eve.close();
  await until(() => WebSocket.count === 1, 'she comes back');

  const { last } = WebSocket;
  last.onclose();
  await until(() => WebSocket.last !== last, 'she comes back to a hub that was lost, too');
  client.close();
}
process.exit(); // timers of those who were met have nothing to do any more

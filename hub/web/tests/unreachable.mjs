// When a page asks the hub for a picture while the other reader cannot be reached. The clock, the browser and the hub are made up.
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Crowd } from '../assist/crowd.js';
import { eraseDisk } from '../assist/disk.js';
import { Link } from '../assist/link.js';
import { Sources } from '../assist/sources.js';
import { Connection, ends, settled } from './channel.mjs';

const STEP_MS = 50;
const never = () => new Promise(() => {});

let now = 0;
mock.timers.enable({ apis: ['setTimeout'] });
performance.now = () => now;
globalThis.RTCPeerConnection = Connection;
Date.now = () => 1e12 + now;
const stored = new Map();
globalThis.localStorage = { getItem: (key) => stored.get(key) ?? null, setItem: (key, value) => stored.set(key, value), removeItem: (key) => stored.delete(key) };

/** This hub introduces a reader with whom no channel ever opens. */
class Introducing {
  static OPEN = 1;
  readyState = 1;

  constructor() {
    this.tell({ action: 'welcome', ice_servers: [], addresses: 'all' });
  }

  tell(message) {
    setImmediate(() => this.onmessage({ data: JSON.stringify(message) }));
  }

  send(text) {
    this.tell({ action: 'wait_for_offer', context_id: JSON.parse(text).context_id, peer_id: 'other' });
  }
}

/** This hub answers the first search with these actions. */
const hubThatSays = (...actions) => class extends Introducing {
  send(text) {
    const { context_id: context } = JSON.parse(text);
    if (context) {
      actions.splice(0).forEach((action) => this.tell({ action, context_id: context, peer_id: 'other' }));
    }
  }
};

function crowdAt(Socket, limits, usesDisk = true) {
  globalThis.WebSocket = Socket;
  const crowd = new Crowd(() => 'ws://hub/assist', 'reader', { usesDisk: () => usesDisk }, limits);
  crowd.start();
  return crowd;
}

/** Returns the milliseconds until the hub is asked. */
async function delayIn(crowd) {
  const began = now;
  globalThis.fetch = mock.fn(never);
  new Sources(crowd).soonest({ hash: 'a', url: 'http://hub/a.jpg' });
  await settled();
  while (!fetch.mock.callCount() && now - began < 5000) {
    now += STEP_MS;
    mock.timers.tick(STEP_MS);
    await settled();
  }
  return now - began;
}

assert.equal(await delayIn(crowdAt(Introducing)), 200, 'the other reader cannot be reached');
assert.equal(await delayIn(crowdAt(class {})), 200, 'a proxy swallows the WebSocket');
assert.equal(await delayIn({ settled() {}, peers: () => [{ has: never }] }), 200, 'a connected reader has vanished');
assert.equal(await delayIn(crowdAt(Introducing, { meeting: 2000 })), 2000, 'the site has chosen to wait');

/** An earlier page of this browser is introduced to a reader. */
async function meet({ opens = true, takesMs = 0, usesDisk = true } = {}) {
  Link.prototype.answered = async () => { now += takesMs; };
  Link.prototype.opened = async () => (opens ? ends()[0] : null);
  crowdAt(hubThatSays('wait_for_offer', 'forwarding_answer'), {}, usesDisk);
  await settled();
}

await meet();
assert.equal(await delayIn(crowdAt(hubThatSays('waiting'))), 0, 'nobody else is there');
assert.equal(await delayIn(crowdAt(Introducing)), 2500, 'an earlier page has reached a reader');
assert.equal(await delayIn(crowdAt(Introducing)), 200, 'the last wait was in vain');
for (const [why, happen] of Object.entries({
  'a later meeting has failed': () => meet({ opens: false }),
  'a later meeting was slow': () => meet({ takesMs: 3000 }),
  'the reader has not agreed to storage': () => meet({ usesDisk: false }),
  'the reader has refused': eraseDisk,
  'an hour has passed': () => { now += 3_600_000; },
})) {
  await meet();
  await happen();
  assert.equal(await delayIn(crowdAt(Introducing)), 200, why);
}

Connection.prototype.iceConnectionState = 'connected';
assert.equal(await delayIn(crowdAt(Introducing)), 1200, 'a reader who has answered gets time to open the channel');

// When a page asks the hub for a picture while the other reader cannot be reached. The clock, the browser and the hub are made up.
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Crowd } from '../assist/crowd.js';
import { Sources } from '../assist/sources.js';
import { Connection, settled } from './channel.mjs';

const STEP_MS = 50;
const never = () => new Promise(() => {});

let now = 0;
mock.timers.enable({ apis: ['setTimeout'] });
performance.now = () => now;
globalThis.RTCPeerConnection = Connection;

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

function crowdAt(Socket, limits) {
  globalThis.WebSocket = Socket;
  const crowd = new Crowd(() => 'ws://hub/assist', 'reader', {}, limits);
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
Connection.prototype.iceConnectionState = 'connected';
assert.equal(await delayIn(crowdAt(Introducing)), 1200, 'a reader who has answered gets time to open the channel');

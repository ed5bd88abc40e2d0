import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub } from './browser.mjs';

const { connection } = await import('../../chat/state/connection.js');
const { failover } = await import('../../chat/state/failover.js');
const { feed } = await import('../../chat/state/feed.js');

const HUBS = ['http://hub', 'http://gone', 'http://other'];
const serve = ({ path }) => ({ value: path === 'hubs.json' ? HUBS : { cursor: '1' } });
const pack = async () => ({ draft: { text: 'typed' }, waiting: [] });

async function loseHub() {
  hub.answer = () => undefined;
  await advance(10_000);
  assert.equal(connection.state, 'offline');
}

test('a page stays with its hub if only the line was gone', async () => {
  Object.assign(hub, { answer: serve, reachable: [HUBS[2]] });
  await failover.arrive();
  feed.start(null);
  await advance(0);
  await loseHub();
  hub.answer = serve;
  await failover.consider(pack);
  assert.equal(window.location.replaced, undefined);
});

test('a hub that stands still is noticed before its requests time out', async () => {
  let [failures, resume] = [0, null];
  connection.failed.on(() => { failures += 1; });
  const resumed = new Promise((resolve) => { resume = resolve; });
  hub.answer = (request) => resumed.then(() => serve(request));
  feed.read();
  await advance(12_000);
  assert.ok(failures > 0 && connection.troubleMs() >= 8000 && connection.state === 'slow');
  resume();
  await advance(0);
});

test('a page goes on through a hub that answers, with what was not sent', async () => {
  await loseHub();
  await failover.consider(pack);
  const { origin, hash } = new URL(window.location.replaced);
  window.location.hash = hash;
  document.referrer = 'http://hub/';
  // The new page does not know the hubs, and its first request for them fails.
  failover.hubs = [];
  const arrived = failover.arrive();
  await advance(0);
  hub.answer = serve;
  await advance(1000);
  assert.deepEqual([origin, (await arrived).draft], [HUBS[2], { text: 'typed' }]);
  document.referrer = 'http://mail.example/';
  assert.equal(await failover.arrive(), null, 'only a hub is believed');
});

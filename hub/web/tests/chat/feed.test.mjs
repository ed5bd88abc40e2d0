import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, listOf, sent, storage } from './browser.mjs';

// As the page of release 6f0cca18 has stored it.
storage['loop-chat/f/read'] = '"560"';
const { feed, timeline } = await import('../../chat/state/feed.js');
const { unread } = await import('../../chat/state/unread.js');
const { account } = await import('../../chat/state/account.js');

const messages = [];
const write = (count, more) => Array.from({ length: count }, () => messages.push(sent(messages.length + 1, undefined, more)));
const ids = () => timeline.messages.map(({ id }) => id);
const range = (first, last) => Array.from({ length: last - first + 1 }, (_, at) => first + at);
hub.answer = (request) => (request.path === 'unread' ? { value: { count: messages.length - request.after } } : listOf(messages, request));

test('the read marker of an earlier page is taken over', async () => {
  write(600);
  await unread.start();
  await advance(0);
  assert.deepEqual([ids(), feed.hasOlder, unread.count()], [range(75, 600), true, 40]);
});

test('older messages come in pages, until there are none', async () => {
  await feed.readOlder();
  assert.deepEqual([ids(), feed.hasOlder], [range(1, 600), false]);
});

test('older messages in view are read again, also beside the newest', async () => {
  messages[569] = sent(570, 'corrected', { edited: true });
  await feed.refresh(timeline.byId.get(565), timeline.byId.get(600));
  assert.deepEqual([timeline.byId.get(570).source, ids()], ['corrected', range(1, 600)]);
});

test('all that was written meanwhile is loaded and counted', async () => {
  unread.markThrough(timeline.messages.at(-1));
  write(1, { whisper: true });
  write(1200);
  await advance(1000);
  assert.deepEqual([ids(), unread.count()], [range(1, 1801), 1201]);
  assert.deepEqual(unread.messages.filter(account.isAddressed).map(({ id }) => id), [601]);
});

test('beyond the room of the page, the hub counts', async () => {
  write(9000);
  await advance(1000);
  assert.ok(ids().length < 6000 && feed.hasOlder && !feed.hasRoom());
  assert.deepEqual([ids(), unread.count()], [range(ids()[0], 10_801), 10_201]);
});

test('an overtaken answer removes nothing', () => {
  const [earlier, later] = [feed.nextRequest(), feed.nextRequest()];
  const before = listOf(messages, { records: 25 }).value;
  write(1);
  feed.take(later, listOf(messages, { records: 25 }).value);
  feed.take(earlier, before);
  assert.equal(ids().at(-1), messages.length);
});

test('a hub that has no streams is hardly asked for one', async () => {
  hub.streams.at(-1).refuse();
  const opened = hub.streams.length;
  await advance(25_000);
  assert.equal(hub.streams.length, opened);
  await advance(70_000);
  assert.equal(hub.streams.length, opened + 1);
});

test('a hub that was restarted is watched again within seconds', async () => {
  hub.streams.at(-1).onopen();
  hub.streams.at(-1).refuse();
  const opened = hub.streams.length;
  await advance(6000);
  assert.equal(hub.streams.length, opened + 1);
});

test('on another network the stream is opened anew', () => {
  const dead = hub.streams.at(-1);
  dead.onopen();
  window.dispatchEvent(new Event('online'));
  assert.deepEqual([dead.readyState, hub.streams.at(-1).readyState], [EventSource.CLOSED, 0]);
});

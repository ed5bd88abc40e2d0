import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, listOf, problem, sent, storage } from './browser.mjs';

// As the page of release 6f0cca18 has stored it.
storage['loop-chat/f/read'] = '"560"';
const { feed, timeline } = await import('../../chat/state/feed.js');
const { unread } = await import('../../chat/state/unread.js');
const { account } = await import('../../chat/state/account.js');
const { typing } = await import('../../chat/state/typing.js');
const { messageOf } = await import('../../chat/core/timeline.js');

/** A reader that is further behind gets a reset. */
const JOURNAL = 1000;
let messages = [];
let lastId = 0;
const log = [];
const record = (event) => log[log.push({ ...event, cursor: String(log.length + 1) }) - 1];
const write = (count, more) => Array.from({ length: count }, () => record({ type: 'added', message: messages[messages.push(sent(++lastId, undefined, more)) - 1] }));
const ids = () => timeline.messages.map(({ id }) => id);
const range = (first, last) => Array.from({ length: last - first + 1 }, (_, at) => first + at);

function edit(id, text) {
  messages = messages.map((one) => (one.id === id ? sent(id, text) : one));
  return record({ type: 'changed', message: sent(id, text) });
}

function remove(...removed) {
  messages = messages.filter(({ id }) => !removed.includes(id));
  return record({ type: 'removed', ids: removed });
}

function serve(request) {
  const cursor = String(log.length);
  const events = log.length - request.cursor > JOURNAL ? [{ type: 'reset', cursor }] : log.slice(request.cursor);
  return {
    'unread': { value: { count: messages.filter(({ id }) => id > request.after).length } },
    'events/poll': { value: { events, cursor } },
    'messages': listOf(messages, request, cursor),
  }[request.path] ?? { value: messages.find(({ id }) => request.path === `messages/${id}`) };
}
hub.answer = serve;

/** The next answer is made at once, and arrives when the returned function is called. */
function delayNext() {
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  hub.answer = (request) => {
    const answer = serve(request);
    hub.answer = serve;
    return released.then(() => answer);
  };
  return release;
}

/** Waits for the page's next stream, which then has all events so far. */
async function goLive() {
  for (let left = 200; hub.streams.at(-1).signal.aborted; left -= 1) {
    assert.ok(left, 'the page opens a stream');
    await advance(1000);
  }
  const stream = hub.streams.at(-1);
  await stream.push(...log.slice(stream.cursor), { type: 'heartbeat', cursor: String(log.length) });
  await advance(200);
  return stream;
}

test('the read marker of an earlier page is taken over', async () => {
  write(600);
  await unread.start();
  await advance(0);
  assert.deepEqual([ids(), feed.hasOlder, unread.count()], [range(75, 600), true, 40]);
});

test('a page of older messages undoes no event that has overtaken it', async () => {
  const stream = await goLive();
  const release = delayNext();
  const loaded = feed.readOlder();
  await stream.push(remove(10), edit(11, 'corrected'));
  assert.deepEqual(ids(), range(75, 600), 'a change of a message that is not loaded leaves no hole');
  release();
  await loaded;
  assert.deepEqual([ids(), timeline.byId.get(11).text, feed.hasOlder], [range(1, 600).filter((id) => id !== 10), 'corrected', false]);
});

test('with a stream the page asks for nothing, and a message changes at once however old it is', async () => {
  const stream = await goLive();
  hub.requests.length = 0;
  for (let beats = 0; beats < 12; beats += 1) {
    await advance(10_000);
    await stream.push({ type: 'heartbeat', cursor: String(log.length) }, { type: 'of a later version' });
  }
  const text = `data: ${JSON.stringify(edit(570, 'über'))}\n\n`;
  await stream.write(text.slice(0, 30));
  await stream.write(text.slice(30));
  await stream.push(remove(...range(1, 11)));
  await advance(200);
  assert.deepEqual([timeline.byId.get(570).text, ids(), hub.requests, stream.signal.aborted], ['über', range(12, 600), [], false]);
});

test('an overtaken poll brings nothing back', async () => {
  const stream = await goLive();
  const added = write(1);
  const release = delayNext();
  const polled = feed.read();
  await stream.push(...added, remove(601));
  release();
  await polled;
  assert.equal(ids().at(-1), 600);
});

test('a stream that falls silent gives way to polls', async () => {
  const stream = await goLive();
  write(1);
  await advance(17_000);
  assert.deepEqual([stream.signal.aborted, ids().at(-1)], [true, 602]);
});

test('after a reset, all that was written, edited and deleted meanwhile is as in a fresh read', async () => {
  unread.markThrough(timeline.messages.at(-1));
  write(1, { private: true });
  write(1200);
  remove(20, 602);
  edit(21, 'corrected');
  await advance(2000);
  assert.deepEqual(timeline.messages, messages.map(messageOf));
  assert.equal(unread.count(), 1201);
  assert.deepEqual(unread.messages.filter(account.isAddressed).map(({ id }) => id), [603]);
});

test('beyond the room of the page, the hub counts', async () => {
  write(9000);
  await advance(2000);
  assert.ok(ids().length < 6000 && feed.hasOlder && !feed.hasRoom());
  assert.deepEqual([ids(), unread.count()], [range(ids()[0], lastId), 10_201]);
});

test('when all that is loaded is deleted, older messages take its place', async () => {
  const [first] = ids();
  remove(...ids());
  await advance(2000);
  assert.deepEqual(ids(), range(first - 26, first - 1));
});

test('a hub that was restarted is followed again within seconds, and one without streams is hardly asked for one', async () => {
  await (await goLive()).end();
  const opened = hub.streams.length;
  await advance(6000);
  assert.deepEqual([hub.streams.length, hub.streams.at(-1).cursor], [opened + 1, String(log.length)]);
  for (let seconds = 0; seconds < 300; seconds += 1) {
    await hub.streams.at(-1).end();
    await advance(1000);
  }
  assert.ok(hub.streams.length - opened < 15, `${hub.streams.length - opened} streams in five minutes`);
});

test('on another network the stream is opened anew', async () => {
  const dead = await goLive();
  window.dispatchEvent(new Event('online'));
  await advance(0);
  assert.deepEqual([dead.signal.aborted, hub.streams.at(-1).signal.aborted], [true, false]);
});

test('no notice of typing is sent while many type', async () => {
  const stream = await goLive();
  for (const [count, notices] of [[9, 0], [1, 1]]) {
    await stream.push({ type: 'typing', typing: range(1, Math.min(count, 5)).map((id) => ({ id, name: `${id}` })), count });
    await advance(200);
    hub.requests.length = 0;
    assert.equal(typing.others().count, count);
    typing.continue();
    assert.equal(hub.requests.length, notices);
    typing.finish();
  }
});

test('a mention is for the person meant', () => {
  const [ann, annLee] = [{ id: 1, name: 'Ann' }, { id: 2, name: 'Ann Lee' }];
  Object.assign(account, { user: 1, name: 'Ann' });
  const cases = [['@Ann hi', [ann]], ['@Ann Lee', [annLee]], ['@Ann-Marie', []], ['`@Ann`', []], ['@Ann, who has not written', []], ['@Ann', [{ id: 3, name: 'Ann' }]]];
  assert.deepEqual(cases.map(([text, mentions]) => account.isAddressed(messageOf(sent(1, text, { mentions })))), [true, false, false, false, true, false]);
});

test('nothing stays when the forum gets a password', async () => {
  hub.answer = () => problem(403, 'FORUM_PASSWORD');
  await (await goLive()).end();
  await advance(2000);
  assert.deepEqual(ids(), []);
});

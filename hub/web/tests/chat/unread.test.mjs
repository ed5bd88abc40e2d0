import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, listOf, problem, sent, storage } from './browser.mjs';

const TOMORROW_S = Math.round(Date.now() / 1000) + 86_400;

// The reader last read while the hubs' clocks were ahead. The hubs have corrected the message's date since.
storage['loop-chat/f/read'] = '"10"';
storage['loop-chat/f/read-place'] = JSON.stringify({ at: TOMORROW_S, id: 10 });
const { timeline } = await import('../../chat/state/feed.js');
const { unread } = await import('../../chat/state/unread.js');

const GONE = 95;
const messages = Array.from({ length: 101 }, (_, at) => sent(at + 1)).filter(({ id }) => id !== GONE);
hub.answer = (request) => {
  if (request.path === 'messages') {
    return listOf(messages, request, '1');
  }
  if (request.path === 'unread') {
    return { value: { count: messages.filter(({ at }) => at > Number(request.at)).length, reader: '' } };
  }
  const value = messages.find(({ id }) => request.path === `messages/${id}`);
  return value ? { value } : problem(404, 'NOT_FOUND');
};

test('a marker from the future gets the true date of its message, however old that is', async () => {
  await unread.start();
  await advance(0);
  assert.equal(unread.count(), 90);
});

test('a marker gets the true date of its message also after its false date has passed', async () => {
  unread.marker = { at: timeline.messages.at(-1).at + 1, id: 20 };
  assert.ok(unread.marker.at < Date.now() / 1000);
  unread.update();
  await advance(0);
  assert.equal(unread.count(), 80);
});

test('a marker gets its true date later if the hub does not answer at first', async () => {
  const { answer } = hub;
  hub.answer = (request) => (request.path === 'messages/30' ? problem(503, 'UNAVAILABLE') : answer(request));
  unread.marker = { at: TOMORROW_S, id: 30 };
  unread.update();
  await advance(0);
  assert.equal(unread.count(), 0);

  hub.answer = answer;
  unread.update();
  await advance(0);
  assert.equal(unread.count(), 70);
});

test('a misdated marker whose message is gone goes by its id', async () => {
  unread.marker = { at: TOMORROW_S, id: GONE };
  unread.update();
  await advance(0);
  assert.equal(unread.count(), 6);
});

test('a marker follows its message to an earlier date while the page is open', () => {
  unread.marker = { at: TOMORROW_S, id: 97 };
  unread.update();
  assert.equal(unread.count(), 4);
  unread.markThrough(timeline.messages.at(-1));
  assert.equal(unread.count(), 0);
});

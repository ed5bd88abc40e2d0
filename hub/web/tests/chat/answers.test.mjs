// The inbox sends the waiting answers of conversations that are not open.
import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, problem, storage } from './browser.mjs';

const { outbox } = await import('../../sites/outbox.js');

function write(number, conversation, { ses = 'first', author = 5, ...more } = {}) {
  const answer = { number, fields: [['ses', ses]], writtenAt: number, triedAt: 0, envelope: { conversation, forum: conversation, author }, ...more };
  storage[`loop-chat/${conversation}/waiting/${number}`] = JSON.stringify(answer);
}

async function sentWithin(ms) {
  await advance(ms);
  return hub.requests.splice(0).filter(({ path }) => path === 'messages').map(({ idempotency_key: number }) => number);
}

test('answers keep their order, and none is sent twice or in the name of somebody else', async () => {
  write(2, 'away');
  write(1, 'away');
  write(3, 'refusing');
  write(4, 'fine');
  write(5, 'fine', { author: 6 });
  write(6, 'fine', { triedAt: Date.now() - 3_600_000 });
  write(7, 'fine', { triedAt: Date.now(), ses: 'ended' });
  const answers = { away: { status: 503, headers: { 'retry-after': '5' } }, refusing: problem(403, 'CLOSED', 'closed'), fine: {} };
  let user = 5;
  hub.answer = ({ forum }) => answers[forum] ?? { value: { user } };
  outbox.author = 5;
  outbox.wake();
  assert.deepEqual(await sentWithin(5000), [1, 3, 4]);

  assert.deepEqual(new Set(await sentWithin(700_000)), new Set([1]), 'a long outage gives nothing up');

  answers.away = {};
  user = null;
  assert.deepEqual(await sentWithin(60_000), [], 'the session has ended');
  user = 5;
  assert.deepEqual(await sentWithin(60_000), [1, 2]);
  const doubt = 'This was on its way for long, and may have arrived.';
  assert.deepEqual(outbox.overdue().map(({ refusal }) => refusal), ['Closed', doubt, doubt]);
  outbox.discardRefused();
  assert.ok(outbox.isEmpty());
});

test('an answer that nobody would read stays in view, and is not sent again', async () => {
  write(8, 'NO_VISITOR');
  write(9, 'SESSION_ENDED');
  hub.answer = ({ forum }) => (forum ? problem(forum === 'NO_VISITOR' ? 409 : 401, forum) : { value: { user: 5 } });
  outbox.wake();
  assert.deepEqual(await sentWithin(60_000), [8, 9]);
  assert.deepEqual(outbox.overdue().map(({ refusal }) => refusal), ['This person cannot be written to privately.', 'You are logged out.']);
});

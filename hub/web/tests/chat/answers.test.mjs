// The inbox sends the waiting actions of conversations that are not open.
import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, problem, storage } from './browser.mjs';

const { describe, outbox } = await import('../../sites/outbox.js');
const { audienceOf } = await import('../../sites/messages.js');
const { person } = await import('../../sites/person.js');

const HOUR_MS = 3_600_000;
const SESSION = { value: { user: 5, email: 'olga@tea.example', name: 'Olga' } };

/** Stores an action. Without `more`, it has the fields that release 1.0.0 stored. */
function write(number, conversation, { ses = 'first', author = 5, words = `answer ${number}`, ...more } = {}) {
  const envelope = { site: 'tea', conversation, forum: conversation, author };
  const action = { number, sid: '', words, fields: [['ses', ses], ['message', words]], writtenAt: number, triedAt: 0, envelope, ...more };
  storage[`loop-chat/${conversation}/waiting/${number}`] = JSON.stringify(action);
}

/** Plays a hub that knows the session, and answers other requests as it is told. */
function serve(answer) {
  hub.answer = (request) => (request.path === 'session' ? SESSION : answer(request));
  outbox.wake();
}

async function requestsWithin(ms) {
  await advance(ms);
  return hub.requests.splice(0).filter(({ path }) => path.startsWith('messages'));
}

const sentWithin = async (ms) => (await requestsWithin(ms)).map(({ idempotency_key: number, method, path }) => number ?? `${method} ${decodeURI(path)}`);
const refusals = () => outbox.overdue().map(({ refusal }) => refusal);
const own = (id, text, agoMs) => ({ id, text, user_id: 5, name: 'Olga', at_s: (Date.now() - agoMs) / 1000 });

serve(() => undefined);
await person.check();

test('answers keep their order, and none is sent in the name of somebody else', async () => {
  write(2, 'away');
  write(1, 'away');
  write(3, 'refusing');
  write(4, 'fine');
  write(5, 'fine', { author: 6 });
  const answers = { away: { status: 503, headers: { 'retry-after': '5' } }, refusing: problem(403, 'CLOSED', 'closed'), fine: {} };
  serve(({ forum }) => answers[forum]);
  const first = await requestsWithin(5000);
  assert.deepEqual(first.map((request) => [request.idempotency_key, request['loop-user']]), [[1, '5'], [3, '5'], [4, '5']]);
  assert.deepEqual(new Set(await sentWithin(700_000)), new Set([1]), 'a long outage gives nothing up');

  answers.away = {};
  assert.deepEqual(await sentWithin(60_000), [1, 2]);
  assert.deepEqual(refusals(), ['Closed']);
  outbox.discardRefused();
  assert.deepEqual(refusals(), []);
});

test('edits, deletions and reactions wait in line with answers, however long', async () => {
  write(10, 'tea', { change: { id: 7, text: 'Two kinds' }, words: 'Two kinds' });
  write(11, 'tea', { change: { id: 6, emoji: '👍', isOn: true }, words: 'Oolong?' });
  write(12, 'tea');
  write(13, 'tea', { change: { id: 8 }, words: 'Wrong' });
  write(14, 'tea', { change: { id: 8, text: 'Too late' }, words: 'Too late' });
  serve(() => undefined);
  assert.deepEqual(new Set(await sentWithin(HOUR_MS)), new Set(['PATCH messages/7']));
  const described = outbox.overdue().map((action) => describe(action).replace(/\p{Bidi_Control}/gu, ''));
  assert.deepEqual(described.slice(0, 4), ['Change a message to “Two kinds”', 'React with 👍 “Oolong?”', '“answer 12”', 'Delete this message “Wrong”']);

  serve(({ path }) => (path === 'messages/8' ? problem(404, 'NOT_FOUND') : {}));
  assert.deepEqual(await sentWithin(60_000), ['PATCH messages/7', 'PUT messages/6/reactions/👍', 12, 'DELETE messages/8', 'PATCH messages/8']);
  assert.deepEqual(refusals(), ['The original message is not available.'], 'a deletion of what is gone is done, and an edit of it is not');
  outbox.discardRefused();
});

test('the inbox looks for an answer that hubs would no longer recognise', async () => {
  const longAgo = { triedAt: Date.now() - HOUR_MS, afterId: 40 };
  write(20, 'arrived', longAgo);
  write(21, 'arrived');
  write(22, 'lost', { ...longAgo, words: 'Yes' });
  write(23, 'lost');
  write(24, 'new-password', { triedAt: Date.now(), afterId: 0, ses: 'replaced' });
  write(25, 'altered', longAgo);
  write(26, 'older-release', { triedAt: longAgo.triedAt });
  const conversations = {
    'arrived': [own(41, 'answer 20', HOUR_MS)],
    'lost': [own(40, 'Yes', HOUR_MS + 1000)],
    'new-password': [own(42, 'answer 24', 0)],
    'altered': [{ ...own(43, 'edited on her phone', HOUR_MS), edited: true }],
    'older-release': [own(44, 'Hello', HOUR_MS + 10_000)],
  };
  serve(({ action }) => (action ? undefined : {}));
  assert.deepEqual(await sentWithin(60_000), [], 'nothing overtakes an answer that cannot be looked for');

  serve(({ action }) => (action ? { value: { messages: conversations[action.show_conversation.id] } } : {}));
  assert.deepEqual(await sentWithin(60_000), [21, 22, 23, 26]);
  assert.deepEqual(outbox.overdue().map(({ number, refusal }) => [number, refusal]), [[25, 'This was on its way for long, and may have arrived.']]);
  outbox.discardRefused();
});

test('an answer does not take an id that stands before the previous one', async () => {
  write(30, 'typed', { sid: '51' });
  write(31, 'typed', { sid: '52' });
  serve(() => ({ value: { id: 60 } }));
  assert.deepEqual((await requestsWithin(5000)).map(({ typing_id: id }) => id), [51, 0]);
});

test('an answer that nobody would read stays in view, and one that meets a changing session waits', async () => {
  write(40, 'NO_VISITOR');
  write(41, 'SESSION_ENDED');
  serve(({ forum }) => problem(forum === 'NO_VISITOR' ? 409 : 401, forum));
  assert.deepEqual(await sentWithin(1000), [40, 41]);
  serve(() => ({}));
  assert.deepEqual(await sentWithin(60_000), [41]);
  assert.deepEqual(refusals(), ['This person cannot be written to privately.']);
});

test('a private message that waits for a moderator names its recipient', () => {
  const items = [{ private: true, recipient: 'Ben' }, { private: true, recipient: '' }, { private: false, recipient: '' }];
  assert.deepEqual(items.map((item) => audienceOf(item).replace(/\p{Bidi_Control}/gu, '')), ['Private, only for Ben', 'Private, only for the team', '']);
});

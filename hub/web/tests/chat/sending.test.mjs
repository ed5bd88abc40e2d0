import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, problem, sent, storage } from './browser.mjs';

const message = (number, sid = '', more = {}) => (
  { number, sid, words: 'hi', isPrivate: false, fields: Object.entries({ msg_id: number, ses: '', shout_id: '', message: 'hi', ...more }) }
);
// As the page of release 6f0cca18 has stored them.
const tried = message('11', '', { ses: 'first', message: 'a\r\nb', your_name: 'C%2B%2B fan', whisper_to: '1.2.3.4:56', whisper_site: 'site' });
storage['loop-chat/f/waiting/11'] = JSON.stringify({ ...tried, writtenAt: 1, triedAt: Date.now() - 1000, refusal: '' });
storage['loop-chat/f/draft'] = JSON.stringify({ text: 'kept', whisperTo: null, pictures: [] });

const { get, session, uploadRefusalOf } = await import('../../chat/state/api.js');
const { account } = await import('../../chat/state/account.js');
const { outbox } = await import('../../chat/state/outbox.js');
const { onThisHub } = await import('../../chat/state/page.js');
const { stream } = await import('../../chat/state/stream.js');

let held = 0;

function answers(...all) {
  hub.requests.length = 0;
  const standing = { session: { value: { user: 7 } }, site: { value: { status: { held } } } };
  hub.answer = ({ path }) => standing[path] ?? all.shift();
}
const stored = () => Object.keys(storage).filter((key) => key.includes('/waiting/'));

test('a waiting message of an earlier page is sent with the session, number and text by which hubs recognise it', async () => {
  answers({ value: { id: 1 } });
  outbox.start([]);
  await advance(5000);
  const asked = hub.requests.map((one) => [one['loop-session'], one.idempotency_key, one.text, one.name, one.to]);
  assert.deepEqual([asked, stored(), outbox.unseen()], [[['first', '11', 'a\r\nb', 'C++ fan', 56]], [], []]);
});

test('a message beyond the rate limit says for how long it waits, and is sent then with the same number', async () => {
  answers({ status: 429, headers: { 'retry-after': '7' } }, { value: { id: 2 } });
  outbox.add(message('12'));
  await advance(6900);
  assert.deepEqual([outbox.unseen()[0].heldFor, hub.requests.length, stored().length], [7, 1, 1]);
  await advance(5000);
  assert.deepEqual([hub.requests[1], stored()], [hub.requests[0], []]);
});

test('a message that is pushed before it is confirmed is shown once', async () => {
  answers(undefined, { value: { id: 3 } });
  outbox.add(message('13', '3'));
  assert.equal(outbox.unseen().length, 1);
  stream.pushed.emit([{ type: 'added', message: sent(3) }]);
  assert.deepEqual(outbox.unseen(), []);
  await advance(5000);
});

test('so is one that had no typing notice', async () => {
  answers(new Promise((resolve) => { setTimeout(resolve, 1000, { value: { id: 4 } }); }));
  account.user = 7;
  outbox.add(message('131'));
  stream.pushed.emit([{ type: 'added', message: sent(40, 'another one') }]);
  assert.equal(outbox.unseen().length, 1);
  stream.pushed.emit([{ type: 'added', message: sent(4, 'hi') }]);
  assert.deepEqual(outbox.unseen(), []);
  await advance(5000);
});

test('so is the first message of a visitor, who has no user id yet', async () => {
  answers(new Promise((resolve) => { setTimeout(resolve, 1000, { value: { id: 44 } }); }));
  account.user = 0;
  outbox.add(message('134'));
  stream.pushed.emit([{ type: 'added', message: sent(44, 'hi') }]);
  assert.deepEqual(outbox.unseen(), []);
  account.user = 7;
  await advance(5000);
});

test('a reply whose original was deleted is sent as a message, and a hub without the API is asked again', async () => {
  answers({ status: 404, value: 'no such file' }, problem(404, 'NOT_FOUND'), { value: { id: 41 } });
  outbox.add(message('132', '', { reply_to: '9' }));
  await advance(9000);
  assert.deepEqual([hub.requests.map(({ reply_to: id }) => id), stored()], [[9, 9, 0], []]);
});

test('a message that nobody would read stays in view, with the reason', async () => {
  for (const answer of [problem(409, 'NO_VISITOR'), problem(404, 'NOT_FOUND')]) {
    answers(answer);
    outbox.add({ ...message('134'), isPrivate: true });
    await advance(9000);
    assert.deepEqual(outbox.unsent().map(({ refusal }) => refusal), ['This person cannot be written to privately.']);
    outbox.unsent().forEach(outbox.discard);
  }
});

test('after an hour, a message is looked for, and sent again only if it is surely missing', async () => {
  const now = () => Math.floor(Date.now() / 1000);
  const own = (id, text, ageS = 3500) => sent(id, text, { at: now() - ageS });
  const doubt = 'This was on its way for long, and may have arrived.';
  const cases = [
    ['it has arrived', () => [own(60, 'hi')], {}, 0, []],
    ['it has arrived with its typing notice\'s id, and another text', () => [own(61, 'HI')], { sid: '61' }, 0, []],
    ['it waits for a moderator', () => [], { held: 1, heldBefore: 0 }, 0, []],
    ['an earlier one waits for a moderator', () => [], { held: 1, heldBefore: 1 }, 1, []],
    ['one of the two waits for a moderator', () => [], { held: 1 }, 0, [doubt]],
    ['an earlier message has its text', () => [own(62, 'hi')], { afterId: 62 }, 1, []],
    ['one from before its first attempt has its text', () => [own(63, 'hi', 7200)], {}, 1, []],
    ['somebody else has written its text', () => [{ ...own(64, 'hi'), author: { id: 8 } }], {}, 1, []],
    ['one from just before its first attempt has its text', () => [own(63, 'hi', 3610)], {}, 1, []],
    ['its author has written on another device', () => [own(66, 'other')], {}, 1, []],
    ['its author may have edited it there', () => [{ ...own(67, 'other'), edited: true }], {}, 0, [doubt]],
  ];
  for (const [name, listed, facts, attempts, refusals] of cases) {
    held = facts.held ?? 0;
    answers({ value: { messages: listed() } }, { value: { id: 65 } });
    outbox.start([{ ...message('133', facts.sid), afterId: facts.afterId, heldBefore: facts.heldBefore, triedAt: Date.now() - 3_600_000, refusal: '' }]);
    await advance(9000);
    const posts = hub.requests.filter((one) => one.idempotency_key);
    assert.deepEqual([posts.length, outbox.unsent().map(({ refusal }) => refusal)], [attempts, refusals], name);
    outbox.unseen().forEach(outbox.discard);
  }
});

test('a message does not take the id of a typing notice that is older than the message before it', async () => {
  answers({ value: { id: 71 } }, {}, { value: { id: 72 } });
  [message('135'), message('136', '70')].forEach((one) => outbox.add(one));
  await advance(9000);
  assert.deepEqual(hub.requests.map((one) => [one.path, one.typing_id]), [['messages', 0], ['typing', 70], ['messages', 0]]);
});

test('a message that was written offline is sent unasked after a long time', async () => {
  window.navigator = { onLine: false };
  answers();
  outbox.add(message('134'));
  await advance(700_000);
  window.navigator.onLine = true;
  answers({ value: { id: 51 } });
  await advance(20_000);
  assert.deepEqual([hub.requests.length, stored()], [1, []]);
});

test('a refused message stays with the reason, and does not hold up the next', async () => {
  answers(problem(413, 'TOO_LONG', 'too long'), { value: { id: 5 } });
  ['14', '15'].forEach((number) => outbox.add(message(number)));
  await advance(5000);
  assert.deepEqual([outbox.unseen().map(({ refusal }) => refusal), stored()], [['too long'], ['loop-chat/f/waiting/14']]);
});

test('a reply that hubs take only after an upgrade does not hold up the next message', async () => {
  answers(problem(503, 'UPGRADING', 'this can be done once all hubs of this server have been upgraded'), { value: { id: 7 } });
  ['16', '17'].forEach((number) => outbox.add(message(number)));
  await advance(5000);
  assert.deepEqual(hub.requests.map(({ idempotency_key: number }) => number), ['16', '17']);
  assert.match(outbox.unseen().at(-1).refusal, /upgraded/);
});

test('a deletion is repeated while the hub is busy, and a refusal stays with its reason', async () => {
  for (const [last, refusals] of [[problem(403, 'NOT_AUTHOR', 'not yours'), ['not yours']], [{}, []], [problem(404, 'NOT_FOUND'), []]]) {
    outbox.unseen().forEach(outbox.discard);
    answers({ status: 429, headers: { 'retry-after': '2' } }, undefined, last);
    outbox.change({ id: 3 }, 'hi');
    await advance(10_000);
    assert.equal(hub.requests.filter(({ method }) => method === 'DELETE').length, 3);
    assert.deepEqual(outbox.unsent().map(({ refusal }) => refusal), refusals);
  }
});

test('no page overwrites or removes the draft of another', async () => {
  const [first, second, third] = await Promise.all([1, 2, 3].map((page) => import(`../../chat/state/drafts.js?page=${page}`)));
  assert.deepEqual([first, second].map((page) => page.loadDraft().text), ['kept', 'kept']);
  first.saveDraft({ text: 'newer' });
  second.saveDraft(null);
  assert.equal(third.loadDraft().text, 'newer');
});

test('all pages of a browser go on with the session that a login gives', async () => {
  answers({ headers: { 'loop-session': 'second' } }, {});
  await get('confirm.php', []);
  await get('session', []);
  assert.deepEqual([session(), storage['loop-chat/session']], ['second', '"second"']);
  storage['loop-chat/session'] = '"third"';
  window.dispatchEvent(new Event('storage'));
  assert.equal(session(), 'third');
});

test('an uploaded picture is loaded from the hub of the page, and from nowhere else', () => {
  for (const address of ['http://other/images/im/upl1.jpg', 'http://other//evil.example/images/im/upl1.jpg']) {
    assert.equal(onThisHub(address).host, 'hub');
  }
});

test('a picture that is given up is not said to wait', () => {
  const refusals = [{ status: 502, sentence: '' }, { status: 503, sentence: 'No peer.', reason: 'NO_PEER' }, { status: 413, sentence: 'Too large.' }];
  assert.deepEqual(refusals.map(uploadRefusalOf), ['A file was not sent. Add it again.', 'A file was not sent. Add it again.', 'Too large.']);
});

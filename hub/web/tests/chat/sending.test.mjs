import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, sent, storage } from './browser.mjs';

const message = (number, sid = '') => ({ number, sid, words: 'hi', isPrivate: false, fields: [['msg_id', number], ['ses', ''], ['shout_id', '']] });
// As the page of release 6f0cca18 has stored them.
storage['loop-chat/f/waiting/11'] = JSON.stringify({ ...message('11'), writtenAt: 1, triedAt: 0, refusal: '' });
storage['loop-chat/f/draft'] = JSON.stringify({ text: 'kept', whisperTo: null, pictures: [] });

const { get, session } = await import('../../chat/state/api.js');
const { remove } = await import('../../chat/state/changes.js');
const { feed } = await import('../../chat/state/feed.js');
const { outbox } = await import('../../chat/state/outbox.js');
const { onThisHub } = await import('../../chat/state/page.js');

function answers(...all) {
  hub.requests.length = 0;
  hub.answer = ({ path }) => (path === 'search-chat.php' ? { value: { res: [] } } : all.shift());
}
const stored = () => Object.keys(storage).filter((key) => key.includes('/waiting/'));

test('a waiting message of an earlier page is sent', async () => {
  answers({ value: { sid: '1' } });
  outbox.start([]);
  await advance(5000);
  assert.deepEqual([hub.requests.map(({ msg_id: number }) => number), stored(), outbox.unseen()], [['11'], [], []]);
});

test('a message beyond the rate limit says for how long it waits, and is sent then with the same number', async () => {
  answers({ status: 429, headers: { 'retry-after': '7' } }, { value: { sid: '2' } });
  outbox.add(message('12'));
  await advance(6900);
  assert.deepEqual([outbox.unseen()[0].heldFor, hub.requests.length, stored().length], [7, 1, 1]);
  await advance(5000);
  assert.deepEqual([hub.requests[1], stored()], [hub.requests[0], []]);
});

test('a message that is pushed before it is confirmed is shown once', async () => {
  answers(undefined, { value: { sid: '3' } });
  outbox.add(message('13', '3'));
  assert.equal(outbox.unseen().length, 1);
  feed.take(feed.nextRequest(), { res: [sent(3)] });
  assert.deepEqual(outbox.unseen(), []);
  await advance(5000);
});

test('a refused message stays with the reason, and does not hold up the next', async () => {
  answers({ status: 413, value: 'too long' }, { value: { sid: '5' } });
  ['14', '15'].forEach((number) => outbox.add(message(number)));
  await advance(5000);
  assert.deepEqual([outbox.unseen().map(({ refusal }) => refusal), stored()], [['too long'], ['loop-chat/f/waiting/14']]);
});

test('a reply that hubs take only after an upgrade does not hold up the next message', async () => {
  answers({ status: 503, value: 'this can be done once all hubs of this server have been upgraded' }, { value: { sid: '7' } });
  ['16', '17'].forEach((number) => outbox.add(message(number)));
  await advance(5000);
  assert.deepEqual(hub.requests.map(({ msg_id: number }) => number), ['16', '17']);
  assert.match(outbox.unseen().at(-1).refusal, /upgraded/);
});

test('a deletion is repeated while the hub is busy, and a refusal is told', async () => {
  for (const [last, error] of [[{ status: 403, value: 'not yours' }, 'not yours'], [{}, '']]) {
    answers({ status: 429, headers: { 'retry-after': '2' } }, undefined, last);
    const removed = remove({ id: 3, at: 1003 });
    await advance(10_000);
    assert.equal(await removed, error);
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

import assert from 'node:assert/strict';
import test from 'node:test';
import { inspect, scaleOf } from '../../chat/core/image.js';
import { cleanName, completions, displayName, initialsOf, isAddress } from '../../chat/core/people.js';
import { repliesFor, withNames } from '../../chat/core/replies.js';
import { mayDouble, requestOf, restore } from '../../chat/core/retry.js';
import { compose, csvLine, decompose, isLong, lengthOf, readdress } from '../../chat/core/text.js';
import { continues, END, messageOf, START, Timeline } from '../../chat/core/timeline.js';
import { chooseRows } from '../../chat/core/windowing.js';
import { sent } from './browser.mjs';

test('two people with the same made-up name can be told apart', () => {
  assert.deepEqual([410, 510].map((user) => displayName({ shown: 'Anon 10', user }, 'Gast')), ['Gast 410', 'Gast 510']);
  assert.deepEqual(['ann van lee', '李雷', '😀 x', '…'].map((shown) => initialsOf({ shown, user: 1 })), ['AL', '李', '😀X', '?']);
});

test('a mention is completed from the beginning of any word of a name', () => {
  const people = [{ shown: 'Zoë Lee', user: 1 }, { shown: 'Leo', user: 2 }, { shown: 'Cleo', user: 3 }];
  assert.deepEqual(completions('hi @le', people), { start: 3, found: people.slice(0, 2) });
  assert.deepEqual(completions('@zoe', people).found, people.slice(0, 1));
  assert.deepEqual(completions('me@le', people).found, []);
});

test('indentation is kept, and characters are counted as hubs count them', () => {
  assert.equal(compose('\n \n  a\n\tb \n', ['http://p']), '  a\n\tb http://p');
  assert.equal(lengthOf('😀\n'), 2);
});

test('no cell of a CSV file is a formula, and nothing is put inside a text', () => {
  assert.equal(csvLine(' =1', ['@Ann', 'a;+"b"']), `"' =1","'@Ann","a;'+""b"""`);
  assert.equal(csvLine('4, -5; =T(1)\n- @Ben', ['Ann, -5']), '"4, -5; =T(1)\n- @Ben","Ann, -5"');
});

test('a long screenshot keeps its width, and animations and profiles are noticed', () => {
  assert.equal(scaleOf({ width: 1080, height: 9000 }, 2560), 1);
  assert.equal(scaleOf({ width: 5120, height: 2000 }, 2560), 0.5);
  const frame = '!\xF9\x04....\0,';
  assert.deepEqual([1, 2].map((frames) => inspect(`GIF89a${frame.repeat(frames)}`).isAnimated), [false, true]);
  assert.ok(inspect('\xFF\xD8\xFF\xE2..ICC_PROFILE').hasProfile);
});

test('a message that hubs may no longer recognise is not sent again by itself', () => {
  const hour = 3_600_000;
  assert.deepEqual([{ triedAt: 0 }, { triedAt: 1 }, { triedAt: hour - 1000 }].map((message) => mayDouble(message, hour)), [false, true, false]);
  const stored = [{ number: 'b', writtenAt: 2 }, { number: 'gone', writtenAt: 1, triedAt: 1, hasLeft: true }];
  assert.deepEqual(restore(stored, [{ number: 'a', writtenAt: 1 }, stored[0]], hour).map(({ number }) => number), ['a', 'b']);
});

test('a range replaces what was in it, and unchanged messages stay the same objects', () => {
  const timeline = new Timeline();
  timeline.merge([1, 2, 3, 4].map((id) => messageOf(sent(id))), START, END);
  const [first, second, , fourth] = timeline.messages;
  const arrived = timeline.merge([sent(5), sent(4, 'other', { edited: true }), sent(2)].map(messageOf), second, END);
  assert.deepEqual(timeline.messages.map(({ id }) => id), [1, 2, 4, 5]);
  assert.deepEqual(timeline.messages.map((one) => [first, second, fourth].includes(one)), [true, true, false, false]);
  assert.deepEqual(arrived.map(({ id }) => id), [5], 'an edit is no new message');
});

test('a message that was typed for long arrives at the end', () => {
  const timeline = new Timeline();
  timeline.merge([messageOf(sent(2))], START, END);
  const arrived = timeline.apply(new Map([[1, messageOf(sent(1, 'late', { at: 2000 }))]]), START);
  assert.deepEqual([timeline.messages, arrived].map((all) => all.map(({ id }) => id)), [[2, 1], [1]]);
  assert.equal(continues(timeline.messages[1], timeline.messages[0]), false, 'a long pause begins a new group');
});

test('only a text that would fill the chat is folded', () => {
  assert.deepEqual(['a\n'.repeat(13), 'a\n'.repeat(14), `a${'\n'.repeat(80)}b`, 'a '.repeat(400), 'a '.repeat(800)].map(isLong), [false, true, true, false, true]);
});

test('a message is edited without the addresses of its pictures', () => {
  const picture = 'http://hub/images/im/upl7-1.jpg';
  assert.deepEqual(decompose(`look ${picture} `), { text: 'look', pictures: [picture] });
  assert.deepEqual(decompose(`${picture} is old`), { text: `${picture} is old`, pictures: [] });
});

test('any name and text are sent as typed, and come back so in the edit box', () => {
  const pieces = ['Support', ': ', '"', "'", '< ', '&amp;', '+', '%2B', '%', '`', '```', '**', '_', ' ', '\\', '😀', 'я', '@Ann', 'https://a.example/', 'b.jpg', '➁'];
  let seed = 1;
  const below = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const draw = (from) => Array.from({ length: 1 + below(12) }, () => from[below(from.length)]).join('');
  for (let left = 5000; left > 0; left -= 1) {
    const [name, text] = [draw(pieces).trim(), compose(draw([...pieces, '\n', '\t', '<b>']), [])];
    const pictures = ['http://hub/images/im/upl1-2.jpg', 'http://hub/images/im/upl3-4.jpg'].slice(below(3));
    const fields = [['your_name', name.replaceAll('%', '%25').replaceAll('+', '%2B')], ['message', compose(text, pictures)]];
    const { body } = requestOf({ number: '1', sid: '', fields });
    const message = messageOf(sent(1, body.text, { author: { id: 7, name: body.name } }));
    assert.deepEqual([message.author.shown, decompose(message.text)], [name, { text, pictures }]);
  }
  assert.deepEqual(['<b>Ann\t', 'a < b', 'Your Name'].map(cleanName), ['＜b>Ann', 'a < b', '']);
});

test('a private message never becomes a public one', () => {
  const audienceOf = (to) => {
    const request = requestOf({ number: '1', sid: '', fields: [['whisper_to', to], ['whisper_site', '9.9.9.9:1']] });
    return request && (request.body.to_staff ? 'staff' : request.body.to);
  };
  assert.deepEqual(['', '1.2.3.4:56', ':56', '9.9.9.9:1', '1.2.3.4:', ':0'].map(audienceOf), [0, 56, 56, 'staff', null, null]);
});

test('rows are chosen around the reader in slices, beside both ends and those in use', () => {
  const messages = Array.from({ length: 1000 }, (_, at) => ({ id: at + 1 }));
  const range = (first, last) => Array.from({ length: last - first + 1 }, (_, at) => first + at);
  const choose = (rendered) => chooseRows(messages, { centre: 500, reach: 20, rendered: new Set(rendered.map((at) => at + 1)), kept: new Set([8]) });
  const first = choose([100]);
  assert.deepEqual(first, { indexes: [0, 7, ...range(497, 511), 999], isComplete: false });
  assert.deepEqual(choose(choose(first.indexes).indexes), { indexes: [0, 7, ...range(480, 520), 999], isComplete: true });
  for (const length of [0, 26]) {
    const short = chooseRows(messages.slice(0, length), { centre: 0, reach: 100, rendered: new Set(), kept: new Set() });
    assert.deepEqual(short, { indexes: range(0, length - 1), isComplete: true });
  }
});

test('words that were typed for one recipient reach no other, and come back with that one', () => {
  const aside = {};
  // Each step has the words in the field, the old and the new recipient, and the words afterwards.
  const steps = [
    ['hello', '', 'ben', 'hello'],
    ['hello', 'ben', '', 'hello'],
    ['hello', '', 'ben', 'hello'],
    ['hello, secret', 'ben', 'cleo', ''],
    ['for Cleo', 'cleo', '', 'hello'],
    ['', '', 'ben', 'hello, secret'],
    ['hello, secret', 'ben', '', ''],
    ['new', '', 'cleo', 'for Cleo\nnew'],
  ];
  assert.deepEqual(steps.map(([words, from, to]) => readdress(words, aside, from, to)), steps.map((step) => step[3]));
});

test('a refused login blames the address only if no account can have it', () => {
  assert.deepEqual(['ann@shop.example', " O'Neil+tea@localhost ", 'ann@bücher.example', 'ａｎｎ＠shop.example'].filter((one) => !isAddress(one)), []);
  assert.deepEqual(['ann', 'ann@', '@shop.example', 'ann@shop,example', 'ann@shop..example', 'a nn@shop.example', 'änn@shop.example', 'a@b@c'].filter(isAddress), []);
});

test('within a text, Enter inserts only a reply whose shortcut is clearly meant', () => {
  const replies = [
    { shortcut: 'hi', text: 'Hello! We sell by the kg.' },
    { shortcut: 'refund', text: 'It runs in the background. 返金します' },
  ];
  const cases = [
    // These are the letters, whether they stand alone, the replies that are offered, and whether Enter inserts the first.
    ['kg', false, 'hi', false], ['h', false, 'hi', false], ['', false, 'hi refund', false], ['background', false, 'refund', false], ['ground', false, '', false],
    ['hi', false, 'hi', true], ['ref', false, 'refund', true], ['r', true, 'refund', true], ['back', true, 'refund', true], ['します', true, 'refund', true],
  ];
  for (const [letters, isAlone, ...expected] of cases) {
    const { fitting, isMeant } = repliesFor(replies, letters, isAlone);
    assert.deepEqual([fitting.map(({ shortcut }) => shortcut).join(' '), isMeant], expected, letters);
  }
});

test('a saved reply reads well with a name and without one', () => {
  const cases = [
    ['Hello {customer}, this is {Me}.', 'Hello Ann, this is Olga.', 'Hello, this is Olga.'],
    ['Thanks, {customer}!', 'Thanks, Ann!', 'Thanks!'],
    ['Hello {customer|there}. {order}', 'Hello Ann. {order}', 'Hello there. {order}'],
    ['{customer}, I am sorry.', 'Ann, I am sorry.', 'I am sorry.'],
    ['Done. {customer}, I am off.', 'Done. Ann, I am off.', 'Done. I am off.'],
    ['Hi {customer} and all', 'Hi Ann and all', 'Hi and all'],
    ['{customer|お客}様、どうも', 'Ann様、どうも', 'お客様、どうも'],
  ];
  for (const [text, named, nameless] of cases) {
    assert.equal(withNames(text, { customer: 'Ann ➁', me: 'Olga' }), named);
    for (const customer of ['', 'Anon 418', 'Anon 18 ➁']) {
      assert.equal(withNames(text, { customer, me: 'Olga' }), nameless);
    }
  }
});

test('a name that ends with a full stop does not double it', () => {
  const names = { customer: 'Ann Jr.', me: 'Tea & Co.' };
  assert.equal(withNames('Hello {customer}. Thanks, {customer}! I am {me}.', names), 'Hello Ann Jr. Thanks, Ann Jr.! I am Tea & Co.');
});

test('a name brings no formatting, link or mention into an answer', () => {
  const names = [['**Ann** `x`', 'Hi Ann x!'], ['$& {me}', 'Hi $& {me}!'], ['https://evil.example/pay', 'Hi!'], ['see evil.com', 'Hi!'], ['@Max', 'Hi!']];
  for (const [customer, expected] of names) {
    assert.equal(withNames('Hi {customer}!', { customer, me: 'Olga' }), expected);
  }
});

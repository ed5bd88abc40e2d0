import assert from 'node:assert/strict';
import test from 'node:test';
import { inspect, scaleOf } from '../../chat/core/image.js';
import { completions, displayName, initialsOf, mentions } from '../../chat/core/people.js';
import { mayDouble, restore } from '../../chat/core/retry.js';
import { compose, csvLine, lengthOf } from '../../chat/core/text.js';
import { continues, END, START, Timeline } from '../../chat/core/timeline.js';
import { chooseRows } from '../../chat/core/windowing.js';
import { sent } from './browser.mjs';

test('two people with the same made-up name can be told apart', () => {
  assert.deepEqual([410, 510].map((user) => displayName({ shown: 'Anon 10', user }, 'Gast')), ['Gast 410', 'Gast 510']);
  assert.deepEqual(['ann van lee', '李雷', '😀 x', '…'].map((shown) => initialsOf({ shown, user: 1 })), ['AL', '李', '😀X', '?']);
});

test('a mention is a whole name behind an at sign', () => {
  assert.deepEqual(['hi @ann!', '@Anna', 'x@ann', '@Annさん', '@Ann ➁'].map((text) => mentions(text, 'Ann')), [true, false, false, true, false]);
  const people = [{ shown: 'Zoë Lee', user: 1 }, { shown: 'Leo', user: 2 }, { shown: 'Cleo', user: 3 }];
  assert.deepEqual(completions('hi @le', people), { start: 3, found: people.slice(0, 2) });
  assert.deepEqual(completions('@zoe', people).found, people.slice(0, 1));
  assert.deepEqual(completions('me@le', people).found, []);
});

test('indentation is kept, and characters are counted as hubs count them', () => {
  assert.equal(compose('\n \n  a\n\tb \n', ['http://p']), '  a\n\tb http://p');
  assert.equal(lengthOf('😀\n'), 3);
  assert.equal(csvLine(['=1', 'a;+"b"']), '"\'=1","a;\'+""b"""');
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
  assert.deepEqual([{ triedAt: 0 }, { triedAt: 1 }, { triedAt: 1, sid: '5' }].map((message) => mayDouble(message, hour)), [false, true, false]);
  const stored = [{ number: 'b', writtenAt: 2 }, { number: 'gone', writtenAt: 1, triedAt: 1, hasLeft: true }];
  assert.deepEqual(restore(stored, [{ number: 'a', writtenAt: 1 }, stored[0]], hour).map(({ number }) => number), ['a', 'b']);
});

test('a range replaces what was in it, and unchanged messages stay the same objects', () => {
  const timeline = new Timeline((text) => text);
  timeline.merge([1, 2, 3, 4].map((id) => sent(id)), START, END);
  const [first, second, , fourth] = timeline.messages;
  const arrived = timeline.merge([sent(5), sent(4, 'other', { edited: true }), sent(2)], second, END);
  assert.deepEqual(timeline.messages.map(({ id }) => id), [1, 2, 4, 5]);
  assert.deepEqual(timeline.messages.map((one) => [first, second, fourth].includes(one)), [true, true, false, false]);
  assert.deepEqual(arrived.map(({ id }) => id), [5], 'an edit is no new message');
});

test('a message that was typed for long arrives at the end', () => {
  const timeline = new Timeline((text) => text);
  assert.deepEqual(timeline.merge([sent(1, '<i>Typing...</i>'), sent(2)], START, END).map(({ id }) => id), [2]);
  const arrived = timeline.merge([sent(1, 'Typing...', { at: 2000 })], { at: 1500, id: 0 }, END);
  assert.deepEqual([timeline.messages, arrived].map((all) => all.map(({ id }) => id)), [[2, 1], [1]]);
  assert.equal(continues(timeline.messages[1], timeline.messages[0]), false, 'a long pause begins a new group');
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

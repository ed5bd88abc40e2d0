// A browser has a draft and a waiting message from the page of release 1.0.0. The draft is still there, and the message arrives once.
//
// The fixture is the local storage of a guest who has written to a real hub of that release, and then again after it was stopped.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';
import { hasSentAll, messagesFor } from './visitor.mjs';

const recorded = await readFile(new URL('../fixtures/browser-storage-1.0.0.json', import.meta.url), 'utf8');
const RECORDED_FORUM = 'teaguest';
const RECORDED_NUMBER = '3153613916784793';
const TEXTS = ['before the upgrade', 'during the upgrade'];

const CASES = [
  { minutesAgo: 1, hasArrived: false },
  { minutesAgo: 13, hasArrived: false },
  { minutesAgo: 13, hasArrived: true },
];

/** Returns the recorded storage for another forum. Its message has a new number, and was tried so many minutes ago. */
function storageFor(forum, minutesAgo) {
  const triedAt = Date.now() - minutesAgo * 60_000;
  const moved = recorded.replaceAll(RECORDED_FORUM, forum).replaceAll(RECORDED_NUMBER, triedAt);
  return JSON.parse(moved.replace(/(?<=triedAt\\":)\d+/, triedAt));
}

export default async (person, { forum }) => {
  const ann = await person('Ann');
  for (const [number, { minutesAgo, hasArrived }] of CASES.entries()) {
    ann.forum = `${forum}_${number}`;
    const storage = storageFor(ann.forum, minutesAgo);
    const earlier = new Program(hubs[0], ann.forum, { 'loop-session': JSON.parse(storage['loop-chat/session']) });
    for (const text of hasArrived ? TEXTS : TEXTS.slice(0, 1)) {
      await earlier.says(text);
    }
    await ann.page.goto(`${hubs[0]}/hubs.json`);
    await ann.page.evaluate((entries) => Object.assign(localStorage, entries), storage);

    await ann.open(1);
    await ann.sees(TEXTS[1]);
    await hasSentAll(ann);
    assert.equal(await ann.place.locator('#message').inputValue(), 'half a thought');
    const messages = await messagesFor(earlier);
    assert.deepEqual(messages.map(({ text }) => text), TEXTS);
    assert.equal(messages[1].author.id, messages[0].author.id);
  }
};

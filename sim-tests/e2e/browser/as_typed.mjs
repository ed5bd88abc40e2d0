// Names and texts come back as they were typed: in the list, in the edit box, and through the API. A mention reaches only the person meant.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';

const PIECES = ['Support', ': ', '"', "'", '< ', '&amp;', '+', '%2B', '`', '**', '_', ' ', '\\', '😀', 'я', 'example.com/a'];
const SEEDED = 6;

let seed = 57;
const below = (/** @type {number} */ limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
const draw = (/** @type {string[]} */ pieces) => `a${Array.from({ length: 6 }, () => pieces[below(pieces.length)]).join('')}z`;

/** @type {(person: (name: string) => Promise<any>, names: { forum: string }) => Promise<void>} */
export default async (person, { forum }) => {
  const [ann, other] = [await person('Ann'), await Program.arrive(hubs[1], forum)];
  await ann.open(1);
  const [last, field] = [ann.place.locator('#messages > li').last(), ann.place.locator('#message')];

  const seeded = Array.from({ length: SEEDED }, () => [draw(PIECES), draw([...PIECES, '\n', '\t', '<b>'])]);
  const cases = [['Support: Ann', 'hello'], [`Tom${'"'.repeat(49)}`, '  one\n\n\ttwo'], ['C++ fan', 'see example.org'], ...seeded];
  for (const [at, [name, text]] of cases.entries()) {
    await ann.isCalled(name);
    await ann.say(text);
    await ann.place.locator('#messages .message').nth(at).waitFor();
    assert.equal(await last.locator('.author').textContent(), name);
    await field.press('ArrowUp');
    assert.equal(await field.inputValue(), text);
    await field.press('Escape');
    const [stored] = (await other.calls('GET', 'messages')).messages;
    assert.deepEqual([stored.author.name, stored.text], [name, text]);
  }

  const command = `go get example.com/${'long/'.repeat(12)}path`;
  await other.says(`\`${command}\` https://пример.срб/путь.\n\`\`\`SELECT\n1\`\`\``, { name: 'Ann Lee' });
  await ann.sees('SELECT');
  const parts = await last.locator('.words > *').evaluateAll((/** @type {Element[]} */ all) => all.map((one) => [one.localName, one.textContent]));
  assert.deepEqual(parts, [['code', command], ['a', 'https://пример.срб/путь'], ['pre', 'SELECT\n1']]);

  await ann.isCalled('Ann');
  await ann.say('I am Ann');
  await ann.sees('I am Ann');
  const third = await Program.arrive(hubs[2], forum);
  await third.says('I am another one', { name: 'Ann-Marie' });
  for (const name of ['Ann Lee', 'Ann-Marie', 'Ann']) {
    await third.says(`thanks, @${name}!`);
    await ann.sees(`thanks, @${name}!`);
    assert.equal(await last.locator('.mention').textContent(), `@${name}`);
  }
  assert.deepEqual(await ann.place.locator('.for-you .words').allTextContents(), ['thanks, @Ann!']);
};

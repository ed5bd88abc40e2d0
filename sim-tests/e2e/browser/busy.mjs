// A busy chat. Ann's page misses no message and no change, on a phone it stays readable, and it holds still where she points. Ben's
// network lets no stream through, and he gets the same by polls.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';

const WRITERS = 5;
const MESSAGES = 200;
const EVERY_MS = 25;

/**
 * @param {any} ann
 * @param {Program} writer
 */
async function pointsAtDelete(ann, writer) {
  const above = await writer.says('above hers');
  await ann.say('hers');
  const own = ann.place.locator('#messages .mine');
  await own.waitFor();
  const below = await writer.says('below hers');
  await ann.sees('below hers');
  await own.hover();
  await own.locator('.delete').hover();
  const before = await own.locator('.delete').boundingBox();
  // Longer than a mouse holds the list anywhere else.
  await sleep(2000);
  await Promise.all([above, below].map((id) => writer.calls('DELETE', `messages/${id}`)));
  await Promise.all([ann.seesNoMore('above hers'), ann.seesNoMore('below hers')]);
  await Promise.all([1, 2, 3, 4].map((number) => writer.says(`meanwhile ${number}.`)));
  await ann.item('meanwhile').nth(3).waitFor();
  const after = await own.locator('.delete').boundingBox();
  assert.ok(Math.abs(after.y - before.y) <= 1, `the button has moved from ${before.y} to ${after.y}`);
  await ann.page.mouse.dblclick(before.x + before.width / 2, before.y + before.height / 2);
  await own.waitFor({ state: 'detached' });
  await ann.page.mouse.move(0, 0);
  await ann.page.waitForFunction((/** @type {HTMLElement} */ list) => list.scrollHeight - list.scrollTop - list.clientHeight < 2, await ann.place.locator('#scroller').elementHandle());
}

/** @type {(person: (name: string) => Promise<any>, names: { forum: string }) => Promise<void>} */
export default async (person, { forum }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  const writers = await Promise.all(Array.from({ length: WRITERS }, (_, at) => Program.arrive(hubs[at % hubs.length], forum)));
  const [first] = writers;
  const [edited, deleted] = [await first.says('an old tpyo'), await first.says('an old insult')];
  await ann.page.setViewportSize({ width: 360, height: 640 });
  await ben.page.route(/\/api\/v1\/events\?/, (/** @type {any} */ route) => route.abort());
  await Promise.all([ann.open(1), ben.open(2)]);

  const room = async () => (await ann.place.locator('#scroller').boundingBox()).height;
  const roomBefore = await room();
  const notices = await Promise.all(writers.map((writer, at) => writer.calls('POST', 'typing', { name: `Writer ${at}` })));
  let isSeen = false;
  const shown = Promise.all([ann, ben].map(({ place }) => place.locator('#typists').filter({ hasText: '5 people are typing' }).waitFor()));
  // Hubs show a notice only for seconds, unless it is renewed.
  while (!isSeen) {
    await Promise.all(writers.map((writer, at) => writer.calls('POST', 'typing', notices[at])));
    isSeen = await Promise.race([shown, ann.page.waitForTimeout(4000)]);
  }
  assert.deepEqual([await room(), await ann.place.locator('#messages > li').count()], [roomBefore, 2], 'they take no room from the messages');
  await Promise.all(writers.map((writer, at) => writer.calls('POST', 'typing', { ...notices[at], stop: true })));

  await first.calls('PATCH', `messages/${edited}`, { text: 'an old mistake' });
  await Promise.all(Array.from({ length: 40 }, (_, at) => first.says(`newer ${at}.`)));
  await Promise.all([ann, ben].map((someone) => someone.item('newer').nth(39).waitFor()));
  await first.calls('PATCH', `messages/${edited}`, { text: 'an old correction' });
  await first.calls('DELETE', `messages/${deleted}`);
  for (const someone of [ann, ben]) {
    await someone.sees('an old correction');
    await someone.seesNoMore('an old insult');
  }

  // Forty a second, each after its notice.
  await Promise.all(Array.from({ length: MESSAGES }, async (_, at) => {
    await sleep(at * EVERY_MS);
    const writer = writers[at % WRITERS];
    await writer.says(`flood ${at}.`, await writer.calls('POST', 'typing', {}));
  }));
  for (const { place } of [ann, ben]) {
    await place.locator(`#messages > li[aria-setsize="${1 + 40 + MESSAGES}"]`).first().waitFor();
  }

  await first.says(Array.from({ length: 80 }, (_, at) => `line ${at}`).join('\n'));
  const long = ann.item('line 79');
  const height = async () => (await long.boundingBox()).height;
  assert.ok(await height() < roomBefore / 1.5, 'a long message leaves room for others');
  await long.getByRole('button', { name: 'Show all' }).click();
  assert.ok(await height() > 80 * 20);
  await long.getByRole('button', { name: 'Show less' }).click();
  assert.ok(await height() < roomBefore / 1.5);

  await pointsAtDelete(ann, first);

  // People on all hubs count, but not Ben, who has no stream.
  const crowd = new AbortController();
  const streams = await Promise.all(Array.from({ length: 60 }, (_, at) => fetch(`${writers[at % WRITERS].address('events')}&seat=${at + 1}`, { signal: crowd.signal })));
  await ann.place.locator('#company').filter({ hasText: `${streams.length + 1} here now` }).waitFor().finally(() => crowd.abort());
};

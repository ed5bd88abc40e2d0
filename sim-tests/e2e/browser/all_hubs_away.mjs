// No hub answers. What Ann writes waits, over a reload, too, and is there once, in order, when they are back.
import assert from 'node:assert/strict';
import { please } from './people.mjs';

const SAID = ['first of three', 'second of three', 'third of three'];

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ann.open(1);
  await ann.say('before');
  await ann.sees('before');
  // A message can be pushed before it is confirmed. If the hub were killed in between, it would wait in the outbox with the others.
  await ann.page.waitForFunction(() => !Object.keys(localStorage).some((key) => key.includes('/waiting/')));

  await please('kill all hubs');
  for (const words of SAID) {
    await ann.say(words);
  }
  const waiting = ann.place.locator('#waiting > li');
  await ann.place.locator('#connection[data-state=offline]').waitFor();
  assert.deepEqual(await waiting.locator('.words').allTextContents(), SAID);

  await please('start all hubs');
  await waiting.first().waitFor({ state: 'detached' });
  await ann.place.locator('#connection[data-state=connected]').waitFor();
  await ben.open(2);
  for (const words of SAID) {
    await ben.sees(words);
    await ann.sees(words);
  }
  const order = (await ben.place.locator('#messages .words').allTextContents()).filter((words) => SAID.includes(words));
  assert.deepEqual(order, SAID);

  // Sent, and the answer is lost; then the page is loaded anew.
  // The page's own `fetch` loses it, because Firefox's driver cannot read the body of a request.
  await ann.page.evaluate(() => {
    const send = window.fetch;
    window.fetch = async (url, options) => {
      const answer = await send(url, options);
      if (options.method !== 'POST' || !url.startsWith('api/v1/messages?')) {
        return answer;
      }
      window.hasLostAnswer = true;
      throw new TypeError('the answer is lost');
    };
  });
  await ann.say('heard, and not answered');
  await ben.sees('heard, and not answered');
  await ann.page.waitForFunction(() => window.hasLostAnswer);
  await ann.page.reload();
  await ann.sees('heard, and not answered');
  await waiting.first().waitFor({ state: 'detached' });
  await ben.say('the last word');
  await ann.sees('the last word');
  for (const someone of [ann, ben]) {
    await someone.sees('heard, and not answered');
  }
};

// What Ann posts through hub 1, Ben is pushed through hub 3.
import assert from 'node:assert/strict';

const ROUNDS = 5;

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await Promise.all([ann.open(1), ben.open(3)]);
  // The number of pages is pushed too, so Ben's stream is live from here on.
  await ben.place.locator('#company', { hasText: '2 here now' }).waitFor();
  const polls = ben.asksFor(/\/api\/v1\/(events\/poll|messages)\?/);
  const times = [];
  for (let round = 1; round <= ROUNDS; round += 1) {
    const words = `message number ${round} of Ann`;
    const sent = await ann.say(words);
    times.push(Math.round((await ben.sees(words)) - sent));
    await ann.sees(words);
  }
  const sorted = [...times].sort((a, b) => a - b);
  const median = sorted[Math.floor(ROUNDS / 2)];
  console.log(`from Enter on hub 1 to the screen on hub 3: ${times.join(', ')} ms; median ${median} ms`);
  // Each message is sent after Ben has seen the one before, so without pushes he would need a poll for each.
  assert.ok(polls.length < ROUNDS, `Ben polled ${polls.length} times for ${ROUNDS} messages`);

  // The other way round, and with everything that could go wrong in a text.
  await ben.say('Zoë <b onmouseover="alert(1)">says</b> "hi" & \'ho\' 😀 <script>alert(2)</script>');
  const item = ann.item('Zoë');
  await item.first().waitFor();
  const text = await item.innerText();
  assert.ok(text.includes('😀') && text.includes('hi') && text.includes("'ho'"), text);
  const handlers = await ann.place.evaluate(() =>
    [...document.querySelectorAll('#messages *')].flatMap((e) => e.getAttributeNames()).filter((n) => n.startsWith('on')));
  assert.deepEqual(handlers, [], 'no handler got into the page');
  assert.equal(await ann.place.locator('#messages script').count(), 0);

  // Neither what is piled up on a letter nor a turned direction leaves the message.
  await ben.say(`Z${'\u0300\u0316'.repeat(100)} \u202Eturned round`);
  const styles = await ann.item('turned round').locator('.words').evaluate((words) => {
    const { overflowY, unicodeBidi } = getComputedStyle(words);
    return [overflowY, unicodeBidi];
  });
  assert.deepEqual(styles, ['clip', 'isolate']);

  // Of a long address it can be read where it leads.
  await ben.say('https://example.org/gauges/lower-valley/level?days=7');
  await ann.sees('example.org/…');

  // Each is told that the other is there, though they are on two hubs.
  await ann.place.locator('#company', { hasText: '2 here now' }).waitFor();

  // A page that was hidden goes on from its cursor.
  const followed = ann.page.waitForRequest(/\/api\/v1\/events\?/);
  await ann.place.evaluate(() => {
    for (const value of ['hidden', 'visible']) {
      Object.defineProperty(document, 'visibilityState', { value, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'));
    }
  });
  assert.ok(new URL((await followed).url()).searchParams.get('cursor'));

  // A page that is loaded again shows the same, as the same person.
  const names = () => ann.place.locator('.author').allTextContents();
  const before = await names();
  await ann.page.reload();
  await ann.sees('message number 1 of Ann');
  assert.ok(before.length > ROUNDS, `names: ${before}`);
  assert.deepEqual(await names(), before);
};

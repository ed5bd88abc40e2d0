// Ann drops a picture, and takes it out again. She pastes another one; what she sends, Ben sees through another hub.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';

const LARGE = [2600, 650]; // pixels; more than is sent

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await Promise.all([ann.open(1), ben.open(3)]);
  const previews = ann.place.locator('#pictures img');
  await ann.drops(200, 100);
  await previews.waitFor();
  await ann.place.locator('#pictures .remove').click();
  await previews.waitFor({ state: 'detached' });

  await ann.pastes(...LARGE);
  await previews.waitFor();
  await ann.say('look at this');
  await ben.sees('look at this');
  const picture = ben.item('look at this').locator('img');
  await picture.scrollIntoViewIfNeeded();
  await picture.evaluate((image) => image.decode());
  const seen = await picture.evaluate((image) => [image.src, image.naturalWidth / image.naturalHeight]);
  assert.ok(seen[0].startsWith(hubs[2]), `read through his own hub: ${seen}`);
  assert.ok(Math.abs(seen[1] - LARGE[0] / LARGE[1]) < 0.04, `as wide as it was: ${seen}`);

  const uploaded = /\/images\/im\//;
  const offline = { status: 503, headers: { 'loop-reason': 'offline' } };
  let answer = offline;
  await ben.page.route(uploaded, (route) => (answer ? route.fulfill(answer) : route.fallback()));
  await ben.page.route(/assist\/names/, (route) => route.fulfill({ status: 503 }));
  const share = async (words, width) => {
    await ann.pastes(width, 100);
    await previews.waitFor();
    await ann.say(words);
  };
  const note = (words) => ben.item(words).getByText('stored on a machine that is offline');

  // While its peers are away, a picture is waited for, until it is served or refused.
  await share('an old one', 300);
  await note('an old one').waitFor();
  answer = null;
  await ben.item('an old one').locator('img').evaluate((image) => image.decode());
  answer = offline;
  await share('a blocked one', 310);
  await note('a blocked one').waitFor();
  answer = { status: 403 };
  await ben.item('a blocked one').locator('.reveal').waitFor();

  // A busy hub is asked again, and nobody is called offline for it.
  answer = { status: 503 };
  const tries = ben.asksFor(uploaded);
  await share('a late one', 320);
  while (tries.length < 3) await ben.page.waitForTimeout(100);
  assert.equal(await note('a late one').count(), 0);
  await ben.page.unroute(uploaded);

  // A picture of somebody else's server would tell that one who reads.
  const asked = ben.asksFor(/elsewhere/);
  await ann.say('and this http://elsewhere.example/cat.jpg');
  await ben.item('and this').locator('.reveal').waitFor();
  assert.deepEqual(asked, [], 'nothing was loaded from there');
};

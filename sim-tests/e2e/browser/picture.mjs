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

  // While its peers are away, the hub answers with 503.
  const uploaded = /\/images\/im\//;
  await ben.page.route(uploaded, (route) => route.fulfill({ status: 503 }));
  await ben.page.route(/assist\/names/, (route) => route.fulfill({ status: 503 }));
  await ann.pastes(300, 100);
  await previews.waitFor();
  await ann.say('an old one');
  await ben.item('an old one').getByText('stored on a machine that is offline').waitFor();
  await ben.page.unroute(uploaded);
  await ben.item('an old one').locator('img').evaluate((image) => image.decode());

  // A picture of somebody else's server would tell that one who reads.
  const asked = ben.asksFor(/elsewhere/);
  await ann.say('and this http://elsewhere.example/cat.jpg');
  await ben.item('and this').locator('.reveal').waitFor();
  assert.deepEqual(asked, [], 'nothing was loaded from there');
};

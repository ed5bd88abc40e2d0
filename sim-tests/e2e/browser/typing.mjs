// Ann types: Ben sees that somebody does. She stops, or sends, or is lost: he sees it no more.
import assert from 'node:assert/strict';

const TYPING = 'Typing...';
const LOST_AFTER = 330_000; // milliseconds

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  // In these browsers time can be made to go by.
  await Promise.all([ann, ben].map(({ page }) => page.clock.install()));
  await Promise.all([ann.open(1), ben.open(2)]);

  await ann.type('I wonder');
  await ben.sees(TYPING);
  assert.ok(!(await ben.screen()).includes('wonder'), 'what is being typed is not shown');

  // Ten seconds without a key.
  await ann.page.clock.fastForward(10_000);
  await ben.seesNoMore(TYPING);

  // She goes on, and sends.
  await ann.type(' whether it works');
  await ben.sees(TYPING);
  await ann.place.locator('#message').press('Enter');
  await ben.sees('I wonder whether it works');
  assert.equal(await ben.item(TYPING).count(), 0, 'the typing row has become the message');

  // She stops while she is offline for a moment, comes back and sends. That she has stopped is said no more.
  let removals = 0;
  const isRemoval = (request) => request.url().includes('de.php');
  ann.page.on('request', (request) => {
    removals += isRemoval(request) ? 1 : 0;
  });
  await ann.page.route(/de\.php/, (route) => route.abort());
  await ann.type('I will come');
  await ben.sees(TYPING);
  const failed = ann.page.waitForEvent('requestfailed', isRemoval);
  await ann.page.clock.fastForward(10_000);
  await failed;
  await ann.page.unroute(/de\.php/);
  await ann.type(' at eight');
  await ann.place.locator('#message').press('Enter');
  await ben.sees('I will come at eight');
  await ann.page.clock.fastForward(10_000);

  // She types, and leaves.
  await ann.type('never mind');
  await ben.sees(TYPING);
  assert.equal(removals, 1, 'whoever has sent the message did not stop typing it');
  await ben.sees('I will come at eight');
  await ann.page.goto('about:blank');
  await ben.seesNoMore(TYPING);

  // She types, and her browser has no way to say that she does no more.
  await ann.open(1);
  await ann.page.route(/de\.php/, (route) => route.abort());
  await ann.type('and then');
  await ben.sees(TYPING);
  await ben.page.clock.fastForward(LOST_AFTER);
  await ben.item(TYPING).waitFor({ state: 'hidden' });
};

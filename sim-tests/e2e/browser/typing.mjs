// Ann types: Ben sees that somebody does. She stops, or sends, or is lost: he sees it no more.
import assert from 'node:assert/strict';
import { FIREFOX } from './people.mjs';

const NOTICES = /\/api\/v1\/typing/;

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  // In these browsers time can be made to go by.
  await Promise.all([ann, ben].map(({ page }) => page.clock.install()));
  await Promise.all([ann.open(1), ben.open(2)]);

  const typist = ben.place.locator('#typists').filter({ hasText: /Anon \d+.* is typing/ });
  const isGone = () => typist.waitFor({ state: 'detached' });

  await ann.type('I wonder');
  await typist.waitFor();
  assert.ok(!(await ben.place.locator('#chat').innerText()).includes('wonder'), 'what is being typed is not shown');
  assert.equal(await ann.place.locator('#typists').innerText(), '', 'she is not told of herself');

  // Ten seconds without a key.
  await ann.page.clock.fastForward(10_000);
  await isGone();

  // She goes on, and sends.
  await ann.type(' whether it works');
  await typist.waitFor();
  await ann.place.locator('#message').press('Enter');
  await ben.sees('I wonder whether it works');
  await isGone();

  // The rest picks requests by their bodies, which Firefox's driver cannot read.
  if (FIREFOX) {
    return;
  }

  // She stops while she is offline for a moment, comes back and sends. That she has stopped is said no more.
  const removedIds = [];
  const isRemoval = (request) => request.url().includes('/api/v1/typing') && request.postDataJSON().stop;
  const loseRemovals = () => ann.page.route(NOTICES, (route) => (isRemoval(route.request()) ? route.abort() : route.continue()));
  ann.page.on('request', (request) => {
    if (isRemoval(request)) removedIds.push(request.postDataJSON().typing_id);
  });
  await loseRemovals();
  await ann.type('I will come');
  await typist.waitFor();
  const failed = ann.page.waitForEvent('requestfailed', isRemoval);
  await ann.page.clock.fastForward(10_000);
  const replacedId = (await failed).postDataJSON().typing_id;
  await ann.page.unroute(NOTICES);

  // Her message overtakes her next notice. The hub makes a new notice of that one, and her page must take it back.
  const sent = Promise.withResolvers();
  await ann.page.route(NOTICES, (route) => sent.promise.then(() => route.continue()), { times: 1 });
  await ann.type(' at eight');
  await ann.place.locator('#message').press('Enter');
  await ben.sees('I will come at eight');
  const withdrawn = ann.page.waitForResponse((response) => isRemoval(response.request()));
  sent.resolve();
  await withdrawn;
  await isGone();
  await ann.page.clock.fastForward(10_000);

  // She types, and leaves.
  await ann.type('never mind');
  await typist.waitFor();
  const removals = removedIds.filter((id) => id === replacedId);
  assert.equal(removals.length, 1, 'whoever has sent the message did not stop typing it');
  await ben.sees('I will come at eight');
  await ann.page.goto('about:blank');
  await isGone();

  // She types, and her page renews the notice. Then her network is gone, and the hubs end the notice.
  await ann.open(1);
  await ann.type('and then');
  await typist.waitFor();
  await ann.page.waitForRequest((request) => NOTICES.test(request.url()) && request.postDataJSON().typing_id && !isRemoval(request));
  await ann.page.route(NOTICES, (route) => route.abort());
  await isGone();
};

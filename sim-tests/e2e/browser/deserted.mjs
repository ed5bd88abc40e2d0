// All peers are away, and the hubs have restarted. The widget loads, says why it is empty, keeps what Ann writes, and goes on by itself.
// Ben's page of a forum with a password asks for it once the peers are back.
// The owner's message there is private, so the hub refuses it, and the page sends it again.
import assert from 'node:assert/strict';
import { hubs, please } from './people.mjs';

export default async (person, { forum, email }) => {
  const [ann, ben, owner] = [await person('Ann'), await person('Ben'), await person('Owner')];
  ben.forum = owner.forum = `${forum}_locked`;
  await owner.open(1);
  await owner.logIn(email('owner'), 'a long password');
  await owner.say('secret');
  await owner.sees('secret');
  await owner.place.locator('#settings-open').click();
  await owner.place.locator('#setforumpassword').fill('open sesame');
  await owner.place.locator('#setforumpassword').press('Enter');
  await owner.place.locator('#remove-password').waitFor();
  await owner.page.goto('about:blank');
  await ann.open(1);
  await ann.say('before');
  await ann.sees('before');
  await ann.page.goto('about:blank');

  // A forum without peers counts as trouble with the hub, so their pages would be replaced while they write.
  await ann.staysOnHub();
  await owner.staysOnHub();

  await please('kill all peers, and restart the hubs');
  const body = `<!doctype html><title>Shop</title><script src="${hubs[0]}/embed.js" data-forum="${forum}" data-open async></script>`;
  await ann.page.route('http://site.example/**', (route) => route.fulfill({ contentType: 'text/html', body }));
  await ann.page.goto('http://site.example/');
  ann.place = ann.page.locator('[data-loop-chat]').frameLocator('iframe');
  await ann.place.locator('#status').filter({ hasText: 'The computers that store this chat are offline' }).waitFor();
  await ann.say('at night');
  await ann.type('not sent yet');
  const waiting = ann.place.locator('#waiting > li');
  assert.deepEqual(await waiting.locator('.words').allTextContents(), ['at night']);
  await ben.page.goto(ben.address(2));
  await ben.place.locator('#connection[data-state=deserted]').waitFor();
  await owner.page.goto(owner.address(1));
  await owner.place.locator('#connection[data-state=deserted]').waitFor();
  const posted = owner.page.waitForResponse((answer) => answer.request().method() === 'POST' && answer.url().includes('/api/v1/messages'));
  await owner.say('for members');
  assert.equal((await posted).status(), 503);
  const unsent = owner.place.locator('#waiting > li');
  await unsent.waitFor();
  assert.deepEqual(await unsent.locator('.words').allTextContents(), ['for members']);

  await please('start all peers');
  await owner.sees('for members');
  await unsent.waitFor({ state: 'detached' });
  assert.equal(await owner.item('for members').count(), 1);
  await ben.place.locator('#forumpass').waitFor();
  await ann.sees('before');
  await ann.sees('at night');
  await waiting.first().waitFor({ state: 'detached' });
  assert.equal(await ann.place.locator('#message').inputValue(), 'not sent yet');
};

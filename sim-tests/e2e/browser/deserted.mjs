// All peers are away, and the hubs have restarted. The widget loads, says why it is empty, keeps what Ann writes, and goes on by itself.
import assert from 'node:assert/strict';
import { hubs, please } from './people.mjs';

export default async (person, { forum }) => {
  const ann = await person('Ann');
  await ann.open(1);
  await ann.say('before');
  await ann.sees('before');
  await ann.page.goto('about:blank');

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

  await please('start all peers');
  await ann.sees('before');
  await ann.sees('at night');
  await waiting.first().waitFor({ state: 'detached' });
  assert.equal(await ann.place.locator('#message').inputValue(), 'not sent yet');
};

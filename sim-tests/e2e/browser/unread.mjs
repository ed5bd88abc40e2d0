// Ann has closed the chat on a site. Its button and the tab's title count what she misses, and opening leads her there.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';

const MISSED = 201;

const isInView = (item) => item.evaluate((element) => {
  const [own, list] = [element, element.closest('#scroller')].map((one) => one.getBoundingClientRect());
  return own.top >= list.top && own.bottom <= list.bottom + 1;
});

async function flood(ben, first, count) {
  for (let sent = 0; sent < count; sent += 50) {
    await ben.saysAll(Array.from({ length: 50 }, (_, at) => `missed ${first + sent + at}.`));
    await ben.sees(`missed ${first + sent + 49}.`, 60_000);
    await ben.place.locator('#waiting').waitFor({ state: 'hidden' });
  }
}

export default async (person, { forum }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ben.open(2);
  const asked = ann.asksFor(new RegExp(`^${hubs[0]}`));
  await ann.visits(`<title>Shop</title><script src="${hubs[0]}/embed.js" data-forum="${forum}" async></script>`);
  const badge = ann.page.locator('.badge');
  await ann.page.locator('.opener').waitFor();
  await ben.say('before she came');
  await ben.sees('before she came');
  assert.deepEqual(asked, [`${hubs[0]}/embed.js`], 'a visitor who never opened the chat costs one request');

  await ann.opensChat();
  await ann.say('is anybody here');
  await ben.sees('is anybody here');
  await ann.sees('is anybody here');
  await ann.closesChat();
  await ben.saysAll(['first news', 'second news']);
  await badge.filter({ hasText: /^2$/ }).waitFor();
  assert.equal(await ann.page.title(), '(2) Shop');
  await ann.opensChat();
  await ann.place.locator('[data-line]').filter({ hasText: 'first news' }).waitFor();
  assert.ok(await isInView(ann.item('second news')));
  await ann.page.waitForFunction(() => document.title === 'Shop');
  await ann.closesChat();

  await flood(ben, 1, (MISSED - 1) / 2);
  await ben.item('is anybody here').locator('.author').click();
  await ben.say('only for her');
  await ben.place.locator('#whisper-cancel').click();
  await ben.sees('only for her');
  await flood(ben, 101, (MISSED - 1) / 2);
  // Some browsers give a frame of another site no storage. The widget knows where she was.
  await ann.page.addInitScript(() => location.search.includes('widget=') && Object.keys(localStorage).filter((key) => key.includes('/read')).forEach((key) => localStorage.removeItem(key)));
  await ann.page.reload();
  await badge.filter({ hasText: `@ ${MISSED}` }).waitFor();
  assert.equal(await ann.page.title(), `(${MISSED} @) Shop`);
  await ann.opensChat();
  await ann.place.locator('#newest').filter({ hasText: `${MISSED} new messages` }).waitFor();
  assert.ok(await isInView(ann.item('missed 1.')));
  await ann.place.locator('#for-you').click();
  await ann.place.locator('#messages > li:focus').filter({ hasText: 'only for her' }).waitFor();
  await ann.place.locator('#newest').click();
  await ann.page.waitForFunction(() => document.title === 'Shop');
  await ann.closesChat();

  // What is deleted is not unread, however much it was.
  const troll = await Program.arrive(hubs[1], forum);
  const insults = await Promise.all(Array.from({ length: 105 }, (_, at) => troll.says(`insult ${at}`)));
  await badge.filter({ hasText: /^105$/ }).waitFor();
  await Promise.all(insults.slice(0, 5).map((id) => troll.calls('DELETE', `messages/${id}`)));
  await badge.filter({ hasText: /^100$/ }).waitFor();
  await Promise.all(insults.slice(5).map((id) => troll.calls('DELETE', `messages/${id}`)));
  await ann.page.waitForFunction(() => document.title === 'Shop');

  // Nothing is read in a frame that the site does not show yet.
  await flood(ben, 301, 50);
  await ann.visits(`<iframe hidden width="400" height="500" src="${ann.address(1)}"></iframe>`);
  await ann.item('missed 301.').waitFor({ state: 'attached' });
  await ann.page.locator('iframe').evaluate((frame) => { frame.hidden = false; });
  await ann.place.locator('#newest').filter({ hasText: '50 new messages' }).waitFor();
  assert.ok(await isInView(ann.item('missed 301.')));
};

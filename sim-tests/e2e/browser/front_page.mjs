// The page at / shows the chat, which can be closed and opened, and is the same forum on all hubs.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';

async function openChat(someone) {
  await someone.page.locator('.opener').waitFor({ state: 'attached' });
  if ((await someone.page.locator('iframe').count()) === 0) {
    await someone.page.locator('.opener').click();
  }
  someone.place = someone.page.frameLocator('iframe');
  await someone.settled();
}

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ann.page.goto(`${hubs[0]}/`);
  await ann.page.locator('iframe').waitFor(); // open at first
  await openChat(ann);
  const words = `posted in the pop-up at ${Date.now()}`;
  await ann.say(words);
  await ann.sees(words);

  assert.doesNotMatch(await ann.page.locator('body').innerText(), /\bhubs?\b|ajps_test|AtomJump/i);
  for (const link of hubs.slice(1)) {
    await ben.page.goto('about:blank');
    await ben.page.goto(link);
    await openChat(ben);
    await ben.sees(words);
  }

  await ann.closesChat();
  await openChat(ann);
  await ann.sees(words);
  // The key is pressed in the frame, which tells the page around it.
  await ann.place.locator('#message').press('Escape');
  await ann.page.locator('iframe').waitFor({ state: 'detached' });
};

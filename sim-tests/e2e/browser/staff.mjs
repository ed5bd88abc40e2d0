// Ann owns a site. She invites a moderator, and makes a bot and revokes it; in the chat itself she approves a held message, turns on slow mode, and bans by name.
import assert from 'node:assert/strict';
import { faults } from './accessible.mjs';
import { act } from './conversation.mjs';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';

const TOM = `Tom${'"'.repeat(49)}`;

/** @type {(person: (name: string) => Promise<any>, names: { email: (whose: string) => string }) => Promise<void>} */
export default async (person, { email }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  const { page } = ann;
  const press = (/** @type {string} */ name) => page.getByRole('button', { name }).first().click();
  await ann.comesToFront();
  await page.goto(`${hubs[0]}/sites`);
  await page.locator('#email').fill(email('ann'));
  await page.locator('#password').fill('correct horse');
  await press('Log in');
  await page.locator('#new-name').fill('Shop');
  await press('Make the site');
  const [, forum] = /data-forum="([^"]+)"/.exec(await page.locator('#line').inputValue()) ?? [];
  ann.forum = ben.forum = forum;
  await press('Settings');
  await page.getByLabel('Hold messages with links').check();
  await press('Save');
  await page.locator('#said').filter({ hasText: 'Saved.' }).waitFor();

  await press('Team');
  await press('Invite a moderator');
  await press('Copy');
  await page.locator('#said').filter({ hasText: /Copied|copy it now/ }).waitFor();
  const cleo = await person('Cleo');
  await cleo.page.goto(await page.locator('#invitation').inputValue());
  assert.deepEqual(await faults(ann), []);
  await cleo.page.locator('#invited').waitFor();
  await cleo.page.locator('#email').fill(email('cleo'));
  await cleo.page.locator('#password').fill('correct horse');
  await cleo.page.locator('#password').press('Enter');
  await cleo.page.locator('#said').filter({ hasText: 'You are a moderator of Shop.' }).waitFor();
  await ann.comesToFront();
  await page.locator('li').filter({ hasText: email('cleo').toLowerCase() }).filter({ hasText: 'not confirmed' }).waitFor();
  assert.equal(await page.locator('#invitation').count(), 0, 'the used link is gone');

  await press('Bots');
  await page.getByLabel('Name of the bot').fill('Echo');
  await press('Make a token');
  const bot = new Program(hubs[1], forum, { authorization: `Bearer ${await page.locator('#token').inputValue()}` });
  assert.deepEqual(await faults(ann), []);
  await bot.says('I am a program');
  await page.evaluate(() => { window.confirm = () => true; });
  await press('Revoke');
  await page.getByRole('button', { name: 'Revoke' }).waitFor({ state: 'detached' });
  await assert.rejects(bot.says('still here?'), /BAD_TOKEN/);
  await page.getByLabel('Name of the bot').fill('Helper');
  await press('Make a token');
  await new Program(hubs[1], forum, { authorization: `Bearer ${await page.locator('#token').inputValue()}` }).says('how can I help?');

  await Promise.all([ann.open(1), ben.open(2)]);
  assert.equal(await ben.item('how can I help?').locator('.role').textContent(), 'Bot');
  await ben.say('see https://ben.example');
  await ann.comesToFront();
  await page.locator('#inbox-open').filter({ hasText: 'Waiting for a moderator: 1' }).click();
  await page.locator('.inbox-item').filter({ hasText: 'see https://ben.example' }).waitFor();
  assert.deepEqual(await faults(ann), []);
  assert.equal(await ben.place.locator('#inbox-open').isVisible(), false);
  // She closes the dialog before the hub has answered, and it stays closed.
  const release = await ann.holdsBack(/\/api\/v1\/site/);
  await press('Approve');
  await page.locator('#moderation-close').click();
  release();
  await page.locator('.inbox-item').waitFor({ state: 'detached' });
  assert.equal(await page.locator('#moderation').isVisible(), false);
  await ben.sees('ben.example');
  await Promise.all([ben.place.locator('#waiting'), page.locator('#inbox-open')].map((one) => one.waitFor({ state: 'hidden' })));

  // Nobody bans all robots without being told so, and no name keeps its author from being banned.
  const form = new URLSearchParams({ action: 'ssshout', cs: '21633478', remoteapp: 'true', passcode: forum, message: 'I am a crawler' });
  await (await fetch(`${hubs[1]}/index.php`, { method: 'POST', body: form, headers: { 'user-agent': 'Googlebot/2.1' } })).text();
  await act(ann, 'I am a crawler', 'moderate');
  assert.deepEqual(await page.locator('#moderation-choices button').allTextContents(), ['Ban all robots', 'Delete the messages of all robots', 'Delete this message', 'Pin this message']);
  // The answer comes when she has opened the dialog anew, and leaves it alone.
  const releasePin = await ann.holdsBack(/\/api\/v1\/site/);
  await press('Pin this message');
  await page.locator('#moderation-close').click();
  await act(ann, 'I am a crawler', 'moderate');
  await page.locator('#moderation').waitFor();
  releasePin();
  await Promise.all([ann, ben].map(({ place }) => place.locator('#pinned').filter({ hasText: 'I am a crawler' }).waitFor()));
  assert.equal(await page.locator('#moderation-said').textContent(), '');
  await page.locator('#moderation-choices').getByText('Delete this message').waitFor();
  await page.locator('#moderation-close').click();
  const tom = await Program.arrive(hubs[2], forum);
  await tom.says('an insult', { name: TOM });
  await act(ann, 'an insult', 'moderate');
  await page.locator('#ban-address').uncheck();
  await page.locator('#moderation .ban').click();
  await page.locator('#moderation .unban').waitFor();
  await assert.rejects(tom.says('another one'), /BANNED/);
  await page.locator('#moderation-close').click();

  await page.locator('#settings-open').click();
  await page.getByLabel('Slow mode').selectOption('300');
  await ben.place.locator('#slow-mode-said').filter({ hasText: 'one message in 5 minutes' }).waitFor();
  await ben.saysAll(['one', 'two']);
  await ben.place.locator('#waiting').filter({ hasText: /sent in \d+ s/ }).waitFor();
};

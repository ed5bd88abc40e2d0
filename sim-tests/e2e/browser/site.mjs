// From no account to an owned chat on another origin; a troll, and two clicks; reports, held messages and the inbox; single sign-on.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { faults } from './accessible.mjs';
import { act } from './conversation.mjs';
import { hubs } from './people.mjs';

const PASSWORD = 'correct horse';

export function token(key, claims, aheadS = 0) {
  const text = [{ alg: 'HS256' }, { ...claims, exp: Math.floor(Date.now() / 1000) + aheadS + 600 }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${createHmac('sha256', key).update(text).digest('base64url')}`;
}

async function spam(hub, forum, text) {
  const body = new URLSearchParams({ action: 'ssshout', cs: '21633478', remoteapp: 'true', passcode: forum, message: text });
  const answer = await fetch(`${hub}/index.php`, { method: 'POST', body });
  await answer.text();
  return answer.headers.get('loop-reason') ?? answer.status;
}

export default async (person, { email }) => {
  const [desk, ann, ben] = [await person('Desk'), await person('Ann'), await person('Ben')];
  const { page } = desk;
  const press = async (name) => {
    await desk.comesToFront();
    await page.getByRole('button', { name }).first().click();
  };
  await ann.visits('<html lang="en"><title>Shop</title>');
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto(`${hubs[0]}/embed`);
  await page.locator('#email').fill(email('ann'));
  await page.locator('#password').fill(PASSWORD);
  await press('Log in');
  await page.locator('#new-name').fill('Tea <shop>');
  await page.locator('#new-origin').fill(ann.page.url());
  await press('Make the site');
  const line = await page.locator('#line').inputValue();
  const [, forum] = /data-forum="([^"]+)"/.exec(line);
  const shop = (more = '') => `<html lang="en"><title>Shop</title><main><h1>Shop</h1></main>${line.replace(' async', `${more} async`)}`;

  await ben.visits(shop());
  await ben.opensChat();
  await ben.isCalled('Ben');
  await ben.say('I was here first');
  await ann.visits(shop());
  await ann.opensChat();
  await ann.logIn(email('ann'), PASSWORD);
  await ann.say('welcome');
  await ben.item('welcome').locator('.role').filter({ hasText: 'Owner' }).waitFor();
  assert.equal(await ben.item('I was here first').locator('.role').count(), 0);

  // The inbox, on a phone.
  await act(ben, 'welcome', 'moderate');
  await ben.place.locator('#moderation .report').click();
  await ben.place.locator('#moderation-said').filter({ hasText: 'Thank you' }).waitFor();
  await ben.place.locator('#moderation-close').click();
  await ben.place.locator('#to-owners').click();
  await ben.say('do you ship?');
  await ann.sees('do you ship?');
  await ben.place.locator('#whisper-cancel').click();
  await press('Settings');
  await page.getByLabel('Hold messages with links').check();
  await page.getByLabel('Slow down floods').uncheck();
  await page.getByLabel('Hold messages with these words').fill('Казино');
  await page.getByLabel('A sentence to try').fill('моё КАЗИНО!');
  await page.getByLabel('A sentence to try').press('Enter');
  await page.locator('#tried').filter({ hasText: 'Held: it has “Казино”.' }).waitFor();
  await press('Save');
  await page.locator('#said').filter({ hasText: 'Saved.' }).waitFor();
  const key = await page.locator('details code').textContent();
  assert.deepEqual(await faults(desk), []);
  await ben.say('see https://ben.example');
  await ben.place.locator('#waiting').filter({ hasText: 'approval' }).waitFor();
  await press('Set-up');
  await page.getByText('Hear of new messages').click();
  await page.getByText('This server cannot send mail').waitFor();
  await press('Inbox');
  await press('To moderate (2)');
  await page.getByText('Reported').waitFor();
  assert.deepEqual(await faults(desk), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth));
  await press('Approve');
  await ann.sees('ben.example');
  await page.getByText('Held:').waitFor({ state: 'detached' });
  await press('Open (1)');
  await press('do you ship?');
  desk.place = page.frameLocator('.conversation iframe');
  await desk.sees('do you ship?');
  await desk.say('we do');
  await ben.sees('we do');
  await press('Back');

  // A link to a message opens the chat on the site's own page.
  await ben.pointsAt('welcome');
  const link = await ben.place.locator('.permalink').getAttribute('href');
  assert.ok(link.startsWith(`${ben.page.url()}#loop-chat?`), link);
  await ben.page.goto('about:blank');
  await ben.page.goto(link);
  await ben.sees('welcome');
  await ben.closesChat();

  // The site's server vouches for a name.
  await ben.visits(shop(` data-token="${token(key, { sub: 7, name: 'Benedict' })}"`));
  // Ben writes before the hub has signed him in. His words wait in the field.
  const signIn = await ben.holdsBack('**/api/v1/site?*');
  ben.place = ben.page.frameLocator('iframe');
  await ben.comesToFront();
  await Promise.all([ben.page.waitForRequest('**/api/v1/site?*'), ben.page.locator('.opener').click()]);
  await ben.say('signed in');
  await ben.place.locator('#composer-said').filter({ hasText: 'Connecting' }).waitFor();
  signIn();
  await ben.settled();
  await ben.place.locator('#message').press('Enter');
  await ann.item('signed in').locator('.author').filter({ hasText: 'Benedict' }).waitFor();
  // Others at his browser do not get his draft, and nobody writes in the browser's own session after a failed sign-on.
  await ben.fills('his private draft');
  for (const [signer, sub, expected] of [[key, 8, ['', false]], ['wrong', 9, ['', true]], [key, 7, ['his private draft', false]]]) {
    await ben.visits(shop(` data-token="${token(signer, { sub, name: 'Benedict' })}"`));
    await ben.opensChat();
    const entry = ben.place.locator('#message');
    assert.deepEqual([await entry.inputValue(), await entry.isDisabled()], expected);
    await ben.sees('I was here first');
    assert.equal(await ben.place.locator('#messages .mine').filter({ hasText: 'I was here first' }).count(), 0);
  }
  await ben.visits(shop());
  await ben.opensChat();
  await ben.place.locator('#messages .mine').filter({ hasText: 'I was here first' }).waitFor();
  assert.equal(await ben.place.locator('#messages .mine').filter({ hasText: 'signed in' }).count(), 0);

  for (let batch = 0; batch < 200; batch += 20) {
    assert.deepEqual(new Set(await Promise.all(Array.from({ length: 20 }, (_, at) => spam(hubs[1], forum, `spam ${batch + at}.`)))), new Set([200]));
  }
  await spam(hubs[1], forum, 'the last spam');
  await ann.sees('the last spam');
  await act(ann, 'the last spam', 'moderate');
  await ann.place.locator('#ban-covers').filter({ hasText: /keep everybody out/ }).waitFor();
  const withAliases = ann.place.getByLabel(/also covers these sessions.*200/);
  assert.equal(await withAliases.isChecked(), false);
  await withAliases.check();
  assert.deepEqual(await faults(ann), []);
  await ann.place.locator('#moderation .ban-and-delete').click();
  await ann.place.locator('#moderation .unban').waitFor();
  assert.deepEqual(await Promise.all(hubs.map((hub) => spam(hub, forum, 'back'))), hubs.map(() => 'BANNED'));
  for (const someone of [ann, ben]) {
    await someone.place.locator('#messages > li').filter({ hasText: 'spam' }).first().waitFor({ state: 'detached' });
    await someone.sees('I was here first');
  }
  // On this machine, everybody has the troll's address.
  await ben.say('and me?');
  await ben.place.locator('#site-said').filter({ hasText: 'banned you' }).waitFor();
  await ann.comesToFront();
  await ann.place.locator('#moderation .unban').click();
  await ann.place.locator('#moderation .unban').waitFor({ state: 'detached' });
  await ben.comesToFront();
  await ben.place.locator('.send-again').click();
  await ann.sees('and me?');

  // A private message needs no warning about volunteers, even in a group without anchors. But nothing can be confined there.
  await ben.place.locator('#to-owners').click();
  await ben.place.locator('#whisper-cancel').waitFor();
  assert.equal(await ben.place.locator('#volunteers').isVisible(), false);
  await ben.place.locator('#whisper-cancel').click();
  await press('Settings');
  await page.locator('#confinement').filter({ hasText: /Private ones are encrypted/ }).waitFor();
  await page.getByLabel('Members only').check();
  await page.getByRole('button', { name: 'Set', exact: true }).click();
  await page.locator('#said').filter({ hasText: 'no trusted machine' }).waitFor();
  desk.troubles = desk.troubles.filter((trouble) => !/status of 409/.test(trouble));

  // Another origin cannot frame it, and its widget says why.
  await ben.page.goto(ann.page.url().replace('localhost', '127.0.0.1'));
  await ben.page.locator('.opener').click();
  await ben.page.frameLocator('iframe').getByText('This chat is not allowed on http://127.0.0.1').waitFor();
  await ben.page.setContent(`<iframe src="${hubs[0]}/search-secure.php?uniqueFeedbackId=${forum}"></iframe>`);
  assert.equal(await ben.page.frameLocator('iframe').locator('#messages').count(), 0);
  await ben.page.goto('about:blank');
  ben.troubles = ben.troubles.filter((trouble) => !/frame-ancestors|status of 403/.test(trouble));
};

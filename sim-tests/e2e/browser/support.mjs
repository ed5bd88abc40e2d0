// A guest asks at a support desk, on a phone, and leaves. The absent owner gets a mail and a webhook, and answers. The guest gets a mail, and
// goes on at a computer. Another guest sees none of it. With SCREENSHOTS=folder, each view is saved there.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { faults } from './accessible.mjs';
import { downloaded } from './downloads.mjs';
import { hubs, PATIENCE } from './people.mjs';

const { LOOP_SINK: SINK, SCREENSHOTS } = process.env;
export const PHONE = { width: 360, height: 740 };
export const DESKTOP = { width: 1280, height: 800 };
/** A hub mails one address at most once in this time. */
const DIGESTS_APART_MS = 60_000;
const QUESTION = 'Do you ship to <b>Mill Lane 7</b>?';

/** The link with these words in a mail that has come, or will. */
export async function linkIn(address, words, link = words) {
  for (const until = Date.now() + DIGESTS_APART_MS + PATIENCE; Date.now() < until; await sleep(200)) {
    const mail = (await (await fetch(`${SINK}/mails`)).json()).findLast(({ to, text }) => to[0] === address && text.includes(words));
    if (mail) {
      return mail.text.split('\n').find((line) => line.startsWith('http') && line.includes(link));
    }
  }
  throw new Error(`${address} has no mail with ${words}`);
}

export async function confirms(someone, address) {
  const page = await someone.page.context().newPage();
  await page.goto(await linkIn(address, 'link.php'));
  // Only the address of an account needs its password.
  for (const field of await page.getByLabel('Password').all()) {
    await field.fill('correct horse');
  }
  await page.getByRole('button').click();
  await page.getByText('Your address is confirmed').waitFor();
  await page.close();
}

/** The view has no fault, and is no wider than the screen. */
export async function isFine(someone, name, sizes = [PHONE, DESKTOP]) {
  for (const size of sizes) {
    await someone.page.setViewportSize(size);
    if (SCREENSHOTS) {
      await someone.page.screenshot({ path: `${SCREENSHOTS}/${name}-${size.width}.png`, fullPage: true });
    }
    assert.deepEqual(await faults(someone), [], `${name}, ${size.width}`);
    assert.ok(await someone.page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), `${name}, ${size.width}`);
  }
}

export async function savesName({ page }, name) {
  await page.locator('#account summary').click();
  await page.locator('#own-name input').fill(name);
  await page.locator('#own-name input').press('Enter');
  await page.locator('#who').filter({ hasText: name }).waitFor({ state: 'attached' });
  await page.locator('#account summary').click();
}

export default async (person) => {
  const [olga, ann, annAtHome, ben] = [await person('Olga'), await person('Ann'), await person('Ann at home'), await person('Ben')];
  const { page } = olga;
  const press = (name) => page.getByRole('button', { name }).first().click();
  const said = (words) => page.locator('#said').filter({ hasText: words }).waitFor();

  await ann.visits('<html lang="en"><title>Shop</title>');
  await page.goto(`${hubs[0]}/sites`);
  await page.locator('#email').fill('olga@example.org');
  await page.locator('#password').fill('correct horse');
  await isFine(olga, 'login');
  await press('Log in');
  await page.locator('#new-name').fill('Tea <shop>');
  await page.locator('#new-origin').fill(ann.page.url());
  await page.getByLabel('Support desk').check();
  await isFine(olga, 'create');
  await press('Make the site');
  await page.locator('#line').waitFor();
  await press('Embed');
  await page.getByRole('heading', { name: 'Your line' }).waitFor();
  await page.getByLabel('Inside the page').check();
  assert.match(await page.locator('#line').inputValue(), /^<div id="chat">.* data-target="#chat"/s);
  await page.getByLabel('Inside the page').uncheck();
  await isFine(olga, 'embed');
  const shop = `<html lang="en"><meta name="viewport" content="width=device-width"><title>Shop</title><main><h1>Shop</h1></main>${await page.locator('#line').inputValue()}`;

  await press('Notifications');
  await page.getByText('You get no mail until').waitFor();
  await confirms(olga, 'olga@example.org');
  // No owner wants so short a wait, so the page does not offer it.
  await page.getByLabel('Wait before a mail').evaluate((select) => select.add(new Option('one second', '1')));
  await page.getByLabel('Wait before a mail').selectOption('1');
  await page.getByRole('button', { name: 'Save' }).last().click();
  await said('Saved.');
  await page.getByLabel('Address of the receiver').fill(`${SINK}/hook/shop`);
  await press('Add the webhook');
  await press('Send a test');
  await said('The test has arrived.');
  const secret = await page.locator('details code').textContent();
  await page.getByText('Deliveries').click();
  await isFine(olga, 'notifications');
  await press('Settings');
  await page.getByLabel('Greeting').fill('Welcome to the tea shop.');
  await press('Save');
  await said('Saved.');
  await isFine(olga, 'settings');
  await page.goto('about:blank');

  await ann.page.setViewportSize(PHONE);
  await ann.visits(shop);
  await ann.page.locator('.opener').click();
  ann.place = ann.page.frameLocator('iframe');
  await ann.place.getByText('Welcome to the tea shop.').waitFor();
  await ann.isCalled('Ann');
  await ann.say(QUESTION);
  await ann.sees('Mill Lane');
  await ann.place.locator('#contact-email').fill('ann@home.example');
  // A hub finds out with its heartbeats that the owner's page has gone.
  await ann.place.locator('#away').waitFor({ timeout: 3 * PATIENCE });
  await isFine(ann, 'guest', [PHONE]);
  await ann.place.locator('#contact-email').press('Enter');
  await ann.place.locator('#contact').getByText('Follow the link in our mail').waitFor();
  const shopPage = ann.page.url();
  await ann.page.goto('about:blank');
  await confirms(ann, 'ann@home.example');

  await page.setViewportSize(PHONE);
  await page.goto(await linkIn('olga@example.org', QUESTION, '/sites#'));
  olga.place = page.frameLocator('.conversation iframe');
  await olga.sees(QUESTION);
  await page.getByRole('link', { name: shopPage }).waitFor();
  assert.equal(await page.title(), '(1) Tea <shop>');
  const events = await (await fetch(`${SINK}/hook/shop`, { method: 'PUT', body: secret })).json();
  assert.deepEqual(events.map(({ body }) => [body.type, body.data.message?.text]), [['test', undefined], ['message.private', QUESTION]]);
  await page.setViewportSize(DESKTOP);
  await savesName(olga, 'Olga');
  await olga.place.locator('#who').filter({ hasText: 'Olga' }).waitFor({ state: 'attached' });
  await isFine(olga, 'answer');
  await olga.say('We **do**, on Mondays.');
  await olga.place.locator('#messages strong').waitFor();

  await annAtHome.page.goto(await linkIn('ann@home.example', 'on Mondays', 'resume='));
  annAtHome.place = annAtHome.page.frameLocator('iframe');
  await annAtHome.place.locator('#resume').waitFor();
  await isFine(annAtHome, 'resume', [DESKTOP]);
  await annAtHome.place.getByRole('button', { name: 'Continue my conversation' }).click();
  assert.match(await annAtHome.item('on Mondays').innerText(), /Olga/);
  assert.equal(annAtHome.page.url(), shopPage);
  await annAtHome.say('Thank you!');
  await olga.item('Thank you!').filter({ hasText: 'Ann' }).waitFor();
  await isFine(annAtHome, 'guest-again', [DESKTOP]);

  await ben.visits(shop);
  await ben.page.locator('.opener').click();
  ben.place = ben.page.frameLocator('iframe');
  await ben.say('Is there green tea?');
  await ben.sees('green tea');
  assert.equal(await ben.place.locator('#messages > li').count(), 1);
  assert.equal(await ben.place.locator('#away').isVisible(), false);
  await page.waitForFunction(() => document.title.startsWith('(2) '));
  await isFine(olga, 'conversation');
  await press('Mark as done');
  await page.getByRole('button', { name: 'Done (1)' }).waitFor();
  await page.emulateMedia({ colorScheme: 'dark' });
  await isFine(olga, 'dark');
  await page.emulateMedia({ colorScheme: 'light' });

  for (const [tab, heading] of [['Bans', 'Banned people'], ['Team', 'Team'], ['Bots', 'Bots'], ['Log', 'Log']]) {
    await page.locator('#tabs').getByRole('button', { name: tab }).click();
    await page.getByRole('heading', { name: heading }).waitFor();
    await isFine(olga, tab.toLowerCase());
  }
  await press('Settings');
  const exported = JSON.parse(await downloaded(page, () => press('Export the site')));
  assert.deepEqual(exported.forums.map(({ messages }) => messages.length), [3, 1]);
};

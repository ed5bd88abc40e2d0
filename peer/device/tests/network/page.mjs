// What two people do on the pages of their devices, in Chromium: Ann shares a paper, Bob finds it and writes to her, and she makes a room
// and deletes it. Carol has a paper, too, and goes in the meantime.
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { launch } from '../../../../sim-tests/e2e/browser/chromium.mjs';

const browser = await launch();
const troubles = [];

// A device's page, as one presses and reads it.
const open = async (address) => {
  const page = await (await browser.newContext({ reducedMotion: 'reduce' })).newPage();
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => troubles.push(error.message));
  page.on('dialog', (question) => question.accept());
  await page.goto(address);
  const of = (text, name, disabled) =>
    page.getByRole('listitem').filter({ hasText: text }).getByRole('button', { name, exact: true, disabled });
  return {
    press: (name) => page.getByRole('button', { name, exact: true, disabled: false }).press('Enter'),
    pressFor: (text, name) => of(text, name, false).press('Enter'),
    cannot: (text, name) => of(text, name, true).waitFor(),
    fill: (label, text) => page.getByLabel(label, { exact: true }).fill(text),
    check: (label) => page.getByLabel(label, { exact: true }).check(),
    select: (label, text) => page.getByLabel(label, { exact: true }).selectOption({ label: text }),
    say: async (text) => {
      await page.getByLabel('Message', { exact: true }).fill(text);
      await page.getByLabel('Message', { exact: true }).press('Enter');
    },
    sees: (text) => page.getByText(text).first().waitFor(),
    isIn: (room) => page.getByRole('heading', { name: room, exact: true }).waitFor(),
    element: (text) => page.getByText(text).first().elementHandle(),
    greys: (text) => page.locator('li.away', { hasText: text }).waitFor(),
    lacks: (text) => page.getByRole('listitem').filter({ hasText: text }).waitFor({ state: 'hidden' }),
    leave: () => page.goto('about:blank'),
    comeBack: () => page.goto(address),
    upload: (path) => page.locator('#files').setInputFiles(path),
    unfold: (text) => page.locator('summary', { hasText: text }).press('Enter'),
  };
};

const [ann, bob] = await Promise.all(process.argv.slice(2).map(open));
await ann.press('Repository');
await ann.upload(fileURLToPath(new URL('flow.pdf', import.meta.url)));
await ann.press('Edit');
await ann.fill('Title', 'On rivers');
await ann.press('Save');
await ann.sees('On rivers');

await bob.press('Explore');
await bob.fill('Title, author, topic or colleague', 'on rivers');
await bob.pressFor('On rivers', 'Get a copy');
await bob.sees('In your repository');
await bob.press('People');
await bob.sees('Carol');
await bob.fill('Name or topic', 'rivers ann');
await bob.lacks('Carol');
await bob.pressFor('Ann', 'Show e-mail');
await bob.sees('Ann@example.org');
await bob.pressFor('Ann', 'Chat');
await ann.leave();
await bob.say('Where does the sand go?');
await bob.sees('· sent');

await ann.comeBack();
await ann.sees('new messages');
await ann.press('Chats');
await ann.press('Bob');
await ann.sees('Where does the sand go?');
await ann.unfold('New room');
for (const room of ['Clay', 'Sand']) {
  await ann.fill('Name', room);
  await ann.check('Bob');
  await ann.press('Create the room');
  await ann.isIn(room);
}
await ann.sees('made by you');
await ann.say('Welcome');
await bob.press('Sand');
await bob.sees('Welcome');
const welcome = await bob.element('Welcome');
await ann.say('Take a seat');
await bob.sees('Take a seat');
assert.ok(await welcome.evaluate((one) => one.isConnected), 'a screen reader reads what is new, and not all of it again');
await ann.unfold('Members');
await ann.pressFor('Bob', 'Remove');
await bob.sees('You were removed');
await ann.say('Without Bob');
await ann.select('Colleague to add', 'Bob');
await ann.press('Add');
await bob.sees('Without Bob');
await bob.sees('Ann added you');
await ann.press('Delete the room'); // the one that is open, and not the one before
await bob.sees('This room is deleted');
await bob.unfold('Archive');
await bob.press('Sand');
await bob.sees('Welcome');

await bob.press('Explore');
await bob.fill('Title, author, topic or colleague', 'mud');
await bob.sees('Nobody who has it is online now');
await bob.greys('mud');
await bob.cannot('mud', 'Get a copy');
await bob.press('People');
await bob.unfold('Passphrase of this device');
await bob.fill('New passphrase', 'an old riverbed');
await bob.fill('Repeat it', 'an old riverbed');
await bob.press('Set passphrase');
await bob.sees('loop-device asks for your passphrase');

await browser.close();
assert.deepEqual(troubles, []);

// An operator takes a message down by its link. Ann sets how long her forum keeps messages, downloads her data, and deletes her account.
// Ben, who has none, removes what he has written.
import assert from 'node:assert/strict';
import { operators, TOKEN } from './people.mjs';

const said = (someone, hasText) => someone.place.locator('#settings-said').filter({ hasText }).waitFor();

async function takeDown(operator, link) {
  const { page } = operator;
  await page.goto(operators);
  await page.locator('#token').fill(TOKEN);
  await page.locator('#token').press('Enter');
  await page.locator('nav').getByText('Erasure').click();
  await page.locator('#erase-what').fill(link);
  await page.locator('#erase-what').press('Enter');
  await page.locator('#erase-said').filter({ hasText: /would erase 1 message.*an insult/ }).waitFor();
  await page.locator('#erase-confirm').click();
  await page.locator('#erase-said').filter({ hasText: /^Erased/ }).waitFor();
  await page.locator('#erasure-log').filter({ hasText: /message \d+ in “(?!Forum \d)/ }).waitFor({ state: 'attached' });
  await page.locator('#scrub').click();
  await page.locator('#erase-said').filter({ hasText: /^Every hub/ }).waitFor();
}

async function erasesSelf(someone, title) {
  await someone.comesToFront();
  await someone.place.locator('#erase-title').filter({ hasText: title }).click();
  await someone.place.locator('#erase-form button').click();
  await said(someone, /has been deleted|still being deleted/);
  await someone.place.locator('#my-data').waitFor({ state: 'hidden' });
  await someone.place.locator('#settings-close').click();
}

export default async (person, { email }) => {
  const [ann, ben, operator] = [await person('Ann'), await person('Ben'), await person('the operator')];
  await ann.open(1);
  await ann.say('words of Ann');
  await ann.sees('words of Ann');
  await ann.logIn(email('ann'), 'a long password of hers');
  await ann.claimsForum();
  await ben.open(2);
  await ben.say('an insult');
  await ben.say('words of Ben');
  await ann.sees('words of Ben');

  await ann.pointsAt('an insult');
  const link = await ann.item('an insult').locator('.permalink').evaluate((anchor) => anchor.href);
  await operator.comesToFront();
  await operator.page.goto(link);
  await operator.page.locator('.message:focus').filter({ hasText: 'an insult' }).waitFor();
  await takeDown(operator, link);
  await ann.seesNoMore('an insult');

  await ann.comesToFront();
  await ann.place.locator('#settings-open').click();
  await ann.place.locator('#retention').fill('30');
  assert.equal(await ann.place.locator('#retention-form').evaluate((form) => form.checkValidity()), false, 'not without her consent');
  await ann.place.locator('#expiry').check();
  await ann.place.locator('#retention').press('Enter');
  await said(ann, 'Saved.');
  await ann.page.reload();
  await ann.place.locator('#settings-open').click();
  await ann.place.locator('#retention').waitFor();
  assert.equal(await ann.place.locator('#retention').inputValue(), '30');

  // Not every driver hands over a download.
  await ann.page.evaluate(() => {
    const { createObjectURL } = URL;
    URL.createObjectURL = (file) => createObjectURL(window.saved = file);
  });
  await ann.place.locator('#export').click();
  await said(ann, 'Done.');
  const data = JSON.parse(await ann.page.evaluate(() => window.saved.text()));
  assert.deepEqual([data.email, data.forums.flatMap(({ messages }) => messages.map(({ text }) => text))], [email('ann').toLowerCase(), ['words of Ann']]);
  await erasesSelf(ann, 'Delete my account');
  await ben.seesNoMore('words of Ann');

  await ben.comesToFront();
  await ben.place.locator('#settings-open').click();
  await erasesSelf(ben, 'Delete all that I have written');
  await ann.seesNoMore('words of Ben');
  await ben.say('a new beginning');
  await ann.sees('a new beginning');
};

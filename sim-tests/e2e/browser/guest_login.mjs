// In a public chat, a guest logs in to an account that exists. What was written comes along, unless they say that it is not theirs.
import assert from 'node:assert/strict';
import { clientOf, PASSWORD } from './api.mjs';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';
import { hasForgotten } from './traces.mjs';
import { edits, eventually, hasSentAll, isAccessible, logsInAfterWriting, sessionOf, textsFor, whispers } from './visitor.mjs';

const GREETING = 'hello, this is Ben';

/** A guest writes a comment and a private message, gets an answer, and begins a draft. */
async function writesAsGuest(someone, ben, whose) {
  await someone.open(1);
  await someone.say(`comment of ${whose}`);
  await whispers(someone, GREETING, `secret from ${whose}`);
  await hasSentAll(someone);
  const { user_id: user } = await clientOf(hubs[0]).api(await sessionOf(someone), 'me');
  await ben.says(`secret for ${whose}`, { to: user });
  await someone.sees(`secret for ${whose}`);
  await someone.fills(`secret draft of ${whose}`);
}

async function erasesAccount({ place }) {
  await place.locator('#settings-open').click();
  await place.locator('#erase-title').click();
  await place.locator('#erase-form button').click();
  await place.locator('#settings-said').filter({ hasText: /has been deleted|still being deleted/ }).waitFor();
}

export default async (person, { forum, email }) => {
  const address = email('ann');
  await clientOf(hubs[0]).account(address);
  const ben = await Program.arrive(hubs[0], forum);
  await ben.says(GREETING, { name: 'Ben' });

  const library = await person('Ann in a library');
  await writesAsGuest(library, ben, 'a stranger');
  const strangersSession = await sessionOf(library);
  await logsInAfterWriting(library, address, PASSWORD, false);
  await library.sees('comment of a stranger');
  await hasForgotten(library, ['secret ', strangersSession]);
  assert.equal(await library.place.locator('#messages .mine').count(), 0);

  const home = await person('Ann at home');
  await writesAsGuest(home, ben, 'Ann');
  await home.place.locator('#settings-open').click();
  await home.place.getByLabel('What was written here without a login is mine').waitFor();
  await isAccessible(home, 'the question of a login');
  await home.place.locator('#settings-close').click();
  await logsInAfterWriting(home, address, PASSWORD, true);
  await home.sees('secret for Ann');
  assert.equal(await home.place.locator('#message').inputValue(), 'secret draft of Ann');

  // They are the account's on each device, also if the page learns that after it has drawn them.
  await library.page.goto('about:blank');
  const release = await library.holdsBack(/\/session\?.*passcode=/);
  await library.open(1);
  await library.sees('secret for Ann');
  release();
  await eventually(async () => {
    assert.deepEqual(await library.place.locator('#messages .mine .words').allTextContents(), ['comment of Ann', 'secret from Ann']);
  });
  await edits(library, 'comment of Ann', 'later comment of Ann');
  await home.sees('later comment of Ann');

  // The page of sites asks the same question.
  const office = await person('Ann at work');
  await office.open(1);
  await office.say('comment from work');
  await hasSentAll(office);
  await office.page.goto(`${hubs[0]}/sites`);
  await office.page.getByLabel('What was written here without a login is mine').check();
  await office.page.locator('#email').fill(address);
  await office.page.locator('#password').fill(PASSWORD);
  await office.page.locator('#password').press('Enter');
  await office.page.locator('#account').waitFor();

  await erasesAccount(home);
  await hasForgotten(home, ['secret ', address]);
  await eventually(async () => {
    const ofGuests = (await textsFor(ben)).filter((text) => /^(later |comment |secret from )/.test(text));
    assert.deepEqual(ofGuests, ['comment of a stranger', 'secret from a stranger']);
  });
};

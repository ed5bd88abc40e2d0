// A guest of a public chat logs in, there or on another page. What was written comes along, unless they say that it is not theirs.
import assert from 'node:assert/strict';
import { clientOf, PASSWORD } from './api.mjs';
import { Line } from './line.mjs';
import { hubs, Person } from './people.mjs';
import { Program } from './program.mjs';
import { hasForgotten } from './traces.mjs';
import { edits, eventually, hasSentAll, isAccessible, logsInAfterWriting, sessionOf, textsFor, waitingAt, whispers } from './visitor.mjs';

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

/** Gives a browser the session of a guest who has got a private message. Resolves with a check that its next person cannot read that. */
async function hasFormerGuest(someone, ben) {
  const { api, guest } = clientOf(hubs[0]);
  const session = await guest();
  await new Program(hubs[0], someone.forum, { 'loop-session': session }).says('a former guest was here');
  await ben.says('for the former guest', { to: (await api(session, 'me')).user_id });
  await someone.page.context().addCookies([{ name: 'ses', value: session, url: hubs[0] }]);
  return async () => {
    const next = await someone.page.evaluate(() => JSON.parse(localStorage['loop-chat/session']));
    const texts = await textsFor(new Program(hubs[0], someone.forum, { 'loop-session': next }));
    assert.ok(!texts.includes('for the former guest'), `${someone.name} reads the former guest's private message`);
  };
}

async function logsInToSites({ page }, address) {
  await page.locator('#email').fill(address);
  await page.locator('#password').fill(PASSWORD);
  await page.locator('#password').press('Enter');
  await page.locator('#account').waitFor();
}

/** A new account would keep the guest's user, so it must leave a guest whom nobody has claimed. */
async function signsUpAfterGuest(someone, ben, address) {
  const hasLeftGuest = await hasFormerGuest(someone, ben);
  await someone.page.goto(`${hubs[0]}/sites`);
  await someone.page.locator('#guest-along').uncheck();
  await logsInToSites(someone, address);
  await hasLeftGuest();
}

/** Another page hands a login over, so no form asks who the guest was. */
async function isHandedNewAccount(someone, ben, address) {
  const hasLeftGuest = await hasFormerGuest(someone, ben);
  await someone.visits('<title>Dashboard</title>');
  const opened = someone.page.context().waitForEvent('page');
  await someone.page.evaluate(([url, credentials]) => {
    window.addEventListener('message', ({ source }) => source.postMessage(credentials, '*'));
    window.open(url);
  }, [`${hubs[0]}/sites#site/welcome`, { email: address, password: PASSWORD }]);
  someone.page = await opened;
  await someone.page.locator('#account').waitFor();
  await hasLeftGuest();
}

/** The guest has written in a public chat only, and the next person logs in at a desk. */
async function logsInAtDeskAfterGuest(someone, ben, address, desk) {
  const hasLeftGuest = await hasFormerGuest(someone, ben);
  const atDesk = new Person(someone.page, desk, someone.name);
  await atDesk.page.goto(atDesk.address(1));
  await atDesk.place.locator('#greeting').waitFor();
  await logsInAfterWriting(atDesk, address, PASSWORD, false);
  await hasLeftGuest();
}

/** A guest's first post waits, so the hub has no user for them yet. The next person logs in on another forum's page. */
async function logsInAfterUnsentPost(someone, ben, address) {
  const line = await Line.of(someone);
  await someone.open();
  line.drops();
  await someone.say('unsent words of a stranger');
  await waitingAt(someone).filter({ hasText: 'Waiting to be sent' }).waitFor();
  await someone.page.goto('about:blank');

  const { forum } = someone;
  line.mend();
  someone.forum = `${forum}_other`;
  await someone.open();
  await logsInAfterWriting(someone, address, PASSWORD, false);
  await hasForgotten(someone, ['unsent words']);

  someone.forum = forum;
  await someone.open();
  await someone.say('own words');
  await hasSentAll(someone);
  assert.deepEqual((await textsFor(ben)).filter((text) => text.includes(' words')), ['own words']);
}

export default async (person, { forum, email }) => {
  const { api, account } = clientOf(hubs[0]);
  const address = email('ann');
  await account(address);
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
  await logsInToSites(office, address);

  await erasesAccount(home);
  await hasForgotten(home, ['secret ', address]);
  await eventually(async () => {
    const ofGuests = (await textsFor(ben)).filter((text) => /^(later |comment |secret from )/.test(text));
    assert.deepEqual(ofGuests, ['comment of a stranger', 'secret from a stranger']);
  });

  const { sites: [desk] } = await api(await account(email('owner')), 'site', { action: { create: { name: 'Shop', desk: true } } });
  await signsUpAfterGuest(await person('Cai'), ben, email('cai'));
  await isHandedNewAccount(await person('Dee'), ben, email('dee'));
  await logsInAtDeskAfterGuest(await person('Eve'), ben, email('cai'), `${desk.id}/chat`);
  await logsInAfterUnsentPost(await person('Fay'), ben, email('cai'));
};

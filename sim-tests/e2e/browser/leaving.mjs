// One browser has a row of people, whose sessions end in different ways. Each time the page says so, keeps nothing of them, and posts
// nothing of theirs as a guest's.
import assert from 'node:assert/strict';
import { clientOf, PASSWORD } from './api.mjs';
import { isAction, Line, reconnect } from './line.mjs';
import { hubs, Person } from './people.mjs';
import { Program } from './program.mjs';
import { hasForgotten, tracesOf } from './traces.mjs';
import { eventually, hasSentAll, inSessionOf, isAccessible, logsOut, sessionOf, textsFor, waitingAt, whispers } from './visitor.mjs';

const GREETING = 'hello, this is Ben';
const { api, account } = clientOf(hubs[0]);

const isToldOfLogout = ({ place }) => place.getByText('You are logged out.').waitFor();

async function changePasswordElsewhere(address) {
  const fields = { 'email-opt': address, pd: PASSWORD, newpd: 'another long password', ses: await account(address) };
  const answer = await fetch(`${hubs[0]}/confirm.php`, { method: 'POST', body: new URLSearchParams(fields) });
  assert.match(await answer.text(), /LOGGED_IN/);
}

/** Each of these ends the session of somebody who is logged in, and waits until their page has said so. */
const ENDINGS = {
  here: logsOut,

  async tab(someone) {
    const tab = new Person(await someone.page.context().newPage(), someone.forum, 'another tab');
    await tab.page.goto(someone.address());
    await logsOut(tab);
    await isToldOfLogout(someone);
    await isAccessible(someone, 'the notice after a logout');
    await tab.page.close();
  },

  async password(someone, { address }) {
    await changePasswordElsewhere(address);
    await isToldOfLogout(someone);
  },

  async erasure(someone, { address }) {
    await api(await account(address), 'site', { action: { erase_self: {} } });
    await isToldOfLogout(someone);
  },

  /** The page hears nothing of the new password, until it posts. */
  async unnoticed(someone, { address, line, secret }) {
    line.drops();
    await changePasswordElsewhere(address);
    await someone.say(secret('too late'));
    const refusal = someone.page.waitForResponse((response) => response.url().includes('/messages?') && response.request().method() === 'POST');
    line.drops((request) => !isAction(request));
    assert.equal((await refusal).ok(), false);
    await reconnect(someone, line);
    await isToldOfLogout(someone);
    await someone.place.getByText('What was not sent has been discarded.').waitFor();
  },

  async outage(someone, { address, line, secret }) {
    const session = await sessionOf(someone);
    line.drops();
    await someone.say(secret('unsent'));
    await waitingAt(someone).filter({ hasText: 'Waiting to be sent' }).waitFor();
    await someone.place.locator('#settings-open').click();
    await someone.place.locator('#unsent-warning').waitFor();
    await isAccessible(someone, 'the warning of unsent messages');
    await someone.place.locator('#settings-close').click();
    await logsOut(someone);
    assert.deepEqual(await tracesOf(someone, [secret(''), address, session]), []);
    assert.equal((await api(session, 'me')).email, address, 'the hub has heard nothing yet');

    // The logout outlasts its page.
    await someone.page.goto('about:blank');
    line.mend();
    await someone.open();
  },
};

/** Logs in, and leaves private things in each view. Resolves with the markers by which those are found. */
async function settleIn(someone, ben, { address, secret }) {
  await someone.logIn(address, PASSWORD);
  await someone.isCalled(secret('name'));
  await whispers(someone, GREETING, secret('question'));
  await hasSentAll(someone);
  const session = await sessionOf(someone);
  await ben.says(secret('answer'), { to: (await api(session, 'me')).user_id });
  await someone.sees(secret('answer'));
  await someone.looksFor(secret('answer'));
  await someone.place.locator('#found > li').waitFor();
  await someone.place.locator('#search-close').click();
  await someone.item(GREETING).locator('.author').press('Enter');
  await someone.fills(secret('draft'));
  await eventually(async () => assert.ok((await tracesOf(someone, [secret('draft')])).some((trace) => trace.startsWith('local storage'))));
  return [secret(''), address, session];
}

/** In a website's pop-up, the session ends in the middle of a sentence. Whoever types on without looking up posts nothing. */
async function typesOn(someone, ben, address) {
  await someone.visits(`<html lang="en"><title>Shop</title><script src="${hubs[0]}/embed.js" data-forum="${someone.forum}" async></script>`);
  await someone.opensChat();
  await someone.logIn(address, PASSWORD);
  await someone.type('the first half');
  await changePasswordElsewhere(address);
  await isToldOfLogout(someone);
  await someone.page.keyboard.type('half');
  await someone.page.keyboard.press('Enter');
  await isToldOfLogout(someone);

  await someone.say('knowingly as a guest');
  await eventually(async () => assert.equal((await textsFor(ben)).at(-1), 'knowingly as a guest'));
  assert.deepEqual((await textsFor(ben)).filter((text) => text.includes('half')), []);
}

export default async (person, { forum, email }) => {
  const ben = await Program.arrive(hubs[0], forum);
  await ben.says(GREETING, { name: 'Ben' });
  const someone = await person('whoever is at the browser');
  const line = await Line.of(someone);
  await someone.open();

  for (const [way, end] of Object.entries(ENDINGS)) {
    console.log(`the session ends by: ${way}`);
    const visit = { address: email(way), line, secret: (what) => `secret-${way}-${what}` };
    const markers = await settleIn(someone, ben, visit);
    const former = await inSessionOf(someone);
    await end(someone, visit);
    await eventually(async () => assert.deepEqual(await textsFor(former), [GREETING], 'the hub has ended the session'));
    await someone.sees(GREETING);
    await hasForgotten(someone, markers);
  }
  const unexpected = (await textsFor(ben)).filter((text) => text !== GREETING && !/-(question|answer)$/.test(text));
  assert.deepEqual(unexpected, [], 'no draft and no waiting message was posted');

  await typesOn(await person('a customer'), ben, email('customer'));
};

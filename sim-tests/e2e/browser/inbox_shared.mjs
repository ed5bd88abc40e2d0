// A shop's computer has a bad line, and several people use it. Its inbox drops nothing that they did, and forgets whoever has left.
// With SCREENSHOTS=folder, each view is saved there.
import assert from 'node:assert/strict';
import { clientOf, PASSWORD } from './api.mjs';
import { act } from './conversation.mjs';
import { customer, draftOf, logsIn, MAX, OLGA, opens, openShop, recordAlerts } from './inbox.mjs';
import { hubs, PATIENCE } from './people.mjs';
import { DESKTOP, isFine, savesName } from './support.mjs';

const { api, guest } = clientOf(hubs[0]);

const sessionOf = (page) => page.evaluate(() => JSON.parse(localStorage.getItem('loop-chat/session')));
const textsOf = async (someone) => (await someone.reads()).map(({ text }) => text);
const MESSAGES = /api\/v1\/messages/;
const cutsWrites = (page) => page.route(MESSAGES, (route) => (route.request().method() === 'GET' ? route.continue() : route.abort()));

async function changesOnABadLine({ olga, desk }) {
  const { page } = olga;
  const kim = await customer(desk, 'Kim');
  await kim.writes('Is there jasmine?');
  await opens(olga, 'jasmine');
  await olga.saysAll(['None left', 'On Mondai']);
  await olga.sees('On Mondai');
  await cutsWrites(page);
  await act(olga, 'None left', 'delete');
  await olga.item('None left').locator('#actions .delete').click();
  await act(olga, 'On Mondai', 'edit');
  await olga.say('On Monday');
  await act(olga, 'jasmine', 'react');
  await olga.place.locator('#picker [value="🎉"]').click();
  await olga.say('See you then');
  await opens(olga, 'green tea');
  await page.locator('#unsent').filter({ hasText: /Kim.*Delete this message.*None left.*Change a message to.*On Monday.*React with 🎉.*jasmine.*See you then/ }).waitFor();
  await page.locator('.row').filter({ hasText: /Kim.*Not sent yet.*Delete this message.*None left/ }).waitFor();
  await isFine(olga, 'unsent-changes');
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.goto(`${hubs[0]}/sites?lang=ar#${desk.id}`);
  await page.locator('#unsent').filter({ hasText: 'On Monday' }).waitFor();
  await isFine(olga, 'arabic-unsent-changes');
  await page.emulateMedia({ colorScheme: 'light' });

  await page.unroute(MESSAGES);
  await page.locator('#unsent').waitFor({ state: 'hidden' });
  assert.deepEqual(await textsOf(kim), ['See you then', 'On Monday', 'Is there jasmine?']);
  assert.equal((await kim.reads()).at(-1).reactions[0].emoji, '🎉');
}

/** Release 1.0.0 has stored these, 13 minutes ago. Two visitors get the same answer, and only one of them has arrived. */
async function sendsWhatAnOlderReleaseStored({ olga, club }) {
  const { page } = olga;
  const forum = `${club.id}/chat`;
  const [lea, mo] = [await customer(club, 'Lea'), await customer(club, 'Mo')];
  await lea.writes('May I bring a friend?');
  await mo.writes('May I bring a dog?');
  const { conversations } = await club.act({ list_conversations: {} });
  const [toLea, toMo] = ['Lea', 'Mo'].map((visitor) => conversations.find(({ name }) => name === visitor));
  const ses = await sessionOf(page);
  const author = (await api(ses, 'me')).user_id;
  await api(ses, 'messages', { forum, text: 'Of course', to: toLea.user_id });

  const triedAt = Date.now() - 13 * 60_000;
  const keyOf = ({ id }, name) => `loop-chat/${forum}/${id}/${name}`;
  const waiting = (number, to, words, isTried) => [keyOf(to, `waiting/${number}`), {
    envelope: { site: club.id, conversation: to.id, forum, name: to.name, author },
    number: String(number), sid: '', words, isPrivate: true, fields: [['message', words], ['whisper_to', `192.0.2.1:${to.user_id}`], ['ses', ses]],
    writtenAt: triedAt + number, triedAt: isTried ? triedAt : 0, heldFor: 0, refusal: '', hasFailed: true, isDone: false,
  }];
  await page.goto(`${hubs[0]}/hubs.json`);
  await page.evaluate((entries) => entries.forEach(([key, value]) => localStorage.setItem(key, JSON.stringify(value))), [
    waiting(1, toLea, 'Of course', true), waiting(2, toLea, 'Or two', false), waiting(3, toMo, 'Of course', true), waiting(4, toMo, 'On a lead', false),
    [keyOf(toMo, 'draft'), { text: 'And no cats', whisperTo: null, pictures: [] }], [`loop-sites/own-password/${OLGA}`, true],
  ]);
  await page.goto(`${hubs[0]}/sites?lang=en#${club.id}`);
  await page.waitForFunction(() => !Object.keys(localStorage).some((key) => key.includes('/waiting/')));
  assert.deepEqual((await textsOf(lea)).slice(0, 3), ['Or two', 'Of course', 'May I bring a friend?']);
  assert.deepEqual((await textsOf(mo)).slice(0, 3), ['On a lead', 'Of course', 'May I bring a dog?']);
  await opens(olga, 'bring a dog');
  assert.equal(await draftOf(olga), 'And no cats');
  await page.locator('#tabs [value=setup]').click();
  await page.locator('#step-password.done').waitFor();
}

async function moderatesOnABadLine({ olga, desk, club }) {
  const { page } = olga;
  const forum = `${club.id}/chat`;
  const { id } = await (await customer(club, 'Ned')).writes('Coffee is better', { to_staff: false });
  await api(await guest(), 'site', { forum, action: { report: { message_id: id, reason: 'rude' } } });
  await page.goto(`${hubs[0]}/sites?lang=en#${club.id}/moderation`);
  const item = page.locator('.moderation li').filter({ hasText: 'Coffee is better' });
  await cutsWrites(page);
  await item.getByRole('button', { name: 'Delete this message' }).click();
  await page.locator('#said.error').filter({ hasText: 'Try again' }).waitFor();
  await page.unroute(MESSAGES);
  await page.locator('#said').filter({ hasText: /^The connection is back/ }).waitFor();
  await item.getByRole('button', { name: 'Delete this message' }).click();
  await item.waitFor({ state: 'detached' });
  assert.ok(!(await api('', `messages?forum=${forum}`)).messages.some((message) => message.id === id));
  await page.locator('#site').selectOption(desk.id);
  await page.locator('.row').filter({ hasText: 'green tea' }).waitFor();
}

/** The page shows its login form and this sentence. Neither it nor the browser's storage has anything of the team or of its visitors. */
async function hasForgotten(page, sentence, sites) {
  await page.locator('#login').waitFor();
  await page.locator('#said').filter({ hasText: sentence }).waitFor();
  const all = await page.evaluate(() => [
    document.title, document.body.outerHTML, ...[...document.querySelectorAll('input')].map(({ value }) => value),
    JSON.stringify(localStorage), document.cookie, window.location.href,
  ].join('\n'));
  const markers = new RegExp(`Olga|Max\\b|tea\\.example|Mill Lane|Tea Club|Sam Sample|green tea|Half an answer|And no cats|never sent|${PASSWORD}|#(${sites.map(({ id }) => id).join('|')})`, 'i');
  assert.equal(markers.exec(all)?.[0], undefined);
}

async function opensTab(page, address) {
  const tab = await page.context().newPage();
  tab.setDefaultTimeout(PATIENCE);
  await tab.goto(address);
  return tab;
}

async function leavesWithoutTheHub({ olga, desk, club }) {
  const { page } = olga;
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.goto(`${hubs[0]}/sites?lang=ar#${desk.id}`);
  await opens(olga, 'green tea');
  assert.ok(await page.evaluate(() => /Half an answer/.test(JSON.stringify(localStorage))));

  const session = await sessionOf(page);
  const otherTab = await opensTab(page, `${hubs[0]}/sites?lang=en#${club.id}`);
  await otherTab.locator('.row').first().waitFor();
  await olga.comesToFront();
  const isOfHub = ({ origin }) => origin === hubs[0];
  await page.context().route(isOfHub, (route) => route.abort());
  await page.locator('#account summary').click();
  await page.locator('#logout').click();
  await hasForgotten(page, /./, [desk, club]);
  await hasForgotten(otherTab, 'You are logged out.', [desk, club]);
  await isFine(olga, 'arabic-logged-out');
  await otherTab.close();

  assert.ok((await api(session, 'me')).user_id, 'the hub has not heard of it yet');
  await page.context().unroute(isOfHub);
  await page.waitForFunction(() => !Object.keys(localStorage).some((key) => key.includes('/logout/')));
  assert.equal((await api(session, 'me')).user_id, 0);
}

async function forgetsAGuestAtALogin({ olga, club }) {
  const { page } = olga;
  await page.emulateMedia({ colorScheme: 'light' });
  const chat = await opensTab(page, `${hubs[0]}/search-secure.php?uniqueFeedbackId=${club.id}/chat&lang=en`);
  await chat.locator('#message:enabled').fill('A guest was here');
  await chat.locator('#message').press('Enter');
  await chat.locator('#messages .mine').filter({ hasText: 'A guest was here' }).waitFor();
  await chat.locator('#message').fill('A guest’s draft');
  await chat.waitForFunction(() => JSON.stringify(localStorage).includes('A guest’s draft'));
  await logsIn(olga, OLGA, `?lang=en#${club.id}`);
  await chat.bringToFront();
  await chat.locator('#who').filter({ hasText: 'Olga' }).waitFor({ state: 'attached' });
  assert.equal(await chat.locator('#message').inputValue(), '');
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(localStorage)), /A guest/);
  return chat;
}

async function leavesInAChat(day) {
  const { olga: { page }, desk, club } = day;
  const chat = await forgetsAGuestAtALogin(day);
  await page.evaluate(recordAlerts);
  await page.evaluate(() => { document.hasFocus = () => false; });
  await day.olga.comesToFront();
  await page.locator('#account summary').click();
  await page.getByLabel('Show a notification').check();
  await (await customer(club, 'Pia')).writes('Is anybody there?');
  await page.waitForFunction(() => window.alerts.some((alert) => alert.startsWith('Tea Club: ')));

  await chat.bringToFront();
  await chat.locator('#settings-open').click();
  await chat.locator('#logout').click();
  await hasForgotten(page, 'You are logged out.', [desk, club]);
  assert.ok((await page.evaluate(() => window.alerts)).includes('closed Tea Club'));
  await chat.close();
}

/** Max chooses a new password in a second tab, which his first tab follows. On Olga's computer, that ends his session. */
async function choosesANewPassword({ olga: shared, max, desk, club }) {
  await logsIn(shared, MAX, `?lang=en#${desk.id}`);
  await opens(shared, 'green tea');
  await cutsWrites(shared.page);
  await shared.say('This is never sent');
  await shared.page.locator('.row').filter({ hasText: 'Not sent yet' }).waitFor();
  await shared.fills('Neither is this, which is never sent');

  await logsIn(max, MAX, `#${desk.id}`);
  await opens(max, 'green tea');
  await max.fills('Yes, since today');
  const tab = await opensTab(max.page, `${hubs[0]}/sites?lang=en#${desk.id}`);
  await tab.locator('#tabs [value=setup]').click();
  await tab.locator('#step-password summary').click();
  await tab.locator('#step-password [autocomplete=current-password]').fill(PASSWORD);
  await tab.locator('#step-password [autocomplete=new-password]').fill('another long password');
  await tab.locator('#step-password [autocomplete=new-password]').press('Enter');
  await tab.locator('#step-password.done').waitFor();
  await tab.close();

  await hasForgotten(shared.page, 'You are logged out. What was not sent has been discarded.', [desk, club]);
  await isFine(shared, 'logged-out');
  await max.comesToFront();
  await max.place.locator('#send').click();
  await max.sees('Yes, since today');
}

export default async (person) => {
  const [desk, club] = await openShop();
  const day = { olga: await person('Olga'), max: await person('Max'), desk, club };
  await (await customer(desk, 'Sam Sample')).writes('Is the green tea back?');
  await day.olga.page.setViewportSize(DESKTOP);
  await logsIn(day.olga, OLGA, `#${desk.id}`);
  await savesName(day.olga, 'Olga');
  await opens(day.olga, 'green tea');
  await day.olga.fills('Half an answer');
  for (const part of [changesOnABadLine, sendsWhatAnOlderReleaseStored, moderatesOnABadLine, leavesWithoutTheHub, leavesInAChat, choosesANewPassword]) {
    await part(day);
  }
};

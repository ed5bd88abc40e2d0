// A shop's day. Olga, at a computer, and Max, on a German phone, answer at a desk and in a public chat. Customers write through the API.
// With SCREENSHOTS=folder, each view is saved there.
import assert from 'node:assert/strict';
import { clientOf, PASSWORD } from './api.mjs';
import { act } from './conversation.mjs';
import { FIREFOX, hubs, PATIENCE } from './people.mjs';
import { token } from './site.mjs';
import { confirms, DESKTOP, isFine, linkIn, PHONE, savesName } from './support.mjs';

const [OLGA, MAX] = ['olga@tea.example', 'max@tea.example'];

const { api, guest, account } = clientOf(hubs[0]);

async function customer(site, name, session) {
  const [own, forum] = [session ?? await guest(), `${site.id}/chat`];
  return {
    writes: (text, more) => api(own, 'messages', { forum, name, text, to_staff: true, page_url: 'https://tea.example/pots', ...more }),
    reads: async () => (await api(own, `messages?forum=${forum}`)).messages ?? [],
    likes: ({ id }) => api(own, `messages/${id}/reactions/👍?forum=${forum}`, undefined, 'PUT'),
    shows: (email) => api(own, 'site', { forum, action: { leave_address: { email, show: true } } }),
    status: async () => (await api(own, 'site', { forum, action: { status: {} } })).status,
  };
}

async function openShop() {
  const [olga, max] = [await account(OLGA), await account(MAX)];
  const sites = [];
  for (const [name, desk] of [['Mill Lane Tea', true], ['Tea Club', false]]) {
    const [site] = (await api(olga, 'site', { action: { create: { name, desk } } })).sites;
    site.act = (action, session = olga) => api(session, 'site', { site: site.id, action });
    await site.act({ configure: { name, origins: ['https://tea.example'], allow_floods: true } });
    await site.act({ accept_invitation: { token: (await site.act({ invite_moderator: {} })).token } }, max);
    sites.push(site);
  }
  return sites;
}

export async function logsIn(someone, address, place) {
  const { page } = someone;
  await someone.comesToFront();
  await page.goto(`${hubs[0]}/sites${place}`);
  await page.locator('#email').fill(address);
  await page.locator('#password').fill(PASSWORD);
  await page.locator('#password').press('Enter');
  await page.locator('.inbox').waitFor();
  someone.place = page.frameLocator('.conversation iframe');
}

/** Opens the conversation whose row has these words, and waits for them in the chat. */
export async function opens(someone, words) {
  await someone.comesToFront();
  await someone.page.locator('.row').filter({ hasText: words }).click();
  await someone.item(words).first().waitFor();
}

const sessionOf = (page) => page.evaluate(() => JSON.parse(localStorage.getItem('loop-chat/session')));
const hasTitle = ({ page }, title) => page.waitForFunction((wanted) => document.title === wanted, title);
const draftOf = ({ place }) => place.locator('#message:enabled').inputValue();

async function answersInTheChat({ olga, desk, ann }) {
  await hasTitle(olga, '(1) Mill Lane Tea');
  await opens(olga, 'Which pots');
  await olga.say('A red pot');
  await olga.sees('A red pot');
  await hasTitle(olga, 'Mill Lane Tea');
  assert.equal((await ann.reads())[0].author.name, desk.settings.name);
  await olga.place.locator('#who').filter({ hasText: desk.settings.name }).waitFor({ state: 'attached' });
  assert.equal(await olga.place.locator('#who').textContent(), desk.settings.name);
  await isFine(olga, 'nameless');
  await savesName(olga, 'Olga');
  await olga.place.locator('#who').filter({ hasText: 'Olga' }).waitFor({ state: 'attached' });
  await olga.say('A blue pott');
  await olga.sees('A blue pott');
  const [blue, red] = await ann.reads();
  assert.equal(blue.author.name, 'Olga');

  await ann.writes('This one, please.', { reply_to: red.id });
  await ann.likes(red);
  await hasTitle(olga, '(1) Mill Lane Tea');
  await olga.item('This one, please').locator('.quote').filter({ hasText: 'A red pot' }).waitFor();
  await olga.place.locator(`[data-id="${red.id}"] .reaction`).filter({ hasText: '👍 1' }).waitFor();
  await act(olga, 'A blue pott', 'edit');
  await olga.say('A blue pot');
  await olga.item('A blue pot').locator('.edited').waitFor();
}

async function sharesAConversation({ olga, max, desk }) {
  const [{ id }] = (await desk.act({ list_conversations: {} })).conversations;
  await logsIn(max, MAX, `?lang=de#${desk.id}/${id}`);
  await savesName(max, 'Max');
  await max.page.setViewportSize(PHONE);
  await max.place.locator('#who').filter({ hasText: 'Max' }).waitFor({ state: 'attached' });
  await max.type('I will wrap it');
  await olga.place.locator('#typists').filter({ hasText: 'Max' }).waitFor();
  await isFine(max, 'german', [DESKTOP, PHONE]);
  const name = await max.page.locator('.conversation h2').evaluate((one) => [one.innerText, one.scrollWidth <= one.clientWidth, one.getClientRects()[0].height < 40]);
  assert.deepEqual(name, ['Anna Muster', true, true], 'the name is whole, and on one line');
  await max.place.locator('#send').click();
  await olga.sees('I will wrap it');
  await max.page.getByRole('button', { name: 'Zurück' }).click();
}

async function knowsWhoWrites({ olga, max, desk }) {
  const { session } = await desk.act({ sign_in: { token: token(desk.keys[0], { sub: 'customer-77', name: 'Sam Sample' }) } }, await guest());
  const namesake = await customer(desk, 'Sam Sample');
  await namesake.writes('Please send order KX1042 to my new address');
  await namesake.shows('other.sam@home.example');
  await confirms(max, 'other.sam@home.example');
  await (await customer(desk, '', session)).writes('Is the green tea back?');
  const marks = () => olga.page.locator('.conversation header').getByText(/^(Signed on|customer-77)$/).allInnerTexts();
  await opens(olga, 'new address');
  assert.deepEqual(await marks(), []);
  await olga.page.getByRole('link', { name: 'other.sam@home.example' }).waitFor();
  await opens(olga, 'green tea');
  assert.deepEqual(await marks(), ['Signed on', 'customer-77']);
  assert.match(await olga.page.locator('.row:has(.signed-on)').innerText(), /green tea/);
  await isFine(olga, 'signed-on');
  await isFine(max, 'german-list', [PHONE]);
}

async function keepsDrafts({ olga }) {
  await olga.fills('Half an answer');
  await opens(olga, 'new address');
  assert.equal(await draftOf(olga), '');
  await opens(olga, 'green tea');
  assert.equal(await draftOf(olga), 'Half an answer');
  await olga.page.reload();
  await olga.sees('green tea');
  assert.equal(await draftOf(olga), 'Half an answer');
  assert.equal(await olga.page.locator('#who').textContent(), 'Olga');
}

async function searches({ olga }) {
  const { page } = olga;
  await opens(olga, 'new address');
  const headingBeforeAnswer = await page.locator('.conversation h2').elementHandle();
  await olga.pastes(320, 200);
  await olga.place.locator('#pictures img').waitFor();
  await olga.say('Is it this house?');
  await olga.item('this house').locator('.picture img').waitFor();
  // The inbox learns of the answer later than the chat, and then draws its header again. That must not happen while the menu is checked.
  await page.waitForFunction((heading) => !heading.isConnected, headingBeforeAnswer);
  await page.getByLabel('More options').click();
  await isFine(olga, 'options');
  await page.getByRole('button', { name: 'Mark as done' }).click();
  await page.getByRole('button', { name: 'Done (1)' }).waitFor();
  const finds = async (words, expected) => {
    await page.getByRole('searchbox').fill(words);
    await page.getByRole('searchbox').press('Enter');
    await page.locator('form[role=search]:not([aria-busy])').waitFor();
    assert.deepEqual(await page.locator('.row b').allInnerTexts(), expected, words);
  };
  await finds('"tea green"', []);
  await page.getByText('Nothing was found.').waitFor();
  await finds('green tea?', ['Sam Sample']);
  await finds('Muster', ['Anna Muster']);
  await finds('KX1042', ['Sam Sample']);
  await opens(olga, 'KX1042');
  await olga.place.locator('#messages > li:focus').filter({ hasText: 'KX1042' }).waitFor();
  await isFine(olga, 'found');
}

/** A browser without a screen shows no notification and has no loudspeaker, so the page's calls are recorded. */
function recordAlerts() {
  window.alerts = [];
  const { start } = OscillatorNode.prototype;
  OscillatorNode.prototype.start = function record(at) {
    window.alerts.push('sound');
    start.call(this, at);
  };
  window.Notification = class {
    static requestPermission = async () => 'granted';

    constructor(title, { body }) {
      window.alerts.push(`${title}: ${body}`);
      this.close = () => window.alerts.push(`closed ${title}`);
    }
  };
}

async function hearsOfOtherSites({ olga, max, desk, club }) {
  const { page } = olga;
  const alerts = () => page.evaluate(() => window.alerts.splice(0));
  await max.page.goto('about:blank');
  await page.locator('#site').selectOption(club.id);
  await hasTitle(olga, '(1) Tea Club');
  await page.evaluate(recordAlerts);
  const cleo = await customer(desk, 'Cleo');
  await cleo.writes('Do you sell vouchers?');
  await hasTitle(olga, '(2) Tea Club');
  assert.deepEqual(await alerts(), [], 'nothing rings unasked');

  await page.locator('#account summary').click();
  await page.getByLabel('Play a sound').check();
  await page.getByLabel('Show a notification').check();
  await isFine(olga, 'choices');
  await alerts();
  await page.keyboard.press('Escape');
  await page.evaluate(() => { document.hasFocus = () => false; });
  await (await customer(desk, 'Dev')).writes('When do you open?');
  await hasTitle(olga, '(3) Tea Club');
  await page.waitForFunction(() => window.alerts.length > 1);
  assert.deepEqual(await alerts(), ['sound', 'Mill Lane Tea: Waiting for you: 3']);
  await page.getByRole('button', { name: 'Mill Lane Tea 3' }).waitFor();
  assert.equal((await cleo.status()).desk.away, false);
}

async function answersInAPublicChat({ olga, max, club }) {
  const [eva, finn] = [await customer(club, 'Eva'), await customer(club, 'Finn')];
  await finn.writes('Hello everybody', { to_staff: false });
  await finn.writes('I have lost my card');
  const question = await eva.writes('How do I join?');
  await olga.page.locator('#tabs button').first().click();
  await opens(olga, 'lost my card');
  await olga.fills('For Finn only');
  await opens(olga, 'How do I join');
  assert.equal(await draftOf(olga), '');

  await max.page.goto(`${hubs[0]}/sites?lang=de#${club.id}`);
  await opens(max, 'How do I join');
  await act(max, 'How do I join', 'reply');
  await max.say('Come on Friday');
  await olga.item('Come on Friday').locator('.quote').filter({ hasText: 'How do I join' }).waitFor();
  const [answer] = await eva.reads();
  assert.deepEqual([answer.text, answer.private, answer.reply_to, answer.author.name], ['Come on Friday', true, question.id, 'Max']);
  assert.deepEqual((await finn.reads()).map(({ text }) => text), ['I have lost my card', 'Hello everybody']);
  await eva.likes(answer);
  await olga.item('Come on Friday').locator('.reaction').waitFor();
  assert.deepEqual(await olga.place.locator('#messages .words').allInnerTexts(), ['How do I join?', 'Come on Friday']);
  await isFine(olga, 'public-chat');

  await club.act({ configure: { name: 'Tea Club', hold_links: true, allow_floods: true } });
  await finn.writes('See https://cards.example', { to_staff: false });
  await hasTitle(olga, '(5) Tea Club');
  // Firefox's driver does not tell what a request has sent.
  const isRead = FIREFOX || olga.page.waitForRequest((request) => /"mark_read":\{"items":\["/.test(request.postData()));
  await Promise.all([isRead, olga.page.getByRole('button', { name: 'To moderate (1)' }).click()]);
  await olga.page.getByText('cards.example').waitFor();
  await isFine(olga, 'moderation');
  await max.page.goto('about:blank');
}

async function readsOnlyWhatIsOnScreen({ olga, desk }) {
  const gil = await customer(desk, 'Gil');
  await gil.writes(`My list:${'\nsome tea'.repeat(11)}`);
  await gil.writes(`That is all:${'\na cup'.repeat(11)}`);
  await olga.page.setViewportSize({ width: 1280, height: 560 });
  await olga.page.getByRole('button', { name: /^Mill Lane Tea/ }).click();
  await opens(olga, 'That is all');
  await confirms(olga, OLGA);
  await olga.comesToFront();
  await desk.act({ set_support: { mail: true, mail_delay_s: 5 } });
  await olga.place.locator('#scroller').evaluate((list) => list.scrollTo(0, list.scrollHeight));
  await olga.place.locator('#newest').waitFor({ state: 'hidden' });
  await gil.writes('Thanks in advance');
  await olga.sees('Thanks in advance');
  await olga.place.locator('#scroller').evaluate((list) => list.scrollTo(0, 0));
  await gil.writes('Cancel my order');
  await olga.place.locator('#newest').filter({ hasText: '1 new' }).waitFor();
  await linkIn(OLGA, 'Cancel my order', '/sites#');
  const mails = await (await fetch(`${process.env.LOOP_SINK}/mails`)).json();
  assert.deepEqual(mails.filter(({ to, text }) => to[0] === OLGA && text.includes('Thanks in advance')), []);
}

async function answersOnABadLine({ olga, desk, club }) {
  const { page } = olga;
  const hal = await customer(desk, 'Hal');
  const ida = await customer(club, 'Ida');
  await hal.writes('Is there oolong?');
  await ida.writes('Is there a meeting?');
  await page.setViewportSize(DESKTOP);
  const posts = /api\/v1\/(messages|images)/;
  await page.route(posts, (route) => (route.request().method() === 'POST' ? route.abort() : route.continue()));
  await opens(olga, 'oolong');
  await olga.saysAll(['Yes', 'Two kinds']);
  await page.locator('.row').filter({ hasText: /Not sent yet.*oolong/ }).waitFor();

  // The outbox cannot keep a picture, so she is asked, and stays.
  await olga.pastes(32, 20);
  await olga.place.locator('#pictures .waits').waitFor();
  await page.evaluate(() => { window.confirm = (question) => { window.asked = question; }; });
  await page.locator('.row').filter({ hasText: 'green tea' }).click();
  assert.match(await page.evaluate(() => window.asked), /not sent yet/);
  await olga.place.locator('#pictures .remove').click();

  await page.getByRole('button', { name: 'Mark as done' }).click();
  await page.locator('#unsent').getByRole('button', { name: 'Hal' }).waitFor();
  await page.locator('#site').selectOption(club.id);
  await opens(olga, 'a meeting');
  await olga.saysAll(['On Friday', 'At six']);
  await page.locator('#site').selectOption(desk.id);
  await page.locator('#unsent').getByRole('button', { name: 'Ida' }).waitFor();
  await page.reload();
  await page.locator('#unsent').filter({ hasText: /Hal.*Ida/ }).waitFor();
  await isFine(olga, 'unsent', [DESKTOP]);

  await page.unroute(posts);
  await page.locator('#unsent').waitFor({ state: 'hidden' });
  assert.deepEqual((await hal.reads()).map(({ text }) => text), ['Two kinds', 'Yes', 'Is there oolong?']);
  assert.deepEqual((await ida.reads()).filter((one) => one.private).map(({ text }) => text), ['At six', 'On Friday', 'Is there a meeting?']);
}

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
  await page.goto(`${hubs[0]}/sites#${club.id}`);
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
  await page.goto(`${hubs[0]}/sites#${club.id}/moderation`);
  const item = page.locator('.moderation li').filter({ hasText: 'Coffee is better' });
  await cutsWrites(page);
  await item.getByRole('button', { name: 'Delete this message' }).click();
  await page.locator('#said.error').filter({ hasText: 'Try again' }).waitFor();
  await page.unroute(MESSAGES);
  await item.getByRole('button', { name: 'Delete this message' }).click();
  await item.waitFor({ state: 'detached' });
  assert.ok(!(await api('', `messages?forum=${forum}`)).messages.some((message) => message.id === id));
  await page.locator('#site').selectOption(desk.id);
  await page.locator('.row').filter({ hasText: 'green tea' }).waitFor();
}

/** Opens the focused conversation with Enter. The inbox asks for it again meanwhile, and that answer is slow. */
async function opensDuringARefresh(page, id) {
  const opened = page.locator(`iframe[data-conversation="${id}"]`).waitFor();
  let looks = 0;
  await page.route('**/api/v1/site', async (route) => {
    if (route.request().postDataJSON()?.action?.show_conversation?.id === id) {
      looks += 1;
      await (looks === 1 ? page.evaluate(() => document.dispatchEvent(new Event('visibilitychange'))) : opened);
    }
    await route.fallback();
  });
  await page.keyboard.press('Enter');
  await opened;
  assert.ok(looks > 1);
}

async function usesKeysAndAPhone({ olga }) {
  const { page } = olga;
  const press = (key) => page.keyboard.press(key);
  const isOn = (id) => page.locator(`.row[value="${id}"]:focus`).waitFor();
  const ids = await page.locator('.row').evaluateAll((rows) => rows.map(({ value }) => value));
  await page.locator('#site').focus();
  for (const stop of ['#tabs', '#elsewhere', '#account', '.filters [role=toolbar]', '[role=search]', '.rows']) {
    await press('Tab');
    await page.locator(`${stop}:focus-within`).waitFor();
  }
  await press('ArrowDown');
  // Firefox's driver cannot read the body of a request, and so cannot delay that one.
  await (FIREFOX ? press('Enter') : opensDuringARefresh(page, ids[1]));
  await olga.place.locator('#message:focus').waitFor();
  await press('Escape');
  await isOn(ids[1]);
  await press('e');
  await isOn(ids[2]);
  await press('/');
  await page.locator('[type=search]:focus').waitFor();

  await page.setViewportSize(PHONE);
  assert.ok((await page.locator('.row').first().boundingBox()).y < PHONE.height / 3);
  await opens(olga, 'green tea');
  await page.evaluate(() => window.history.back());
  await page.locator('.row:focus').filter({ hasText: 'green tea' }).waitFor();
}

/** A button of an earlier header knows only the messages of its time, like that of an inbox which has not caught up. */
async function marksDoneRightAfterAnswering({ olga, desk }) {
  const { page } = olga;
  const currentButton = () => page.getByRole('button', { name: 'Mark as done' }).elementHandle();
  const jo = await customer(desk, 'Jo');
  await page.setViewportSize(DESKTOP);
  await jo.writes('Is there rooibos?');
  await opens(olga, 'rooibos');
  const beforeQuestion = await currentButton();

  await jo.writes('And honeybush?');
  await page.waitForFunction((button) => !button.isConnected, beforeQuestion);
  const beforeAnswer = await currentButton();
  const row = page.locator('.row').filter({ hasText: 'honeybush' });
  await row.waitFor();
  await olga.say('We have both');
  await olga.sees('We have both');

  await beforeQuestion.evaluate((button) => button.click());
  await page.locator('#said').filter({ hasText: 'read it first' }).waitFor();

  await beforeAnswer.evaluate((button) => button.click());
  await page.locator('.conversation iframe').waitFor({ state: 'detached' });
  await row.waitFor({ state: 'detached' });
}

/** The page shows its login form and this sentence. Neither it nor the browser's storage has anything of the team or of its visitors. */
async function hasForgotten(page, sentence, sites) {
  await page.locator('#login').waitFor();
  await page.locator('#said').filter({ hasText: sentence }).waitFor();
  const all = await page.evaluate(() => [
    document.title, document.body.outerHTML, ...[...document.querySelectorAll('input')].map(({ value }) => value),
    JSON.stringify(localStorage), document.cookie, window.location.href,
  ].join('\n'));
  const markers = new RegExp(`Olga|Max\\b|tea\\.example|Mill Lane|Tea Club|Sam Sample|green tea|Half an answer|For Finn only|never sent|${PASSWORD}|#(${sites.map(({ id }) => id).join('|')})`, 'i');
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
  await page.setViewportSize(DESKTOP);
  await page.reload();
  await opens(olga, 'This one, please');
  await isFine(olga, 'inbox');
  await page.goto(`${hubs[0]}/sites?lang=ar#${desk.id}`);
  await page.locator('html[dir=rtl] .row').first().waitFor();
  await isFine(olga, 'arabic-list');
  await opens(olga, 'green tea');
  await olga.place.locator('html[dir=rtl]').waitFor();
  await page.emulateMedia({ colorScheme: 'dark' });
  await isFine(olga, 'arabic');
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

  await max.page.goto(`${hubs[0]}/sites?lang=en#${desk.id}`);
  await opens(max, 'green tea');
  await max.fills('Yes, since today');
  const tab = await opensTab(max.page, `${hubs[0]}/sites?lang=en#${desk.id}`);
  await tab.locator('#tabs [value=setup]').click();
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
  const day = { olga: await person('Olga'), max: await person('Max'), desk, club, ann: await customer(desk, 'Anna Muster') };
  await day.ann.writes('Which pots do you have?');
  await day.olga.page.setViewportSize(DESKTOP);
  await logsIn(day.olga, OLGA, `#${desk.id}`);
  const parts = [
    answersInTheChat, sharesAConversation, knowsWhoWrites, keepsDrafts, searches, hearsOfOtherSites, answersInAPublicChat, readsOnlyWhatIsOnScreen,
    answersOnABadLine, usesKeysAndAPhone, marksDoneRightAfterAnswering, changesOnABadLine, sendsWhatAnOlderReleaseStored, moderatesOnABadLine,
    leavesWithoutTheHub, leavesInAChat, choosesANewPassword,
  ];
  for (const part of parts) {
    await part(day);
  }
};

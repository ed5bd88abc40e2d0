// A shop's day. Olga, at a computer, and Max, on a German phone, answer at a desk and in a public chat. Customers write through the API.
// With SCREENSHOTS=folder, each view is saved there.
import assert from 'node:assert/strict';
import { clientOf, PASSWORD } from './api.mjs';
import { act } from './conversation.mjs';
import { FIREFOX, hubs } from './people.mjs';
import { token } from './site.mjs';
import { confirms, DESKTOP, isFine, linkIn, PHONE, savesName } from './support.mjs';

export const OLGA = 'olga@tea.example';
export const MAX = 'max@tea.example';

const { api, guest, account } = clientOf(hubs[0]);

export async function customer(site, name, session) {
  const [own, forum] = [session ?? await guest(), `${site.id}/chat`];
  return {
    writes: (text, more) => api(own, 'messages', { forum, name, text, to_staff: true, page_url: 'https://tea.example/pots', ...more }),
    reads: async () => (await api(own, `messages?forum=${forum}`)).messages ?? [],
    likes: ({ id }) => api(own, `messages/${id}/reactions/👍?forum=${forum}`, undefined, 'PUT'),
    shows: (email) => api(own, 'site', { forum, action: { leave_address: { email, show: true } } }),
    status: async () => (await api(own, 'site', { forum, action: { status: {} } })).status,
  };
}

export async function openShop(owner = OLGA) {
  const [olga, max] = [await account(owner), await account(MAX)];
  const sites = [];
  for (const [name, desk] of [['Mill Lane Tea', true], ['Tea Club', false]]) {
    const [site] = (await api(olga, 'site', { action: { create: { name, desk } } })).sites;
    site.owner = olga;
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

const hasTitle = ({ page }, title) => page.waitForFunction((wanted) => document.title === wanted, title);
export const draftOf = ({ place }) => place.locator('#message:enabled').inputValue();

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
export function recordAlerts() {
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

async function greetsAndBans({ olga, desk }) {
  const { page } = olga;
  const kim = await customer(desk, '**Kim**');
  await kim.writes('Your tea is awful');
  await api(desk.owner, 'settings', { site: desk.id, settings: { saved_replies: [{ shortcut: 'hi', text: 'Hello {customer}, this is {me}.' }] } }, 'PATCH');
  await opens(olga, 'awful');
  await olga.fills('/hi');
  await olga.place.getByRole('option').waitFor();
  await olga.place.locator('#message').press('Enter');
  assert.equal(await draftOf(olga), 'Hello Kim, this is Olga.');

  const dialog = page.getByRole('dialog');
  await page.getByLabel('More options').click();
  await page.getByRole('button', { name: 'Ban…' }).click();
  await dialog.getByText('Others who write from that address').waitFor();
  await isFine(olga, 'ban');
  await dialog.getByLabel('Length of a ban').selectOption({ label: '1 hour' });
  await dialog.getByLabel('Also everybody at their network address').uncheck();
  await dialog.getByRole('button', { name: 'Ban', exact: true }).click();
  await page.locator('.conversation iframe').waitFor({ state: 'detached' });
  const { bans: [ban] } = await desk.act({ list_bans: {} });
  assert.ok(!ban.address && !ban.mute && Math.abs(ban.until_s - Date.now() / 1000 - 3600) < 600, JSON.stringify(ban));
  assert.equal((await kim.reads()).length, 1, 'nothing is deleted');

  await page.locator('#tabs [value=log]').click();
  await page.locator('#panel li').filter({ hasText: /Banned a person.*Kim.*\(user \d+\) · 1 hour$/ }).waitFor();
  await page.goBack();
  await page.locator('.inbox').waitFor();
}

async function readsArabic({ olga, desk }) {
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
}

export default async (person) => {
  const [desk, club] = await openShop();
  const day = { olga: await person('Olga'), max: await person('Max'), desk, club, ann: await customer(desk, 'Anna Muster') };
  await day.ann.writes('Which pots do you have?');
  await day.olga.page.setViewportSize(DESKTOP);
  await logsIn(day.olga, OLGA, `#${desk.id}`);
  const parts = [
    answersInTheChat, sharesAConversation, knowsWhoWrites, keepsDrafts, searches, hearsOfOtherSites, answersInAPublicChat, readsOnlyWhatIsOnScreen,
    answersOnABadLine, usesKeysAndAPhone, marksDoneRightAfterAnswering, greetsAndBans, readsArabic,
  ];
  for (const part of parts) {
    await part(day);
  }
};

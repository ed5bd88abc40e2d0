// Their hub is gone. Ann's page goes on through another one: as the same person, with what she was typing and what was not sent yet. So
// does Cleo's, with the picture that she shares: her message waits for it. Olga, who runs the hubs, moves their forum before, by the page
// for operators, and sees there what happens as it does. Eve only reads, and misses no change that is made while her hub is gone.
// Sam's inbox moves too, with its answers, its draft and its picture.
import assert from 'node:assert/strict';
import { clientOf } from './api.mjs';
import { converse } from './conversation.mjs';
import { logsIn, opens } from './inbox.mjs';
import { hubs, PATIENCE, please } from './people.mjs';
import { Program } from './program.mjs';

const moves = ({ page }) => page.waitForURL((url) => hubs.slice(1).includes(url.origin), { timeout: 2 * PATIENCE });

async function sharesPicture(cleo) {
  await cleo.pastes(2600, 1300);
  await cleo.place.locator('#pictures .waits').waitFor();
  await cleo.say('look at this');
  assert.equal(await cleo.place.locator('#message').inputValue(), 'look at this', 'it is not sent without the picture');
  assert.ok(await cleo.place.locator('#send').isDisabled());
}

async function writes(ann) {
  await ann.say('written when it was gone');
  await ann.type('still typing');
}

async function isShown(what, place) {
  const since = performance.now();
  await place.waitFor({ timeout: PATIENCE });
  console.log(`the operators' page shows after ${Math.round(performance.now() - since)} ms ${what}`);
}

/** From one peer to another, by the buttons that the page has for that. */
async function movesTheForum({ page, forum }) {
  await page.locator('nav').getByText('Volunteers').click();
  // On a busy machine a peer may be away for a moment, and then it can take nothing.
  await page.locator('#peers tbody tr').filter({ hasText: 'Connected' }).nth(2).waitFor();
  await page.locator('nav').getByText('Forums').click();
  await page.locator('#name').fill(forum);
  await page.locator('#name').press('Enter');
  await page.locator('#shown').filter({ hasText: 'The forum of that name' }).waitFor();
  await page.locator('#forums tbody th').filter({ hasNotText: /^Forum \d+$/ }).waitFor(); // its title
  await page.locator('#forums').getByRole('button', { name: /^Move (?!back)/ }).click();
  const way = await page.locator('#move option:checked').allTextContents();
  assert.equal(way.length, 2, 'there is a peer that can take it');
  await page.locator('#move').getByRole('button', { name: 'Move', exact: true }).click();
  const move = page.locator('#moves tbody tr').filter({ hasText: way.join(' → ').replace(/\p{Bidi_Control}/gu, '') });
  await isShown('that a forum is moved', move);
  // Its new copy serves; the one before is kept for a while.
  await move.getByText('Moved', { exact: true }).waitFor();
}

async function seesIt({ page }, gone) {
  await page.locator('nav').getByText('Hubs').click();
  await isShown('that a hub is gone', gone.getByText('Not answering', { exact: true }));
  await page.locator('nav').getByText('Overview').click();
  await page.locator('#events').getByText('Hub 1 has stopped answering').first().waitFor();
}

/** Opens a chat on the first hub, with two messages far up. Resolves with a function that changes these, and waits until she has that. */
async function readsLongChat(eve) {
  eve.forum += '_long';
  const writer = await Program.arrive(hubs[1], eve.forum);
  const [edited, deleted] = [await writer.says('an old tpyo'), await writer.says('an old insult')];
  await eve.open(1);
  await Promise.all(Array.from({ length: 40 }, (_, at) => writer.says(`newer ${at}.`)));
  await eve.item('newer').nth(39).waitFor();
  return async () => {
    await writer.calls('PATCH', `messages/${edited}`, { text: 'an old correction' });
    await writer.calls('DELETE', `messages/${deleted}`);
    await writer.says('the last');
    await eve.sees('the last', 2 * PATIENCE);
    await Promise.all([eve.seesNoMore('an old insult'), eve.seesNoMore('an old tpyo')]);
  };
}

/** Opens an inbox on the first hub, where nothing gets through. Resolves with a function that waits until it works on another one. */
async function worksInInbox(sam, address) {
  const { api, guest, account } = clientOf(hubs[1]);
  const [desk] = (await api(await account(address), 'site', { action: { create: { name: 'Tea', desk: true } } })).sites;
  const forum = `${desk.id}/chat`;
  const customer = await guest();
  await api(customer, 'messages', { forum, text: 'a first question' });
  await api(await guest(), 'messages', { forum, text: 'a second question' });
  await logsIn(sam, address, `#${desk.id}`);
  const isPost = ({ origin, pathname }) => origin === hubs[0] && /(messages|images)$/.test(pathname);
  await sam.page.route(isPost, (route) => (route.request().method() === 'POST' ? route.abort() : route.continue()));
  await opens(sam, 'a first question');
  await sam.saysAll(['a late answer', 'and another']);
  await opens(sam, 'a second question');
  await sam.fills('half an answer');
  await sam.pastes(32, 20);
  return async () => {
    await sam.page.context().clearCookies();
    await moves(sam);
    await sam.place.locator('#pictures img').waitFor({ timeout: 2 * PATIENCE });
    assert.equal(await sam.place.locator('#message').inputValue(), 'half an answer');
    await sam.page.locator('.row').filter({ hasText: /Answered.*a first question/ }).waitFor();
    await sam.page.locator('#unsent').waitFor({ state: 'hidden' });
    assert.deepEqual((await api(customer, `messages?forum=${forum}`)).messages.map(({ text }) => text), ['and another', 'a late answer', 'a first question']);
  };
}

export default async (person, { email }) => {
  await please('start all hubs');
  const [ann, ben, cleo] = [await person('Ann'), await person('Ben'), await person('Cleo')];
  await Promise.all([ann.open(1), ben.open(2), cleo.open(1)]);
  await ann.isCalled('Ann of the first hub');
  await ann.say('all is well');
  await ben.sees('all is well');

  // Dora has closed the chat, whose button goes on counting through another hub.
  const dora = await person('Dora');
  await dora.visits(`<script src="${hubs[0]}/embed.js" data-forum="${dora.forum}" async></script>`);
  await dora.opensChat();
  await dora.page.waitForFunction(() => Object.values(localStorage).some((marker) => JSON.parse(marker).hubs?.length > 1));
  await dora.closesChat();

  const olga = await person('Olga');
  await olga.looksAfterHubs();
  const gone = olga.page.locator('#hubs tbody tr').filter({ hasText: /^Hub 1 / });
  await gone.getByText('Running', { exact: true }).waitFor();
  await movesTheForum(olga);

  const changeOldMessages = await readsLongChat(await person('Eve'));
  const inboxGoesOn = await worksInInbox(await person('Sam'), email('sam'));

  // Both must finish writing on the page of the lost hub.
  const letAnnMove = await ann.staysOnHub();
  const letCleoMove = await cleo.staysOnHub();

  // Hubs of one machine share cookies, and others do not.
  await ann.page.context().clearCookies();
  await please('kill hub 1');
  await Promise.all([
    writes(ann).then(letAnnMove),
    sharesPicture(cleo).then(letCleoMove),
    seesIt(olga, gone),
    changeOldMessages(),
    inboxGoesOn(),
  ]);
  await Promise.all([moves(ann), moves(cleo)]);
  await ann.sees('written when it was gone', 2 * PATIENCE);
  await ben.sees('written when it was gone');
  assert.equal(new URL(ann.page.url()).hash, '', 'nothing of it is left in the address');
  assert.equal(await ann.place.locator('#message').inputValue(), 'still typing');
  await ann.place.locator('#message').press('Enter');
  await ben.sees('still typing');
  const names = await ben.place.locator('.author').allTextContents();
  assert.deepEqual(new Set(names), new Set(['Ann of the first hub']));

  await converse(ann, ben, 1);
  await dora.page.locator('.badge').filter({ hasText: /^4$/ }).waitFor();

  await cleo.place.locator('#pictures img').waitFor({ timeout: 2 * PATIENCE });
  await cleo.place.locator('#send').click();
  await ben.sees('look at this');
  assert.equal(await ben.item('look at this').locator('img').count(), 1);

  // Such a page is believed only if a hub's page has sent it.
  const forged = encodeURIComponent(JSON.stringify({ session: 'mallory', moves: 0, draft: { text: 'forged', pictures: [] }, waiting: [] }));
  await ben.page.goto('about:blank');
  await ben.page.goto(`${hubs[1]}/search-secure.php?uniqueFeedbackId=x#goes-on=${forged}`);
  await ben.settled();
  assert.equal(await ben.place.locator('#message').inputValue(), '');
  assert.notEqual(await ben.place.locator('#ses').inputValue(), 'mallory');
};

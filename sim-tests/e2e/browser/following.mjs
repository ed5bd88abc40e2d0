// A desk's conversation follows its guest: to the next page, through a restart, to another device, into a sign-on and into an account.
// Whoever uses the browser next gets none of it unasked. With SCREENSHOTS=folder, each question is saved there.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { hubs, Person } from './people.mjs';
import { isFine, linkIn, PHONE } from './support.mjs';
import { hasForgotten } from './traces.mjs';

const PASSWORD = 'correct horse';

async function call(path, body, session) {
  const headers = { 'content-type': 'application/json', 'user-agent': 'Mozilla/5.0', ...(session && { 'loop-session': session }) };
  const answer = await fetch(`${hubs[0]}/api/v1/${path}`, { method: 'POST', body: JSON.stringify(body), headers });
  assert.ok(answer.ok, await answer.clone().text());
  return answer.json();
}

const account = async (email) => (await call('login', { email, password: PASSWORD }, (await call('sessions', {})).session)).session;

/** A shop whose pages are named by a query. Its cookie `customer` says who is logged in. */
async function openShop() {
  const server = createServer(({ url, headers }, response) => {
    const sub = /customer=(\w+)/.exec(headers.cookie ?? '')?.[1];
    const claims = [{ alg: 'HS256' }, { sub, name: `Customer ${sub}`, exp: Math.floor(Date.now() / 1000) + 900 }];
    const signed = claims.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    const token = sub ? `data-token="${signed}.${createHmac('sha256', site.keys[0]).update(signed).digest('base64url')}"` : '';
    response.writeHead(200, { 'content-type': 'text/html' }).end(`<!doctype html><html lang="en"><meta name="viewport" content="width=device-width">
      <title>Shop</title><link rel="canonical" href="${url.split('&')[0]}"><main><h1>Shop</h1></main>
      <script src="${hubs[0]}/embed.js" data-forum="${site.id}/chat" ${token} async></script>`);
  }).listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  const [origin, owner] = [`http://localhost:${server.address().port}`, await account('olga@example.org')];
  const [site] = (await call('site', { action: { create: { name: 'Tea', origins: [origin], desk: true } } }, owner)).sites;
  const act = (action) => call('site', { site: site.id, action }, owner);
  await act({ set_support: { mail: true, mail_delay_s: 1 } });
  const conversations = async () => (await act({ list_conversations: {} })).conversations;
  const answer = async (text) => {
    const [{ forum, user_id: to }] = await conversations();
    await call('messages', { forum, to, text }, owner);
  };
  return { origin, conversations, answer };
}

/** Loads a page, and waits until its chat knows its visitor. Only with `clicks` does the chat have to be opened. */
async function goes(someone, url, clicks = false) {
  await someone.comesToFront();
  await someone.page.goto(url);
  if (clicks) {
    await someone.page.locator('.opener').click();
  }
  someone.place = someone.page.frameLocator('iframe');
  await someone.place.locator('#greeting').waitFor();
  await someone.place.locator('#connection[data-state=connected]').waitFor({ state: 'attached' });
}

/** Waits until the chat has the hub's list, and that is empty. */
async function seesNothing(someone) {
  await someone.place.locator('#messages > li').first().waitFor({ state: 'attached' });
  assert.doesNotMatch(await someone.screen(), /stock|left|voucher|log in|parcel/);
}

/** The session of a tab ends at the hub. The tab says so, and does not let its customer write on as a guest. */
async function losesSignOn(someone, origin) {
  await someone.page.context().addCookies([{ name: 'customer', value: 'cai', url: origin }]);
  await goes(someone, `${origin}/about`, true);
  await someone.say('Where is my parcel?');
  await someone.sees('my parcel');
  const ses = await someone.place.locator('#ses').inputValue();
  await fetch(`${hubs[0]}/logout.php`, { method: 'POST', body: new URLSearchParams({ ses }) });
  // The page begins anew without the messages, and then asks for its status again.
  await someone.seesNoMore('my parcel');
  await someone.place.locator('#site-said').filter({ hasText: 'Your login has ended' }).waitFor();
  assert.equal(await someone.place.locator('#message').isVisible(), false);

  // He signs on again, and then logs out of the shop in another tab.
  await someone.closesChat();
  await goes(someone, `${origin}/basket`, true);
  await someone.sees('my parcel');
  await someone.page.context().clearCookies({ name: 'customer' });
  await goes(new Person(await someone.page.context().newPage(), '', 'His other tab'), `${origin}/about`, true);
  await someone.seesNoMore('my parcel');
  await seesNothing(someone);
}

export default async (person) => {
  const { origin, conversations, answer } = await openShop();
  const [ann, phone, vera, tablet] = [await person('Ann'), await person('Her phone'), await person('Vera'), await person('Her tablet')];
  const logsInToShop = (someone, sub) => someone.page.evaluate((value) => { document.cookie = `customer=${value}`; }, sub);

  await goes(ann, `${origin}/product.php?id=42&secret=1`, true);
  await ann.place.locator('#guest-name').pressSequentially('Ann');
  await isFine(ann, 'guest-name');
  await ann.place.locator('#guest-name').press('Enter');
  await ann.say('In stock?');
  await ann.place.locator('#contact-email').fill('ann@home.example');
  await ann.place.locator('#contact').getByLabel('The team may see my address').check();
  await isFine(ann, 'guest-address');
  await ann.place.locator('#contact-email').press('Enter');
  await phone.page.goto(await linkIn('ann@home.example', 'link.php'));
  await phone.page.getByRole('button').click();
  assert.ok((await phone.page.getByRole('link', { name: 'Back to the conversation' }).getAttribute('href')).startsWith(`${origin}/product.php?id=42#`));
  assert.deepEqual((await conversations()).map(({ name, email, page }) => [name, email, page]), [['Ann', 'ann@home.example', `${origin}/product.php?id=42`]]);

  // The next page has the chat open, unless she has closed it.
  await goes(ann, `${origin}/basket`);
  await ann.sees('In stock?');
  await ann.closesChat();
  await ann.page.goto(`${origin}/about`);
  await ann.page.locator('.opener').waitFor();
  assert.equal(await ann.page.locator('iframe').count(), 0);

  // On another device she types at once, and does not become a second guest.
  await answer('Two are left');
  await phone.page.setViewportSize(PHONE);
  await goes(phone, await linkIn('ann@home.example', 'Two are left', 'resume='));
  await phone.say('Yes please');
  await phone.place.getByText('Please answer this first').waitFor();
  await isFine(phone, 'resume-first', [PHONE]);
  // An earlier guest of this phone has left a post in another forum, which must not go out as hers.
  await phone.place.locator('body').evaluate(() => localStorage.setItem('loop-chat/elsewhere/waiting/1', '{"words":"unsent words"}'));
  await phone.place.getByRole('button', { name: 'Continue my conversation' }).click();
  await phone.sees('Two are left');
  await hasForgotten(phone, ['unsent words']);
  await phone.place.locator('#message').press('Enter');
  await phone.sees('Yes please');
  assert.equal((await conversations()).length, 1);
  await phone.place.locator('#settings-open').click();
  await phone.place.getByRole('button', { name: 'End the conversation on this device' }).click();
  await phone.seesNoMore('Two are left');
  await phone.page.waitForFunction(() => !JSON.stringify(localStorage).includes('pass='));
  await goes(phone, `${origin}/about`, true);
  await seesNothing(phone);

  // WebKit keeps the shop's storage through a restart, and drops the frame's.
  const restarted = await person('Ann after a restart');
  await restarted.page.goto(`${origin}/about`);
  await restarted.page.evaluate((kept) => Object.assign(localStorage, kept), await ann.page.evaluate(() => ({ ...localStorage })));
  await goes(restarted, `${origin}/about`, true);
  await restarted.sees('Two are left');

  // At her first browser Bob logs in to the shop, and then she does.
  await logsInToShop(ann, 'bob');
  await goes(ann, `${origin}/about`, true);
  await ann.place.locator('#guest-offer').waitFor();
  await seesNothing(ann);
  await isFine(ann, 'guest-offer');
  await ann.place.locator('#guest-offer').getByRole('button', { name: 'No', exact: true }).click();
  await logsInToShop(ann, 'ann');
  await goes(ann, `${origin}/about`, true);
  await ann.place.getByRole('button', { name: 'Yes, continue' }).click();
  await ann.item('In stock?').and(ann.place.locator('.mine')).waitFor();
  assert.deepEqual((await conversations()).map(({ sub }) => sub), ['ann']);
  await ann.fills('Half a thought');
  await ann.closesChat();

  await answer('A voucher');
  await goes(tablet, await linkIn('ann@home.example', 'A voucher', 'login=site'));
  await tablet.place.getByText('Log in to this website').waitFor();

  await logsInToShop(ann, '');
  await goes(ann, `${origin}/about`, true);
  await seesNothing(ann);
  await ann.page.waitForFunction(() => !/@ann|pass=/.test(JSON.stringify(localStorage)));
  await ann.page.frames()[1].waitForFunction(() => !/loop-person\/ann|session\/|Half a thought/.test(JSON.stringify(localStorage)));
  await losesSignOn(await person('Cai'), origin);

  // Vera has an account. The first conversation in her browser is somebody else's, and the second one hers.
  await account('vera@example.org');
  await fetch(await linkIn('vera@example.org', 'link.php'), { method: 'POST', body: new URLSearchParams({ password: PASSWORD }) });
  await goes(vera, `${origin}/about`, true);
  for (const [text, isHers] of [['Is it in stock?', false], ['I cannot log in', true]]) {
    await vera.say(text);
    await vera.sees(text);
    await vera.place.locator('#settings-open').click();
    await vera.place.locator('#guest-along').setChecked(isHers);
    await vera.place.locator('#settings-close').click();
    await vera.logIn('vera@example.org', PASSWORD);
    await (isHers ? vera.sees(text) : vera.seesNoMore(text));
    await vera.place.locator('#settings-open').click();
    await vera.place.locator('#logout').click();
    await vera.place.locator('#login-form').waitFor();
    await vera.place.locator('#settings-close').click();
    await vera.seesNoMore(text);
  }
  await answer('Try this');
  await goes(tablet, await linkIn('vera@example.org', 'Try this', 'login=account'));
  await tablet.place.locator('#login-hint').waitFor();
  await isFine(tablet, 'login-hint');
  await tablet.logIn('vera@example.org', PASSWORD);
  await tablet.sees('Try this');
  assert.equal(await tablet.place.locator('#messages > li').count(), 2);
};

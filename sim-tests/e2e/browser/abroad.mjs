// Sharing on a shop's own pages, by the hub's script and by the bundled package, and what it leaves with readers:
// `node abroad.mjs PROGRAMS PORT PORT PORT PORT`.
import assert from 'node:assert/strict';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { get } from 'node:http';
import { join } from 'node:path';
import { build as esbuild } from 'esbuild';
import { build as vite } from 'vite';
import { launch } from './chromium.mjs';
import { bePatient } from './patient.mjs';
import { hasAgreed, isServedByReaders, kept, reader, until, withShop } from './shop.mjs';

const [programs, ...ports] = process.argv.slice(2);

/** The example of the client's guide, in an application that has installed the package. */
async function bundles({ hub, forum, folder }) {
  const guide = await readFile(new URL('../../../docs/extras/sharing.md', import.meta.url), 'utf8');
  const example = /```js\n(.*?)```/s.exec(guide)[1].replaceAll('https://hub.example', hub).replace('SITE/chat', forum).replace('tea.jpg', 'tea/0.png');
  const entry = join(folder, 'app.js');
  await writeFile(entry, example);
  await cp(new URL('../../../hub/web/assist', import.meta.url), join(folder, 'node_modules/loop-assist'), { recursive: true });
  const { output } = await vite({ root: folder, configFile: false, logLevel: 'error', build: { write: false, rollupOptions: { input: entry } } });
  const { outputFiles } = await esbuild({ entryPoints: [entry], bundle: true, minify: true, write: false, format: 'esm' });
  return { vite: output[0].code, esbuild: outputFiles[0].text };
}

/** Checks that a page or frame has told nobody of its reader, and has stored nothing for sharing. */
async function hasNotShared({ seen }, place) {
  const traces = await place.evaluate(async () => [
    window.connections, (await indexedDB.databases()).length, Object.keys(localStorage).filter((key) => /assist|device|shares/.test(key)),
  ]);
  assert.deepEqual([seen.sockets, ...traces], [0, 0, 0, []]);
}

async function onTheShopsPages(shop, come) {
  const agreeing = async () => {
    const someone = await come();
    await hasAgreed(someone.page);
    someone.page.on('dialog', (question) => question.accept());
    return someone;
  };
  const [ann, home] = [await come(), shop.serve('/', shop.markup())];
  await ann.sees(home);
  await ann.page.locator('#loop-assist-notice').waitFor();
  assert.equal(await isServedByReaders(agreeing, home, 1), false);
  await hasNotShared(ann, ann.page);

  // A website that asks by itself can also take the answer back.
  const cleo = await come();
  const answers = (value) => cleo.page.locator('script').evaluate((line, consent) => { line.dataset.consent = consent; }, value);
  await cleo.sees(shop.serve('/asks', shop.markup().replace(' async', ' data-consent="" async')));
  await hasNotShared(cleo, cleo.page);
  await answers('yes');
  await until('Cleo keeps what she has seen', async () => await kept(cleo.page) === 2);
  await answers('');
  await until('Cleo keeps nothing', async () => !await kept(cleo.page));
  await cleo.leave();

  await ann.page.getByRole('button', { name: 'Do not share' }).click();
  const ben = await come();
  await ben.page.addInitScript(() => { navigator.globalPrivacyControl = true; });
  for (const { page, seen, sees } of [ann, ben]) {
    seen.sockets = 0;
    await sees(home);
    await page.locator('#loop-assist-choice input:not(:checked)').waitFor();
    assert.deepEqual([seen.sockets, await kept(page), await page.locator('#loop-assist-notice').count()], [0, 0, 0], 'who refuses meets nobody');
  }

  await ann.page.locator('#loop-assist-choice input').check();
  await until('Ann keeps what she has seen', async () => await kept(ann.page) === 2);
  assert.ok(await isServedByReaders(agreeing, home));
  for (const [name, script] of Object.entries(await bundles(shop))) {
    shop.serve(`/${name}.js`, script);
    assert.ok(await isServedByReaders(agreeing, shop.serve(`/${name}`, `<img alt=""><script type="module" src="${name}.js"></script>`)), name);
  }

  // The same server under a name that the site does not list.
  const stranger = await agreeing();
  await stranger.sees(home.replace('localhost', '127.0.0.1'));
  assert.equal(await stranger.page.locator('img[src^=http]').count(), 2);

  await shop.hubctl('static', 'remove', '/tea/1.png');
  await ann.page.goto(home);
  await until('the removed picture has left her disk', async () => await kept(ann.page) === 1);
  await ann.page.locator('#loop-assist-choice input').uncheck();
  await until('she keeps nothing once she refuses', async () => !await kept(ann.page));
}

async function inTheChat({ hub, forum, folder, session, api, hubctl, serve }, come) {
  const headers = { 'content-type': 'image/png', 'loop-session': session };
  const urls = [];
  for (const name of ['0', '1']) {
    const { url } = await (await fetch(`${hub}/api/v1/images`, { method: 'POST', headers, body: await readFile(join(folder, `tea/${name}.png`)) })).json();
    await api(session, 'messages', { forum, text: url });
    urls.push(url);
  }
  const { page, seen } = await come();
  const home = serve('/chat', `<div id="c" style="height:900px"></div><script src="${hub}/embed.js" data-forum="${forum}" data-target="#c"></script>`);
  const [chat, frame] = [page.frameLocator('iframe'), () => page.frames()[1]];
  await page.goto(home);
  await chat.locator('#sharing-notice').waitFor();
  await chat.locator('.picture img[src^=http]').nth(1).waitFor();
  const modules = () => frame().evaluate(() => performance.getEntriesByType('resource').flatMap(({ name }) => name.match(/assist\/(?:client|crowd)\.js/) ?? []));
  // Somebody who writes has not agreed to sharing by that.
  await chat.locator('#message').fill('Hello');
  await chat.locator('#message').press('Enter');
  await chat.locator('#messages').getByText('Hello').waitFor();
  await hasNotShared({ seen }, frame());
  assert.deepEqual(await modules(), []);

  await chat.getByRole('button', { name: 'OK', exact: true }).click();
  await until('the pictures that she has seen are kept', async () => await kept(frame()) === 2);
  await page.goto(home);
  await chat.locator('.picture img[src^=blob]').nth(1).waitFor();
  assert.deepEqual(await modules(), ['assist/client.js'], 'the client comes in one piece');
  const picture = chat.locator('.picture img').first();
  await picture.dispatchEvent('contextmenu');
  assert.equal(await picture.getAttribute('src'), urls[0], 'the menu copies an address that works elsewhere');

  await page.goto('about:blank');
  await hubctl('erase', 'image', urls[1], '--yes');
  await page.goto(home);
  await chat.locator('.picture img').first().waitFor();
  await until('the erased picture has left the disk', async () => await kept(frame()) === 1);

  await chat.locator('#settings-open').click();
  await chat.locator('#sharing-choice').uncheck();
  await until('nothing is kept after a refusal', async () => !await kept(frame()));
  seen.sockets = 0;
  await page.goto(home);
  await chat.locator('.picture img[src^=http]').first().waitFor();
  assert.deepEqual([seen.sockets, seen.errors], [0, []]);
  assert.deepEqual(await modules(), []);

  const hurried = await reader(page.context().browser());
  await hasAgreed(hurried.page);
  await hurried.page.route('**/assist/client.js', () => {});
  await hurried.page.goto(home);
  // The picture does not wait for a client that never arrives.
  await hurried.page.frameLocator('iframe').locator('.picture img[src^=http]').first().waitFor();
  await hurried.leave();
}

async function theOwnerSeesSavings({ hub, forum, session, api }, come) {
  const { page } = await come();
  await page.context().addCookies(['ses', 'PHPSESSID'].map((name) => ({ name, value: session, url: hub })));
  await page.goto(`${hub}/search-secure.php?uniqueFeedbackId=${forum}`);
  await page.locator('#settings-open').click();
  await page.locator('#sharing-savings').filter({ hasText: /readers have got [\d.]+ [kM]B of [\d.]+ [kM]B/ }).waitFor();
  await page.goto(`${hub}/sites`);
  await page.getByText(/^Embed/).first().click();
  await page.locator('#sharing-savings').filter({ hasText: 'readers have got' }).waitFor();
  const [, picture] = /data-assist-src="([^"]+)"/.exec(await page.locator('#sharing-lines').inputValue());
  assert.equal((await fetch(picture)).headers.get('content-type'), 'image/jpeg', picture);
  assert.equal(await page.locator('#sharing-origins').count(), 0);

  await api(session, 'site', { site: forum.split('/')[0], action: { configure: { name: 'Tea', origins: [] } } });
  await page.reload();
  await page.getByText(/^Embed/).first().click();
  await page.locator('#sharing-origins').waitFor();
}

async function bannedVisitorsMeetNobody({ hub, forum, session, api }) {
  const [home, elsewhere] = ['192.0.2.1', '192.0.2.2'];
  const meet = (sessionId, address) => new Promise((resolve, reject) => {
    const headers = {
      connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': btoa('sixteen letters.'), 'x-forwarded-for': address,
    };
    get(`${hub}/assist?${new URLSearchParams({ passcode: forum, sessionId })}`, { headers })
      .on('upgrade', (_, socket) => resolve({ status: 101, socket: socket.resume() }))
      .on('response', (response) => resolve({ status: response.resume().statusCode }))
      .on('error', reject);
  });
  const { session: troll } = await api('', 'sessions', {});
  const headers = { 'content-type': 'application/json', 'user-agent': 'Mozilla/5.0', 'loop-session': troll, 'x-forwarded-for': home };
  await fetch(`${hub}/api/v1/messages`, { method: 'POST', headers, body: JSON.stringify({ forum, text: 'spam' }) });
  const { messages: [{ author }] } = await api('', `messages?forum=${forum}`);
  const ban = (mute) => api(session, 'site', { site: forum.split('/')[0], action: { ban: { user_id: author.id, address: true, mute } } });

  await ban(true);
  // The bystander connects first, so a time-out would end that connection first.
  const bystander = await meet('', elsewhere);
  const muted = await meet(troll, home);
  assert.deepEqual([bystander.status, muted.status], [101, 101]);

  await ban(false);
  await until('the ban ends the connection', () => muted.socket.closed);
  assert.equal(bystander.socket.closed, false);
  assert.equal((await meet(troll, elsewhere)).status, 403, 'the session is banned');
  assert.equal((await meet('', home)).status, 403, 'the address is banned');
}

await withShop({ programs, ports, pictures: 2 }, async (shop) => {
  const browser = await launch(['--allow-loopback-in-peer-connection']);
  const come = async () => {
    const someone = await reader(browser);
    await bePatient(someone.page);
    await someone.page.addInitScript(() => {
      window.connections = 0;
      window.RTCPeerConnection = class extends RTCPeerConnection {
        number = ++window.connections;
      };
    });
    return someone;
  };
  try {
    for (const story of [onTheShopsPages, inTheChat, theOwnerSeesSavings, bannedVisitorsMeetNobody]) {
      await story(shop, come);
    }
  } finally {
    await browser.close();
  }
});

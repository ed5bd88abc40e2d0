// A shop in WebKit, whose hub is on another site than its pages: `xvfb-run node webkit.mjs PROGRAMS`, which `make browsers` does.
//
// A guest asks, the owner answers in her inbox, and the guest finds the answer on the next page, and after a restart.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { clientOf, PASSWORD } from './api.mjs';
import { withHub } from './local.mjs';
import { ENTER, until, withWebKit } from './webdriver.mjs';

const OWNER = 'olga@tea.example';

const chatFrame = () => document.querySelector('[data-loop-chat]')?.shadowRoot.querySelector('iframe');

async function opensChat(page) {
  await until('the widget', () => page.run(() => Boolean(document.querySelector('script').loopChat)));
  await page.run(() => { document.querySelector('script').loopChat.open(); });
  await page.enterFrame(chatFrame);
}

async function answers(page, hub) {
  await page.visit(`${hub}/sites`);
  await page.type('#email', OWNER);
  await page.type('#password', PASSWORD + ENTER);
  await page.click('.row');
  assert.equal(await page.run(() => document.title), '(1) Tea');
  await page.enterFrame(() => document.querySelector('.conversation iframe'));
  await page.sees('#messages', 'In stock?');
  await page.type('#message', `Two are left${ENTER}`);
  await page.sees('#messages', 'Two are left');
  await page.leaveFrame();
  await page.sees('.row', 'Answered');
}

async function story(page, hub, shop) {
  await page.visit(`${shop}/tea`);
  await opensChat(page);
  await page.type('#message', `In stock?${ENTER}`);
  await page.sees('#messages', 'In stock?');
  assert.equal(await page.run(() => document.cookie), '', 'WebKit keeps no cookie for a frame of another site');

  await answers(page, hub);

  // The chat has stayed open.
  await page.visit(`${shop}/pots`);
  await page.enterFrame(chatFrame);
  await page.sees('#messages', 'Two are left');

  // WebKit drops the storage of such frames when it quits, and keeps the shop's. A driven one keeps nothing at all, so it stays running.
  await page.run(() => { localStorage.clear(); });
  await page.leaveFrame();
  await page.run(() => { sessionStorage.clear(); });
  await page.visit(`${shop}/tea`);
  await opensChat(page);
  await page.sees('#messages', 'Two are left');
}

await withHub(process.argv[2], async (hub) => {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  // To browsers, `localhost` is another site than the hub's address.
  const shop = `http://localhost:${server.address().port}`;
  const { api, account } = clientOf(hub);
  const owner = await until('an account', () => account(OWNER));
  const { sites: [site] } = await until('a desk', () => api(owner, 'site', { action: { create: { name: 'Tea', origins: [shop], desk: true } } }));
  server.on('request', (_, response) => response.setHeader('content-type', 'text/html').end(`<!doctype html><html lang="en"><title>Shop</title><body>${site.embed}`));
  await withWebKit((page) => story(page, hub, shop));
  console.log('webkit: passed');
});

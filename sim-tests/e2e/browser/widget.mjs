// The widget on pages of many kinds, and what developers can do with it.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { hubs } from './people.mjs';

const WINDOWS = 7;

const line = (forum, more = '', hub = hubs[0]) => `<script src="${hub}/embed.js" data-forum="${forum}" ${more} async></script>`;

/** Small type, right-to-left, isolated, and in another language. */
async function foreignPage(ann, forum) {
  const page = `<html dir="rtl" lang="de" style="font-size: 10px">${line(forum, 'data-position="bottom-right" data-theme="dark"')}`;
  await ann.visits(page, { 'cross-origin-embedder-policy': 'require-corp' });
  await ann.opensChat();
  const { x, width } = await ann.page.locator('section').boundingBox();
  assert.deepEqual([x + width, width], [ann.page.viewportSize().width - 16, 400]);
  assert.equal(await ann.place.locator('#message').getAttribute('placeholder'), 'Nachricht schreiben');
  assert.equal(await ann.place.locator('html').evaluate((html) => getComputedStyle(html).colorScheme), 'dark');
}

async function inline(ann, forum) {
  await ann.visits(`<div id="comments" style="width: 600px; height: 500px"></div>${line(forum, 'data-target="#comments" data-lang="ar"')}`);
  ann.place = ann.page.frameLocator('iframe');
  await ann.settled();
  const { width, height } = await ann.page.locator('section').boundingBox();
  assert.deepEqual([width, height, await ann.place.locator('#close').isVisible()], [600, 500, false]);
  const [send, entry] = await Promise.all(['#send', '#message'].map((control) => ann.place.locator(control).boundingBox()));
  assert.ok(send.x < entry.x, 'the layout is mirrored');
  // A framework renders the element anew.
  await ann.page.locator('#comments').evaluate((target) => target.replaceChildren());
  await ann.page.locator('#comments iframe').waitFor();
}

/** The chat fills its element however that gets its size, and the article scrolls on under the wheel. */
async function layouts(ann, forum) {
  const sizes = { 'min-height: 600px': 600, 'display: flex; height: 300px': 300, 'display: none; height: 250px': 250, '': 480 };
  for (const [style, height] of Object.entries(sizes)) {
    await ann.visits(`<div id="1st" style="width: 600px; ${style}"></div><p style="height: 3000px"></p>${line(forum, 'data-target="#1st"')}`);
    await ann.page.locator('section').waitFor({ state: 'attached' });
    await ann.page.locator('[id="1st"]').evaluate(({ style: own }) => { own.display = own.display.replace('none', ''); });
    const box = await ann.page.locator('section').boundingBox();
    assert.deepEqual([box.width, box.height], [600, height], style);
  }
  ann.place = ann.page.frameLocator('iframe');
  await ann.settled();
  await ann.place.locator('#scroller').hover();
  await ann.page.mouse.wheel(0, 300);
  await ann.page.waitForFunction(() => window.scrollY > 0);
}

/** Nothing is stored of somebody who only reads. Their first click is not lost, although the field is below the fold. */
async function reader(cleo, forum) {
  const stored = async () => [
    (await cleo.page.context().cookies()).length,
    ...await Promise.all(cleo.page.frames().map((frame) => frame.evaluate(() => Object.keys(localStorage).filter((key) => !key.includes('/stream/')).length))),
  ];
  const top = cleo.page.viewportSize().height - 300;
  // The hub's own host name, so that the browser would keep its cookies.
  await cleo.visits(`<body style="margin: ${top}px 0 2000px"><div id="comments"></div>${line(forum, 'data-target="#comments"')}`);
  await cleo.page.goto(cleo.page.url().replace('localhost', '127.0.0.1'));
  cleo.place = cleo.page.frameLocator('iframe');
  await cleo.sees('already there');
  await cleo.place.locator('#company').filter({ hasText: 'here now' }).waitFor();
  assert.deepEqual(await stored(), [0, 0, 0]);

  await cleo.comesToFront();
  const [control, before] = [await cleo.place.locator('#search-open').boundingBox(), await cleo.page.evaluate(() => window.scrollY)];
  await cleo.page.mouse.click(control.x + 10, control.y + 10, { delay: 100 });
  await cleo.place.locator('#search-words').waitFor();
  assert.equal(await cleo.page.evaluate(() => window.scrollY), before);
  await cleo.place.locator('#search-words').press('Escape');
  await cleo.say('now I write');
  await cleo.sees('now I write');
  await cleo.page.reload();
  await cleo.place.locator('#messages .mine').filter({ hasText: 'now I write' }).waitFor();
}

/** Other lines and links of the page are wrong, and the page changes the line. */
async function sloppyPage(ann, forum) {
  await ann.visits(`<title>Tea</title><form name="title"></form><img name="scripts"><link rel="canonical" href="http://">${line('other', 'data-target="]["')}${line(forum, 'id="line" data-theme="light"')}`);
  await ann.opensChat();
  await ann.page.locator('#line').evaluate(({ dataset }) => { dataset.theme = 'dark'; });
  await ann.page.locator('iframe[src*="theme=dark"]').waitFor();
  assert.equal(await ann.page.locator('title').last().textContent(), 'Tea');
}

/** A router replaces the body, with a copy of the line that does not run. */
async function router(ann, forum) {
  await ann.visits(`<body>${line(forum)}${line(`${forum}:`, 'data-per-page data-position="bottom-left"')}`);
  const navigate = (path, keepsLines) => ann.page.evaluate(([to, keeps]) => {
    window.lines ??= document.body.innerHTML;
    history.pushState(null, '', to);
    document.body.replaceWith(Object.assign(document.createElement('body'), { innerHTML: keeps ? window.lines : '' }));
  }, [path, keepsLines]);
  await ann.page.locator('[data-loop-chat=bottom-right] .opener').click();
  ann.place = ann.page.frameLocator('iframe');
  await ann.place.locator('#message').evaluate((entry) => { entry.dataset.mark = 'same'; });
  await navigate('/blog/first/?utm_source=mail', true);
  await ann.page.locator(`[data-forum="${forum}:/blog/first"] .opener`).waitFor();
  assert.equal(await ann.place.locator('#message').getAttribute('data-mark'), 'same', 'an open chat stays');
  await navigate('/imprint', false);
  await ann.page.locator('[data-loop-chat]').first().waitFor({ state: 'detached' });
  await navigate('/shop', true);
  await ann.page.locator(`[data-forum="${forum}:/shop"] .opener`).waitFor();
  await ann.visits(line(forum, 'data-per-page="normalized"'));
  await ann.page.locator('.opener').waitFor();
  await ann.page.evaluate(() => history.pushState(null, '', '/shop//index.html#/tea'));
  await ann.page.locator(`[data-forum="${forum}/shop/tea"] .opener`).waitFor();
}

/** Pages that differ only in their query get the snippet of the guide. */
async function articles(ann, forum) {
  const guide = await readFile(new URL('../../../docs/sites/embed.md', import.meta.url), 'utf8');
  await ann.visits(line(forum, /data-per-page="\w+"/.exec(guide)[0]));
  await ann.opensChat();
  const shows = async (address, name) => {
    await ann.page.evaluate((to) => history.pushState(null, '', to), address);
    await ann.page.locator(`[data-forum^="${forum}/${name}"] iframe`).waitFor();
    await ann.settled();
  };
  await shows('/article.php?id=42', 'article?id=42');
  await ann.say('about tea');
  await ann.sees('about tea');
  await shows('/article.php?id=43', 'article?id=43');
  assert.equal(await ann.item('about tea').count(), 0);
  await shows('/article.php?fbclid=x&id=42&utm_source=mail', 'article?id=42');
  await ann.sees('about tea');

  const requests = ann.asksFor(new RegExp(`^${hubs[0]}`));
  await shows('/draft.php?id=42&key=hush', 'draft?id=42&');
  assert.deepEqual([requests.length > 0, requests.filter((url) => url.includes('hush'))], [true, []]);
}

async function api(ann, ben, forum) {
  const listener = `<script>document.addEventListener('loopchat:ready', ({ detail }) => {
    Object.assign(window, { chat: detail, heard: [] });
    ['unread', 'message'].forEach((type) => chat.addEventListener(type, (event) => heard.push(event.detail)));
    chat.open();
  });</script>`;
  // The first line's hub is gone.
  await ann.visits(listener + line(`${forum}_first`, '', '/gone') + line(`${forum}_first`));
  ann.place = ann.page.frameLocator('iframe');
  await ann.settled();
  await ann.page.evaluate((name) => window.chat.setForum(name), forum);
  await ann.sees('already there');
  await ann.place.locator('#company').filter({ hasText: 'here now' }).waitFor();
  await ben.say('**news** for the page');
  await ann.page.waitForFunction(() => window.heard.some(({ text, isOwn }) => text === 'news for the page' && !isOwn));
  await ann.page.evaluate(() => window.chat.close());
  await ben.say('while it is closed');
  await ann.page.waitForFunction(() => window.heard.at(-1).count === 1 && !window.chat.isOpen);

  // A closed chat says that a message waits, and goes on sending it. What arrives meanwhile is unread.
  const posts = /api\/v1\/messages/;
  await ann.page.route(posts, (route) => (route.request().method() === 'POST' ? route.abort() : route.continue()));
  await ann.opensChat();
  await ann.say('on a bad line');
  await ann.place.locator('#close').click();
  await ann.page.getByRole('button', { name: /Not sent yet/ }).waitFor();
  await ben.say('behind her back');
  await ann.page.waitForFunction(() => window.heard.some(({ text }) => text === 'behind her back') && window.chat.unread.count === 1 && !window.chat.isOpen);
  await ann.page.unroute(posts);
  await ben.sees('on a bad line');
  await ann.page.locator('iframe').waitFor({ state: 'detached' });
  await ann.page.evaluate(() => window.chat.destroy());
  assert.deepEqual([await ann.page.locator('[data-loop-chat]').count(), await ann.page.title()], [0, '']);
}

/** Of several lines, the visitor stays with one hub, which has their session. The button closes a frame that shows anything else. */
async function lines(ann, forum) {
  const used = new Set();
  for (const order of [[0, 2], [2, 0]]) {
    await ann.visits(order.map((hub) => line(forum, '', hubs[hub]).replace(' async', '')).join(''));
    await ann.opensChat();
    used.add(new URL(await ann.page.locator('iframe').getAttribute('src')).origin);
  }
  assert.equal(used.size, 1);
  await ann.page.locator('.opener').waitFor({ state: 'hidden' });
  await ann.place.locator('html').evaluate(() => { setTimeout(() => location.replace('/favicon.svg')); });
  await ann.page.locator('.opener').click();
  await ann.page.locator('iframe').waitFor({ state: 'detached' });
}

/** Over HTTP/1.1, a browser has six connections to a hub. */
async function windows(ben) {
  const pages = [];
  for (let opened = 1; opened < WINDOWS; opened += 1) {
    pages.push(await ben.page.context().newPage());
    await pages.at(-1).goto(ben.address(2));
    await pages.at(-1).locator('#messages > li').first().waitFor();
  }
  await ben.say('to all windows');
  for (const page of pages) {
    await page.locator('#messages').getByText('to all windows').waitFor();
    await page.close();
  }
}

export default async (person, { forum }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ben.open(2);
  await ben.say('already there');
  await ben.sees('already there');
  await foreignPage(ann, forum);
  await inline(ann, forum);
  await layouts(ann, forum);
  await reader(await person('Cleo'), forum);
  await sloppyPage(ann, forum);
  await router(ann, forum);
  await articles(ann, forum);
  await api(ann, ben, forum);
  await lines(ann, forum);
  await windows(ben);
};

// Takes the whole tour of `make run` in Chromium, and tests the launcher's guards: `node tour.mjs PROGRAMS`.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEMO, withBrowser, withFolder, withSystem } from './local.mjs';

/** @import { Browser, FrameLocator, Page } from 'playwright-core' */

const TIMEOUT_MS = 90_000;
const LAPTOP = { width: 1366, height: 768 };
const PHONE = { width: 320, height: 568 };
const ANSWER = 'Yes, from ten to four.';
const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/**
 * Checks the page on a dark phone and a light laptop. The chat in its frames has a test of its own.
 * @param {Page} page
 */
async function assertAccessible(page) {
  await page.evaluate(axe);
  for (const [colorScheme, size] of [['dark', PHONE], ['light', LAPTOP]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    const { violations } = await page.evaluate(() => window.axe.run({ iframes: false, resultTypes: ['violations'] }));
    assert.deepEqual(violations.flatMap(({ nodes }) => nodes.map((node) => node.html + node.failureSummary)), []);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page fits the window');
  }
}

/**
 * Calls the launcher as its page does, except for `changed` headers. `fetch` could not send another `Host`.
 * @param {URL} link
 * @param {string} path
 * @param {object} [body]
 * @param {Record<string, string>} [changed] An empty one is left out.
 */
async function call(link, path, body, changed) {
  const all = { 'authorization': `Bearer ${link.hash.slice(1)}`, 'content-type': 'application/json', ...changed };
  const headers = Object.fromEntries(Object.entries(all).filter(([, value]) => value));
  const sent = request(link.origin + path, { method: body ? 'POST' : 'GET', headers, agent: false });
  sent.end(body && JSON.stringify(body));
  const [response] = await once(sent, 'response');
  return { status: response.statusCode, headers: response.headers, text: Buffer.concat(await response.toArray()).toString() };
}

/** @param {URL} link */
const stateOf = async (link) => JSON.parse((await call(link, '/api/state')).text);

/**
 * The state lacks its summary and its forum while no hub answers in time, as during an election.
 * @param {URL} link
 * @param {'summary' | 'forum'} part
 */
async function stateWith(link, part) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline;) {
    const state = await stateOf(link);
    if (state[part]) return state;
  }
  throw new Error(`the launcher's state has no ${part}`);
}

/** @param {URL} link */
const stoppedCount = async (link) => (await stateOf(link)).processes.filter((process) => !process.is_running).length;

/** @param {URL} link */
const drainingCount = async (link) => (await stateWith(link, 'summary')).summary.peers.filter(({ state }) => state === 'draining').length;

/** @type {(page: Page, name: string | RegExp) => Promise<void>} */
const press = (page, name) => page.getByRole('button', { name, disabled: false }).press('Enter');

/** @type {(page: Page, step: string) => Promise<void>} */
const completed = (page, step) => page.locator(`#step-${step}.is-done`).waitFor();

/** @type {(chat: FrameLocator, text: string) => Promise<void>} */
const sees = (chat, text) => chat.locator('#messages > li[data-id]').filter({ hasText: text }).first().waitFor();

/** @type {(chat: FrameLocator, text: string) => Promise<void>} */
async function say(chat, text) {
  await chat.locator('#message').fill(text);
  await chat.locator('#message').press('Enter');
  await sees(chat, text);
}

/** @type {(page: Page, name: string) => Promise<Page>} */
async function openTab(page, name) {
  const opened = page.context().waitForEvent('page');
  await page.getByRole('link', { name }).press('Enter');
  return opened;
}

/** @type {(link: URL, data: string) => Promise<void>} */
async function checkGuards(link, data) {
  const strangers = [
    [{ authorization: '' }, 401],
    [{ authorization: `Bearer ${'0'.repeat(32)}` }, 401],
    [{ origin: (await stateOf(link)).hub }, 403],
    [{ host: `rebound.example:${link.port}` }, 403],
  ];
  for (const [headers, status] of strangers) {
    for (const [path, body] of [['/api/state'], ['/api/stop', { name: 'hub-1' }], ['/api/dashboard', {}], ['/api/inbox', {}]]) {
      const refused = await call(link, path, body, headers);
      assert.equal(refused.status, status, `${path} with ${JSON.stringify(headers)}`);
      assert.equal(refused.headers['access-control-allow-origin'], undefined);
    }
  }
  assert.equal((await call(link, '/api/stop', { name: 'x'.repeat(2000) })).status, 413);
  assert.equal(await stoppedCount(link), 0);
  assert.match((await call(link, '/')).headers['content-security-policy'], /frame-ancestors 'none'/);

  const adminToken = (await readFile(join(data, 'admin-token'), 'utf8')).trim();
  assert.ok(!(await call(link, '/api/state')).text.includes(adminToken));
  assert.equal((await stat(join(data, 'recovery-key'))).mode & 0o777, 0o600);
}

/** @type {(page: Page, link: URL) => Promise<void>} */
async function writeAndFailOver(page, link) {
  const forum = page.frameLocator('#forum');
  await sees(forum, 'Where are these messages stored?');
  await say(forum, 'My first message');
  await completed(page, 'write');

  await press(page, 'Next');
  await press(page, /^Stop hub/);
  await page.getByText('Now write another message').waitFor();
  await page.reload();
  // The chat may load before any hub has given a summary. Until then, the tour would not count a message for this step.
  await page.getByText('Now write another message').waitFor();
  await completed(page, 'write');
  await sees(forum, 'My first message');
  assert.equal(await page.locator('#step-failover.is-done').count(), 0, 'the step waits for a message');
  await say(forum, 'Still here');
  await completed(page, 'failover');

  const survivor = (await stateOf(link)).processes.find((process) => process.is_running);
  assert.match((await call(link, '/api/stop', { name: survivor.name })).text, /needs 2 of its 3 hubs/);
}

/** @type {(page: Page, link: URL) => Promise<void>} */
async function sleepAndDrain(page, link) {
  await press(page, 'Next');
  await press(page, /^Put peer-\d to sleep/);
  await completed(page, 'sleep');
  await say(page.frameLocator('#forum'), 'Good night');
  await assertAccessible(page);
  assert.equal(await stoppedCount(link), 2, 'the launcher restarts neither the hub nor the peer');

  const before = (await stateWith(link, 'forum')).forum.replicas;
  await press(page, 'Next');
  await press(page, /^First wake/);
  const drained = page.waitForResponse('**/api/drain');
  await page.getByRole('button', { name: /^Drain/, disabled: false }).dblclick();
  await drained;
  // A page whose summary is still the old one may offer any other peer.
  for (const peer of before) {
    assert.equal((await call(link, '/api/drain', { peer })).status, 200);
  }
  await completed(page, 'drain');
  assert.equal(await drainingCount(link), 1);
  const after = (await stateWith(link, 'forum')).forum.replicas;
  assert.equal(after.filter((peer) => !before.includes(peer)).length, 1, `the forum moved from ${before} to ${after}`);
}

/** @param {Page} page */
async function answerCustomer(page) {
  await press(page, 'Next');
  await sees(page.frameLocator('#desk'), 'sample question');

  const inbox = await openTab(page, 'Open the inbox');
  await sees(inbox.frameLocator('iframe'), 'sample question');
  await say(inbox.frameLocator('iframe'), ANSWER);
  await inbox.close();
  await sees(page.frameLocator('#desk'), ANSWER);
  await completed(page, 'answer');
}

/** @param {Page} page */
async function staysThemselvesAfterAReload(page) {
  await page.reload();
  await sees(page.frameLocator('#desk'), ANSWER);
  await press(page, 'Public forum');
  await say(page.frameLocator('#forum'), 'Me again');

  const { origin } = new URL(await page.locator('#forum').getAttribute('src'));
  const { messages } = await (await fetch(`${origin}/api/v1/messages?forum=sample-forum`)).json();
  const authorOf = (text) => messages.find((message) => message.text === text).author;
  assert.deepEqual(authorOf('Me again'), authorOf('My first message'));
}

/** @type {(page: Page, link: URL) => Promise<void>} */
async function finish(page, link) {
  await press(page, 'Next');
  await page.locator('#snippet').getByText('/embed.js').waitFor();
  await assertAccessible(page);

  const dashboard = await openTab(page, 'Open the dashboard');
  await dashboard.waitForURL((url) => url.port !== link.port && url.pathname === '/');
  const read = (path) => dashboard.evaluate(async (route) => (await fetch(route)).json(), path);
  const { forums } = await read('/api/forums');
  assert.deepEqual(forums.map(({ replicas }) => replicas.length), [3, 1], 'only the trusted peer has the desk');
  assert.deepEqual(forums[1].replicas, [1]);
  await dashboard.close();

  await press(page, 'Start over');
  await page.getByText('0 of 5 done').waitFor();
  await page.locator('#health.is-ok').waitFor();
  assert.equal(await stoppedCount(link), 0);
  await page.locator('#picture').filter({ hasNotText: /Drain/ }).waitFor();
}

/**
 * Only one peer stores the desk. If its hub was stopped, the desk may be unreadable until that peer has connected to another one.
 * @type {(link: URL, stoppedHub: number) => Promise<void>}
 */
async function waitForPeerOfDesk(link, stoppedHub) {
  for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await sleep(100)) {
    const { summary, desk } = await stateWith(link, 'summary');
    const hub = summary.peers.find(({ name }) => name === desk.peer).connected_to_hub;
    if (hub !== null && hub !== stoppedHub) return;
  }
  throw new Error("the desk's peer is connected to no running hub");
}

/**
 * When the tour is repeated, the chat's own hub may be the leader that it stops.
 * @type {(page: Page, link: URL) => Promise<void>}
 */
async function loseHubOfChat(page, link) {
  const { hub, summary } = await stateWith(link, 'summary');
  const own = summary.hubs.find(({ http }) => hub.endsWith(http));
  assert.equal((await call(link, '/api/stop', { name: `hub-${own.hub}` })).status, 200);

  const other = (await stateOf(link)).hub;
  assert.notEqual(other, hub);
  const frame = await (await page.locator('#forum').elementHandle()).contentFrame();
  await frame.waitForURL((url) => url.origin === other);
  await sees(page.frameLocator('#forum'), 'Still here');
  await say(page.frameLocator('#forum'), 'Hello from another hub');
  await waitForPeerOfDesk(link, own.hub);
}

/** @param {Page} page */
async function showsButtonsWithThePicture(page) {
  await page.setViewportSize({ width: 390, height: 740 });
  await page.locator('#step-failover .opener').click();
  const order = page.getByRole('button', { name: /^Stop hub/ });
  await order.waitFor();
  await page.locator('#picture').evaluate((picture) => picture.scrollIntoView({ block: 'end' }));
  const [button, tour, picture] = await Promise.all([order, page.locator('#tour'), page.locator('#picture')].map((one) => one.boundingBox()));
  if (process.env.SCREENSHOTS) {
    await page.screenshot({ path: `${process.env.SCREENSHOTS}/tour-390.png` });
  }
  assert.ok(button.y >= 0 && button.y + button.height <= tour.y + tour.height, 'the button is in view');
  assert.ok(picture.y >= tour.y + tour.height && picture.y + picture.height <= 741, `the whole picture is in view: ${JSON.stringify([tour, picture])}`);
  await page.locator('#step-write .opener').click();
  await page.setViewportSize(LAPTOP);
}

/** @type {(browser: Browser, link: URL) => Promise<void>} */
async function takeTour(browser, link) {
  const context = await browser.newContext({ viewport: LAPTOP, reducedMotion: 'reduce' });
  context.setDefaultTimeout(TIMEOUT_MS);
  const errors = [];
  context.on('weberror', (event) => errors.push(event.error()));
  const page = await context.newPage();

  await page.goto(link.origin);
  await page.getByText('Open the address from your terminal').waitFor();
  await assertAccessible(page);
  await page.goto(link.href);
  await page.locator('#health.is-ok').waitFor();
  assert.equal(new URL(page.url()).hash, '', 'the token leaves the address bar');

  await showsButtonsWithThePicture(page);
  await writeAndFailOver(page, link);
  await sleepAndDrain(page, link);
  await answerCustomer(page);
  await staysThemselvesAfterAReload(page);
  await finish(page, link);
  await loseHubOfChat(page, link);
  assert.deepEqual(errors, []);
}

/**
 * Lists all that a repeated seeding could add to.
 * @type {(link: URL, data: string) => Promise<object>}
 */
async function inventory(link, data) {
  const { hub, desk, forum_name: forum } = await stateOf(link);
  const record = JSON.parse(await readFile(join(data, 'demo.json'), 'utf8'));
  const messageIds = async (name) => {
    const response = await fetch(`${hub}/api/v1/messages?forum=${name}`, { headers: { 'loop-session': record.customer_session } });
    return (await response.json()).messages.map(({ id }) => id);
  };
  const key = await readFile(join(data, 'recovery-key'), 'utf8');
  return { key, desk: desk.id, forum: await messageIds(forum), conversation: await messageIds(`${desk.id}/chat`) };
}

/**
 * Makes the folder look as if its first run had ended just before it noted that the samples were complete.
 * @param {string} data
 */
async function markInterrupted(data) {
  const file = join(data, 'demo.json');
  const record = JSON.parse(await readFile(file, 'utf8'));
  await writeFile(file, JSON.stringify({ ...record, desk: '', is_complete: false }));
}

const [programs] = process.argv.slice(2);
assert.ok(programs, 'usage: node tour.mjs PROGRAMS');

await withFolder(async (data) => {
  const first = await withSystem(programs, data, DEMO, async (link) => {
    await checkGuards(link, data);
    await withBrowser((browser) => takeTour(browser, link));
    assert.ok((await stateWith(link, 'summary')).summary.archive.on);
    return inventory(link, data);
  });

  const runAgain = () => withSystem(programs, data, DEMO, (link) => inventory(link, data));
  assert.deepEqual(await runAgain(), first, 'a second run adds nothing');
  await markInterrupted(data);
  assert.deepEqual(await runAgain(), first, 'completing the samples repeats none of them');
});

await withFolder(async (data) => {
  const small = ['--hubs', '1', '--peers', '1'];
  await withSystem(programs, data, small, async (link) => assert.equal(link.hash, ''));
  const { summary, missing } = await withSystem(programs, data, [...small, '--demo'], (link) => stateWith(link, 'summary'));
  assert.deepEqual([summary.forums, summary.archive.on], [0, false], 'a folder that was in use gets no samples');
  assert.match(missing, /no samples/);
});

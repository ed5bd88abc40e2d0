// Takes the pictures of the README and the manual: `make screenshot`, or `node screenshot.mjs PROGRAMS FOLDER`.
//
// All show real systems: three people in the chat of an example site, the dashboard, and the tour after a failover.
import { join } from 'node:path';
import { DEMO, withBrowser, withFolder, withHub, withSystem } from './local.mjs';

/** @import { Browser, FrameLocator, Page } from 'playwright-core' */
/** @typedef {{ page: Page, chat: FrameLocator }} Visitor */

const VIEWPORT = { width: 1000, height: 620 };
const LAPTOP = { width: 1280, height: 720 };

/** The picture shows the page of the first speaker. */
const CONVERSATION = [
  ['Maya', 'Are we open on Saturday? I have tomato seedlings to give away.'],
  ['Tom', 'Yes, from **ten**. Save me two!'],
  ['Priya', 'I will bring the cake, @Maya.'],
  ['Maya', 'Perfect, see you there.'],
];

/** @param {string} hub */
const examplePage = (hub) => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Mill Lane Community Garden</title>
<style>
  body { margin: 0; font: 17px/1.55 system-ui, sans-serif; color: #26302a; background: #f7f6f0; }
  nav { display: flex; gap: 1.5rem; padding: 1.1rem 2.5rem; background: #fff; border-bottom: 1px solid #dfe2d6; }
  nav b { color: #1f7a4d; }
  main { width: 29rem; padding: 1.2rem 2.5rem; }
  h1 { font: bold 2.3rem/1.2 Georgia, serif; }
  article { margin-top: 1rem; padding: .8rem 1.1rem; background: #fff; border: 1px solid #dfe2d6; border-radius: .6rem; }
  article b { display: block; }
</style>
<nav><b>Mill Lane Garden</b><span>Plots</span><span>Events</span><span>Contact</span></nav>
<main>
  <h1>Grow something with your neighbours</h1>
  <p>Forty plots, one greenhouse and a shed full of tools. Everybody is welcome, with or without green fingers.</p>
  <article><b>Seedling swap</b>Saturday from 10:00, at the greenhouse</article>
  <article><b>Compost for beginners</b>Wednesday at 18:00, behind the shed</article>
</main>
<script src="${hub}/embed.js" data-forum="mill-lane-garden" data-title="Garden chat" data-color="#1f7a4d" async></script>`;

/**
 * Opens the example site in a browser context of its own, and enters a name in the chat.
 * @param {Browser} browser
 * @param {string} hub
 * @param {string} name
 * @returns {Promise<Visitor>}
 */
async function visit(browser, hub, name) {
  const page = await browser.newPage({ viewport: VIEWPORT, locale: 'en-GB', colorScheme: 'light', reducedMotion: 'reduce' });
  await page.route(`${hub}/garden`, (route) => route.fulfill({ contentType: 'text/html', body: examplePage(hub) }));
  await page.goto(`${hub}/garden`);
  await page.locator('[data-loop-chat] .opener').click();
  const chat = page.frameLocator('iframe');
  await chat.locator('#messages > li').first().waitFor();
  await chat.locator('#settings-open').click();
  await chat.locator('#your-name').fill(name);
  await chat.locator('#your-name').press('Enter');
  await chat.locator('#settings-said').filter({ hasText: 'Saved.' }).waitFor();
  await chat.locator('#settings-close').click();
  return { page, chat };
}

/**
 * @param {Browser} browser
 * @param {string} hub
 * @param {string} picture
 */
async function photographChat(browser, hub, picture) {
  /** @type {Map<string, Visitor>} */
  const visitors = new Map();
  for (const [name, text] of CONVERSATION) {
    const speaker = visitors.get(name) ?? await visit(browser, hub, name);
    visitors.set(name, speaker);
    await speaker.chat.locator('#message').fill(text);
    await speaker.chat.locator('#message').press('Enter');
    for (const { chat } of visitors.values()) {
      await chat.locator('#messages > li[data-id]').filter({ hasText: text.replaceAll('**', '') }).waitFor();
    }
  }
  const [first, ...others] = visitors.values();
  for (const { chat } of [first, others[0]]) {
    await chat.locator('#messages').getByText('the cake').hover();
    await chat.locator('#actions .react').click();
    await chat.locator('#picker [value="🎉"]').click();
  }
  await first.chat.locator('.reaction').filter({ hasText: '2' }).waitFor();
  await first.chat.locator('#message').focus();
  await first.page.mouse.move(0, 0);
  await first.page.screenshot({ path: picture });
}

/**
 * @param {Browser} browser
 * @param {URL} link
 * @param {string} folder
 */
async function photographDemo(browser, link, folder) {
  const context = await browser.newContext({ viewport: LAPTOP, locale: 'en-GB', colorScheme: 'light', reducedMotion: 'reduce' });
  const page = await context.newPage();
  await page.goto(link.href);
  const chat = page.frameLocator('#forum');
  await chat.getByText('Sample volunteer').first().waitFor();
  await chat.locator('#message').fill('Hello! What if a server fails?');
  await chat.locator('#message').press('Enter');
  await page.getByRole('button', { name: 'Next' }).click();
  await page.locator('.picture-tag.is-archive').first().waitFor();

  const opened = context.waitForEvent('page');
  await page.locator('#dashboard').click();
  const dashboard = await opened;
  await dashboard.locator('.picture-tag.is-copy').first().waitFor();
  await dashboard.screenshot({ path: join(folder, 'dashboard.png') });
  await dashboard.close();

  await page.getByRole('button', { name: /^Stop hub/ }).click();
  await page.getByText('Now write another message').waitFor();
  await chat.locator('#message').fill('The leader is gone, and I can still write.');
  await chat.locator('#message').press('Enter');
  await page.locator('#step-failover.is-done').waitFor();
  await page.locator('#picture:has(.is-down):not(:has(.is-away, .is-faint))').waitFor();
  await page.locator('#events:has(.is-good:first-child)').getByText('is now the leader').first().waitFor();
  await page.mouse.move(0, 0);
  await page.screenshot({ path: join(folder, 'demo.png') });
}

const [programs, folder] = process.argv.slice(2);
if (!programs || !folder) {
  throw new Error('usage: node screenshot.mjs PROGRAMS FOLDER');
}
await withHub(programs, (hub) => withBrowser((browser) => photographChat(browser, hub, join(folder, 'chat.png'))));
await withFolder((data) => withSystem(programs, data, DEMO, (link) => withBrowser((browser) => photographDemo(browser, link, folder))));

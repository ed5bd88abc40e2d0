// What the widget and the chat cost a browser: `node chat_page.mjs PROGRAMS`. Bytes, layout shift, round trips, and long tasks.
import { fill, loadAll } from '../../sim-tests/e2e/browser/history.mjs';
import { withHubAndBrowser } from '../../sim-tests/e2e/browser/local.mjs';

/** @import { Browser, Page } from '../../sim-tests/e2e/browser/local.mjs' */

const FORUM = 'long';
const MESSAGES = 5000;
/** So long that the browser has made every request that needs no further answer. */
const SETTLE_MS = 2000;

/**
 * Performance entries of a type since the page has loaded.
 * @param {Page} page
 * @param {string} type
 * @returns {Promise<{ startTime: number, duration: number, value: number }[]>}
 */
const entries = (page, type) => page.evaluate((wanted) => {
  const observer = new PerformanceObserver(() => {});
  observer.observe({ type: wanted, buffered: true });
  return observer.takeRecords().map((entry) => entry.toJSON());
}, type);

/**
 * Loads a page that embeds the widget.
 * @param {Page} page
 * @param {string} hub
 */
async function visitHost(page, hub) {
  const body = `<!doctype html><link rel="icon" href="data:,"><p>${'Text. '.repeat(500)}</p><script src="embed.js" data-forum="${FORUM}" async></script>`;
  await page.route('**/host', (route) => route.fulfill({ contentType: 'text/html', body }));
  await page.goto(`${hub}/host`, { waitUntil: 'networkidle' });
}

/**
 * @param {Browser} browser
 * @param {string} hub
 */
async function measureBytes(browser, hub) {
  const page = await browser.newPage();
  /** @type {Promise<number>[]} */
  const sizes = [];
  page.on('requestfinished', (request) => request.url().endsWith('/host') || sizes.push(request.sizes().then((size) => size.responseBodySize)));
  const transferred = async () => {
    const all = await Promise.all(sizes.splice(0));
    return `${all.reduce((sum, size) => sum + size, 0)} bytes in ${all.length} requests`;
  };
  await visitHost(page, hub);
  const shift = (await entries(page, 'layout-shift')).reduce((sum, { value }) => sum + value, 0);
  console.log(`closed widget: ${await transferred()}, layout shift ${shift}`);
  await page.locator('.opener').click();
  await page.frameLocator('iframe').locator('#messages .message').first().waitFor();
  await page.waitForTimeout(SETTLE_MS);
  console.log(`open chat: ${await transferred()}`);
  await page.close();
}

/**
 * Requests are held, and answered together: each such wave is one round trip.
 * @param {Browser} browser
 * @param {string} hub
 */
async function measureRoundTrips(browser, hub) {
  const page = await browser.newPage();
  await visitHost(page, hub);
  /** @type {(() => Promise<void>)[]} */
  const held = [];
  await page.route('**/*', (route) => held.push(() => route.continue()));
  await page.locator('.opener').click();
  // A locator in the frame would wait for its page, which is held.
  const shownMessages = () => page.frames().find((frame) => frame.url().includes('search-secure.php'))?.locator('#messages .message').count();
  let waves = 0;
  for (await page.waitForTimeout(SETTLE_MS); !(await shownMessages()); waves += 1) {
    if (!held.length) {
      throw new Error('the chat shows no messages, and asks for none');
    }
    await Promise.all(held.splice(0).map((answer) => answer()));
    await page.waitForTimeout(SETTLE_MS);
  }
  console.log(`first messages: ${waves - 1} round trips after the chat's page`);
  await page.close();
}

/**
 * Scrolls from the top to the end in equal steps, one in each frame.
 * @param {Page} page
 * @param {number} screens The length of a step.
 */
const sweep = (page, screens) => page.locator('#scroller').evaluate(async (scroller, step) => {
  const [begun, ids] = [performance.now(), new Set()];
  let [frames, blank] = [0, 0];
  for (; !frames || scroller.scrollTop + scroller.clientHeight < scroller.scrollHeight - 1; frames += 1) {
    scroller.scrollTop = frames && scroller.scrollTop + step * scroller.clientHeight;
    await new Promise(requestAnimationFrame);
    const view = scroller.getBoundingClientRect();
    const seen = [...scroller.querySelectorAll('#messages > li')].filter((item) => {
      const { top, bottom } = item.getBoundingClientRect();
      return bottom > view.top && top < view.bottom;
    });
    seen.forEach((item) => ids.add(item.getAttribute('data-id')));
    blank += Number(!seen.length);
  }
  return `${ids.size} messages seen, ${blank} blank frames, ${((performance.now() - begun) / frames).toFixed(1)} ms a frame`;
}, screens);

/**
 * Scrolls from the end to the top, while the pointer takes the toolbar from one message to another.
 * @param {Page} page
 */
async function turnWheel(page) {
  const scroller = await page.locator('#scroller').evaluateHandle((element) => element);
  let steps = 0;
  for (; await scroller.evaluate((element) => element.scrollTop); steps += 1) {
    await page.mouse.move(200, 200 + 100 * (steps % 3));
    await page.mouse.wheel(0, -1000);
  }
  return `${steps} steps`;
}

/**
 * @param {Browser} browser
 * @param {string} hub
 */
async function measureScrolling(browser, hub) {
  const page = await browser.newPage({ viewport: { width: 400, height: 680 } });
  await page.goto(`${hub}/search-secure.php?uniqueFeedbackId=${FORUM}`);
  await page.locator('#more').waitFor();
  const tasks = await page.evaluateHandle(() => {
    const durations = /** @type {number[]} */ ([]);
    new PerformanceObserver((list) => durations.push(...list.getEntries().map((task) => task.duration))).observe({ type: 'longtask', buffered: true });
    return durations;
  });
  /** @type {Record<string, () => Promise<string>>} */
  const phases = {
    loading: async () => `${await loadAll(page)} pages`,
    'scrolling, a screen a frame': () => sweep(page, 1),
    'the wheel, with a moving pointer': () => turnWheel(page),
    'dragging the scrollbar, 10 screens a frame': () => sweep(page, 10),
  };
  for (const [name, run] of Object.entries(phases)) {
    const result = await run();
    await page.waitForTimeout(SETTLE_MS);
    const long = await tasks.evaluate((durations) => durations.splice(0));
    console.log(`${name}: ${result}; ${long.length} tasks above 50 ms${long.length ? `, the longest ${Math.max(...long)} ms` : ''}`);
  }
}

await withHubAndBrowser(process.argv[2], async (hub, browser) => {
  await fill(hub, FORUM, MESSAGES);
  await measureBytes(browser, hub);
  await measureRoundTrips(browser, hub);
  await measureScrolling(browser, hub);
});

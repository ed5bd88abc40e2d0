// What the widget and the chat cost a browser: `node chat_page.mjs PROGRAMS`. Bytes, layout shift, round trips, and long tasks.
import { withHubAndBrowser } from '../../sim-tests/e2e/browser/local.mjs';

/** @import { Browser, Page } from '../../sim-tests/e2e/browser/local.mjs' */

const FORUM = 'long';
const MESSAGES = 5000;
const WRITERS = 10;
/** So long that the browser has made every request that needs no further answer. */
const SETTLE_MS = 2000;

/** @param {string} hub */
async function fill(hub) {
  await Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
    for (let number = writer; number < MESSAGES; number += WRITERS) {
      const message = `Message ${number} with **bold** text and a link, https://example.org/${number} ${'and more words '.repeat(number % 7)}`;
      const fields = { passcode: FORUM, ses: `writer${writer}`, your_name: `Writer ${writer}`, msg_id: `${number + 1}`, message };
      const body = new URLSearchParams({ action: 'ssshout', remoteapp: 'true', cs: '21633478', typing: 'off', ...fields });
      const answer = await fetch(`${hub}/index.php`, { method: 'POST', body });
      if (!(await answer.text()).includes('"sid"')) {
        throw new Error(`message ${number} was not stored: ${answer.status}`);
      }
    }
  }));
}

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
 * @param {Browser} browser
 * @param {string} hub
 */
async function measureScrolling(browser, hub) {
  const page = await browser.newPage({ viewport: { width: 400, height: 680 } });
  await page.goto(`${hub}/search-secure.php?uniqueFeedbackId=${FORUM}`);
  for (let shown = 26; shown < MESSAGES; shown += 500) {
    await page.locator('#more:not([aria-busy])').dispatchEvent('click');
    await page.waitForFunction((count) => document.querySelectorAll('#messages > li').length >= count, Math.min(shown + 500, MESSAGES), { polling: 200 });
  }
  // The driver's search for an element is a long task of its own among so many, so it is done before the start.
  const list = await page.locator('#scroller').evaluateHandle((element) => element);
  // The last messages are painted after they are counted.
  await page.waitForTimeout(SETTLE_MS);
  const start = await page.evaluate(() => performance.now());
  const { frames, ms } = await list.evaluate(async (scroller) => {
    const begun = performance.now();
    let count = 0;
    for (scroller.scrollTop = 0; scroller.scrollTop + scroller.clientHeight < scroller.scrollHeight - 1; count += 1) {
      scroller.scrollTop += scroller.clientHeight;
      await new Promise(requestAnimationFrame);
    }
    return { frames: count, ms: performance.now() - begun };
  });
  const tasks = await entries(page, 'longtask');
  const summary = (/** @type {typeof tasks} */ some) => `${some.length} tasks above 50 ms${some.length ? `, the longest ${Math.max(...some.map((one) => one.duration))} ms` : ''}`;
  console.log(`loading ${MESSAGES} messages: ${summary(tasks.filter((task) => task.startTime < start))}`);
  console.log(`scrolling through them, a screen a frame: ${summary(tasks.filter((task) => task.startTime >= start))}; ${(ms / frames).toFixed(1)} ms a frame`);
}

await withHubAndBrowser(process.argv[2], async (hub, browser) => {
  await fill(hub);
  await measureBytes(browser, hub);
  await measureRoundTrips(browser, hub);
  await measureScrolling(browser, hub);
});

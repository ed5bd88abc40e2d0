// No test, but a measurement (docs/contributing/benchmarks.md): how soon the second page of a search is there for somebody who has read the first one,
// when somebody else has turned to it before.
import { hasAgreed } from './shop.mjs';

const SEARCHES = 20;
const MESSAGES = 45; // two pages and more
const READS = 1000; // milliseconds for which somebody looks at the first page

const WORDS = Array.from({ length: SEARCHES }, (_, at) => `word${10 + at}`);
// In each message on second pages one word is missing: so none of these is like another.
const text = (number) => `${number}: ${WORDS.filter((_, at) => number !== 5 + at).join(' ')}`;

/** Turns the page. Milliseconds until the next one is there. */
const turns = ({ page }) => page.evaluate(async () => {
  const found = document.getElementById('found');
  const begun = performance.now();
  const isThere = new Promise((resolve) => { new MutationObserver(resolve).observe(found, { childList: true }); });
  document.getElementById('search-more').click();
  await isThere;
  return performance.now() - begun;
});

/** Searches for each word and reads on. How long each second page took, in order. */
async function searches(someone) {
  const waits = [];
  for (const word of WORDS) {
    await someone.looksFor(word);
    await someone.page.locator('#search-more').waitFor();
    await someone.page.waitForTimeout(READS);
    waits.push(await turns(someone));
    await someone.page.locator('#search-close').click();
  }
  return waits.sort((a, b) => a - b);
}

/** Counts what this page sends to others. */
const counts = ({ page }) => page.addInitScript(() => {
  const { send } = RTCDataChannel.prototype;
  window.sent = 0;
  RTCDataChannel.prototype.send = function counted(data) {
    window.sent += data.length;
    return send.call(this, data);
  };
});

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await Promise.all([ann, ben].map(({ page }) => hasAgreed(page)));
  await counts(ann);
  await ann.open(1);
  await ann.saysAll([...Array.from({ length: MESSAGES }, (_, number) => text(number)), 'that is all']);
  await ann.sees('that is all', 120_000);
  let sentBefore = 0;
  for (const someone of [ann, ben]) {
    const asked = someone.asksFor(/\/search\?.*\bpage=2\b/);
    const sizes = [];
    someone.page.on('response', async (response) => {
      if (/\/search\?.*\bpage=1\b/.test(response.url())) {
        sizes.push((await response.json()).next[0].size);
      }
    });
    if (someone !== ann) {
      await someone.open(1);
      sentBefore = await ann.page.evaluate(() => window.sent);
    }
    const waits = await searches(someone);
    const [middle, late] = [waits[SEARCHES >> 1], waits[Math.ceil(0.95 * SEARCHES) - 1]].map((wait) => wait.toFixed(1));
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    console.log(`${someone.name}: the second pages of ${SEARCHES} searches, ${bytes} bytes, were there after ${middle} ms, p95 ${late} ms; `
      + `the hub was asked for ${asked.length} of them`);
  }
  console.log(`Ann's browser has sent Ben's ${await ann.page.evaluate(() => window.sent) - sentBefore} bytes meanwhile`);
};

// Checks that apply to every screen of the dashboard: accessibility, the keyboard, the console and the network.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

/**
 * @typedef {import('playwright-core').Page} Page
 * @typedef {{ colorScheme: 'light' | 'dark', width: number }} Look
 */

const AXE = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** @type {Look} */
export const DESKTOP = { colorScheme: 'light', width: 1280 };
/** @type {Look} */
export const PHONE = { colorScheme: 'dark', width: 320 };

/** @type {(page: Page, selector: string, hasText: string | RegExp) => Promise<void>} */
export const sees = (page, selector, hasText) => page.locator(selector).filter({ hasText }).first().waitFor();

/** @type {(page: Page, name: string | RegExp) => Promise<void>} */
export const press = (page, name) => page.getByRole('button', { name, exact: true }).press('Enter');

/**
 * @param {Page} page
 * @param {string} name
 */
export async function open(page, name) {
  await page.getByRole('navigation').getByRole('link', { name }).press('Enter');
  await sees(page, 'h1:focus', name);
}

/**
 * Checks that axe-core finds nothing, that nothing is wider than the window, and that no name has become markup.
 * @param {Page} page
 * @param {Look} look
 */
export async function isFaultless(page, { colorScheme, width }) {
  await page.emulateMedia({ colorScheme });
  await page.setViewportSize({ width, height: 800 });
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(AXE);

  /** @type {import('axe-core').Result[]} */
  const violations = await page.evaluate('axe.run({ resultTypes: ["violations"] }).then((found) => found.violations)');
  const faults = violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`));
  if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) faults.push('The page is too wide.');
  if (await page.locator('mark').count()) faults.push('A name has become markup.');
  assert.deepEqual(faults, [], `${page.url()} at ${width} pixels: ${faults.join('\n')}`);
}

/**
 * Checks that the Tab key leads from the screen's heading to each of its controls.
 * @param {Page} page
 */
export async function keyboardReachesAll(page) {
  const unvisited = await page.evaluateHandle(() => {
    const all = document.querySelectorAll('main :is(a, button, select, summary, input:not([type=radio]), :checked[type=radio], [tabindex="0"])');
    const controls = new Set([...all].filter((control) => control.checkVisibility()));
    for (const control of controls) control.addEventListener('focus', () => controls.delete(control), { once: true });
    return controls;
  });

  // A live update may add controls meanwhile, so there are presses to spare.
  let presses = 20 + await unvisited.evaluate((controls) => controls.size);
  const missed = () => unvisited.evaluate((controls) => [...controls].filter((one) => one.checkVisibility()).map((one) => one.outerHTML));
  while (presses-- > 0 && (await missed()).length) await page.keyboard.press('Tab');
  assert.deepEqual(await missed(), []);
}

/**
 * Collects a page's errors, and its requests to other origins.
 * @param {Page} page
 * @param {string} origin
 */
export function watchForFaults(page, origin) {
  /** @type {string[]} */
  const faults = [];
  page.on('pageerror', (error) => faults.push(String(error.stack)));
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== origin) faults.push(`request to ${request.url()}`);
  });
  page.on('console', (message) => {
    if (message.type() !== 'error') return;
    const status = /status of (\d+)/.exec(message.text())?.[1];
    faults.push(status ? `${status} ${new URL(message.location().url).pathname}` : message.text());
  });
  return faults;
}

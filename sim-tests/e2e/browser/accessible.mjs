// Pages that people use who hear them, or who use no mouse: no fault is found in them, light or dark, on a phone or not.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { act } from './conversation.mjs';
import { hubs, operators, TOKEN } from './people.mjs';

const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

// How pages look: colours, and pixels.
const WIDE = ['light', 1280, 800];
const PHONE = ['dark', 320, 568];

async function looks({ page }, [colorScheme, width, height]) {
  await page.emulateMedia({ colorScheme });
  await page.setViewportSize({ width, height });
}

export async function faults({ page }) {
  // In every frame: a page's policy lets no other script in, the browser's driver is not asked.
  const found = [];
  for (const frame of page.frames()) {
    if (!await frame.evaluate(() => 'axe' in window)) {
      await frame.evaluate(axe);
    }
    const { violations } = await frame.evaluate(() => window.axe.run({ iframes: false, resultTypes: ['violations'] }));
    found.push(...violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html, failureSummary }) => html + failureSummary).join('\n')}`));
  }
  return found;
}

/** Whatever is shown now has no fault in any of these looks; it keeps the last one. */
async function isFaultless(someone, what, ways = [WIDE, PHONE]) {
  for (const way of ways) {
    await looks(someone, way);
    assert.deepEqual(await faults(someone), [], `${what}, ${way.join(', ')}`);
  }
}

export default async (person, { forum }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ben.open(2);
  await ben.say('hello http://elsewhere.example/cat.jpg and http://elsewhere.example/');
  await ben.sees('hello');
  await ann.open(1);
  await ann.saysAll(['the first of two', 'some words']);
  await ben.sees('some words');
  await ben.item('the first of two').locator('.author').click();
  await ben.say('only for you');
  await ann.sees('only for you');
  await act(ann, 'hello', 'react');
  await ann.page.keyboard.press('Enter');
  await ann.item('hello').locator('.reaction').waitFor();
  await act(ann, 'hello', 'reply');
  await ann.say('**a** `reply`');
  await ann.place.locator('.quote').hover();
  await isFaultless(ann, 'the chat');
  const overflow = await ann.page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
  assert.ok(overflow <= 0, 'nothing stands over the edge of a phone');

  // Without a mouse: from the field to the name of who has written, and back with an answer.
  await ann.place.locator('#message').focus();
  const focused = () => ann.page.evaluate(() => document.activeElement.id);
  const stops = [];
  while (stops.length < 8 && stops.at(-1) !== 'settings-open') {
    await ann.page.keyboard.press('Shift+Tab');
    stops.push(await focused());
  }
  assert.deepEqual(stops, ['emojis-open', 'picture-add', 'scroller', 'settings-open'], 'the list is one tab stop');
  for (const key of ['Tab', 'ArrowUp', 'ArrowUp', 'ArrowRight', 'Enter']) {
    await ann.page.keyboard.press(key);
  }
  await ann.place.locator('#whisper-banner').waitFor();
  await ann.page.keyboard.insertText('by keys alone');
  await ann.page.keyboard.press('Enter');
  await ann.sees('by keys alone');
  assert.equal(new URL(ann.page.url()).searchParams.get('uniqueFeedbackId'), forum);
  await ann.place.locator('#whisper-cancel').click();
  // A name that is not shown again is, where it has the focus.
  const hidden = ann.item('some words').locator('.author');
  const clipOf = () => hidden.evaluate((name) => getComputedStyle(name.parentElement).clipPath);
  assert.notEqual(await clipOf(), 'none');
  await hidden.focus();
  assert.equal(await clipOf(), 'none');

  await ann.looksFor('words');
  await ann.place.locator('#found > li').first().waitFor();
  await isFaultless(ann, 'a search');
  await ann.place.locator('#search-close').click();
  await ann.place.locator('#settings-open').click();
  await isFaultless(ann, 'the settings');

  await ann.page.goto(`${hubs[0]}/embed?forum`);
  await ann.page.locator('.opener').waitFor();
  await isFaultless(ann, 'what makes a line for other pages');
  // Where there is room for both, the chat is open at first.
  for (const way of [WIDE, PHONE]) {
    await looks(ann, way);
    await ann.page.goto(`${hubs[0]}/`);
    await ann.page.locator('.opener').waitFor({ state: 'attached' });
    await isFaultless(ann, 'the front page', [way]);
  }

  await ann.page.goto(operators);
  await isFaultless(ann, 'where operators log in', [WIDE]);
  await ann.page.locator('#token').fill(TOKEN);
  await ann.page.locator('#token').press('Enter');
  for (const [screen, table] of [['Hubs', 'hubs'], ['Forums', 'forums'], ['Volunteers', 'peers']]) {
    await ann.page.locator('nav').getByText(screen).click();
    await ann.page.locator(`#${table} tbody tr`).first().waitFor();
  }
  await isFaultless(ann, 'the operators\' page');
  // Without a mouse: a peer gets nothing new for a moment.
  // The row is found by its key, because any peer that is briefly away moves to the top.
  const key = await ann.page.locator('#peers tbody tr').first().getAttribute('data-key');
  const first = ann.page.locator(`#peers tbody tr[data-key="${key}"]`);
  await first.getByRole('button', { name: /^Pause/ }).press('Enter');
  await first.getByText('Paused').waitFor();
  await first.getByRole('button', { name: /^Resume/ }).press('Enter');
  await first.getByRole('button', { name: /^Pause/ }).waitFor();
};

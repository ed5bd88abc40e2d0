// Ann reads a long chat. Only the messages near her view have elements, and she cannot tell: by scrolling, by keys, or when she copies.
import assert from 'node:assert/strict';
import { fill, loadAll } from './history.mjs';
import { hubs } from './people.mjs';

const MESSAGES = 600;
const ELEMENTS_MAX = 300;

/** Scrolls by steps until an end. Reports the ids that came into view, each fault, and how often the page corrected the position. */
const travel = (page, step) => page.locator('#scroller').evaluate(async (scroller, pixels) => {
  const trip = { ids: new Set(), faults: [], corrections: 0, elements: 0 };
  const view = scroller.getBoundingClientRect();
  const frame = () => new Promise((resolve) => { requestAnimationFrame(() => setTimeout(resolve)); });
  const inView = () => [...document.querySelectorAll('#messages > li')].filter((item) => {
    const { top, bottom } = item.getBoundingClientRect();
    return bottom > view.top && top < view.bottom;
  });
  for (let before = -1; before !== scroller.scrollTop;) {
    before = scroller.scrollTop;
    const items = inView();
    items.forEach((item) => trip.ids.add(item.dataset.id));
    const watched = items.at(pixels < 0 ? 0 : -1);
    scroller.scrollTop += pixels;
    const [wanted, top] = [scroller.scrollTop, watched.getBoundingClientRect().top];
    await frame();
    // A view that is almost at the end counts as there, and may be taken to it.
    const isAtEnd = pixels > 0 && scroller.scrollTop + scroller.clientHeight >= scroller.scrollHeight - 1;
    if (!isAtEnd && Math.abs(watched.getBoundingClientRect().top - top) > 1) {
      trip.faults.push(`message ${watched.dataset.id} has jumped`);
    }
    trip.corrections += Number(!isAtEnd && scroller.scrollTop !== wanted);
    trip.elements = Math.max(trip.elements, document.querySelectorAll('#messages > li').length);
  }
  return { ...trip, ids: [...trip.ids].map(Number).sort((one, other) => one - other) };
}, step);

/** Goes to a part of the scrollbar. Resolves with the message at a share of the view's height, in that very frame. */
const jump = (page, part, share = 0.5) => page.locator('#scroller').evaluate(async (scroller, [ofList, ofView]) => {
  scroller.scrollTop = ofList * scroller.scrollHeight;
  await new Promise(requestAnimationFrame);
  const { top, height } = scroller.getBoundingClientRect();
  const y = top + ofView * height;
  const item = [...document.querySelectorAll('#messages > li')].find((one) => one.getBoundingClientRect().bottom > y);
  return item.getBoundingClientRect().top < y + 100 ? Number(item.dataset.id) : NaN;
}, [part, share]);

export default async (person, { forum }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await fill(hubs[0], forum, MESSAGES);
  await ben.open(2);
  await ben.say('the last one');
  await ben.sees('the last one');
  const { page } = ann;
  await ann.open(1);
  await ann.sees('the last one');
  await ann.comesToFront();
  await loadAll(page);
  const row = (id) => page.locator(`#messages > li[data-id="${id}"]`);
  const topOf = (id) => row(id).evaluate((item) => item.getBoundingClientRect().top);
  const hasFocus = (id) => row(id).and(page.locator(':focus')).waitFor();

  await page.locator('#newest').click();
  const up = await travel(page, -500);
  const { ids } = up;
  assert.equal(ids.length, MESSAGES + 1, 'every message comes into view');
  const down = await travel(page, 500);
  assert.deepEqual(down.ids, ids);
  for (const { faults, corrections, elements } of [up, down]) {
    assert.deepEqual(faults, []);
    assert.ok(elements <= ELEMENTS_MAX, `${elements} elements`);
    assert.ok(corrections <= 3, `each of ${corrections} corrections would have ended a fling`);
  }
  const lengths = new Set();
  for (const part of [0.3, 0.9, 0.5, 0.4, 0.6]) {
    const at = ids.indexOf(await jump(page, part));
    assert.ok(Math.abs(at / MESSAGES - part) < 0.2, `message ${at} is at ${part} of the scrollbar`);
    if (Math.abs(part - 0.5) < 0.15) {
      lengths.add(await page.locator('#scroller').evaluate((scroller) => scroller.scrollHeight));
    }
  }
  assert.equal(lengths.size, 1, 'a change of length would let the scrollbar slip under the pointer');

  await page.keyboard.press('Home');
  await hasFocus(ids[0]);
  await page.keyboard.press('ArrowDown');
  await jump(page, 0.8);
  await row(ids[2]).waitFor({ state: 'detached' });
  await page.keyboard.press('ArrowDown');
  await hasFocus(ids[2]);
  await page.keyboard.press('End');
  await hasFocus(ids.at(-1));
  await page.keyboard.press('ArrowUp');
  await hasFocus(ids.at(-2));

  await row(ids.at(-5)).locator('.words').click({ position: { x: 1, y: 5 } });
  await page.keyboard.down('Shift');
  await jump(page, 0);
  await row(ids[3]).locator('.words').click({ position: { x: 1, y: 5 } });
  await page.keyboard.up('Shift');
  await page.keyboard.press('Control+c');
  const field = page.locator('#message');
  await field.evaluate((entry) => entry.addEventListener('paste', (event) => {
    event.preventDefault();
    entry.dataset.pasted = event.clipboardData.getData('text/plain');
  }));
  await field.press('Control+v');
  const pasted = await field.getAttribute('data-pasted');
  assert.equal(pasted?.match(/Message \d+ with/g).length, MESSAGES + 1 - 3 - 5, 'all that she selected is copied');

  const reading = await jump(page, 0.5);
  const before = await topOf(reading);
  await ben.say('something new');
  await page.locator('#newest').filter({ hasText: '1 new message' }).waitFor();
  assert.ok(Math.abs(await topOf(reading) - before) < 2, 'nothing moves');

  // A site may hide the chat's frame for a while, as in a tab of its page.
  await page.locator('#chat').evaluate((chat) => { chat.hidden = true; });
  await ben.say(`a tall one${'\nand a line'.repeat(40)}`);
  await ann.item('a tall one').waitFor({ state: 'attached' });
  await page.locator('#chat').evaluate((chat) => { chat.hidden = false; });
  assert.ok(Math.abs(await topOf(reading) - before) < 2, 'nothing has moved while the list was hidden');

  await ann.comesToFront();
  const first = await jump(page, 0.6, 0);
  await page.setViewportSize({ width: 360, height: 720 });
  await page.waitForFunction((id) => {
    const [own, view] = [`[data-id="${id}"]`, '#scroller'].map((selector) => document.querySelector(selector).getBoundingClientRect());
    return window.innerWidth === 360 && own.top < view.top + 20 && own.bottom > view.top - 2;
  }, first);

  await page.locator('#scroller').press('End');
  await page.waitForFunction(() => !document.title.startsWith('('));
  await ann.item('a tall one').locator('.fold').dispatchEvent('click');
  await page.locator('#scroller').press('End');
  await page.locator('#scroller').evaluate((scroller) => { scroller.scrollTop -= 100; });
  const tallTop = () => ann.item('a tall one').locator('.words').evaluate((words) => words.getBoundingClientRect().top);
  const tallBefore = await tallTop();
  // A pointer would have to scroll to this toolbar, and would take it to another message on the way.
  await ben.comesToFront();
  await ben.item('a tall one').focus();
  await ben.item('a tall one').locator('#actions .react').dispatchEvent('click');
  await ben.page.keyboard.press('Enter');
  await ann.item('a tall one').locator('.reaction').waitFor();
  assert.ok(tallBefore < 0 && Math.abs(await tallTop() - tallBefore) < 2, 'a message that fills the view stays when it changes');

  await ann.comesToFront();
  await page.goto(`${ann.address(3)}&mid=${ids[250]}`);
  await hasFocus(ids[250]);
  assert.ok(Math.abs(await topOf(ids[250]) - 150) < 100, 'a link leads to its message');
  await page.goto(`${ann.address(3)}&mid=999999999`);
  await page.getByText('The original message is not available.').waitFor();
};

// Ann finds and reads what was written long ago while Ben goes on writing: nothing moves under her eyes, and she finds what is new.
import assert from 'node:assert/strict';

const LONG_AGO = 32; // more than a hub gives at first
const BUDGET = 77_500; // bytes, compressed

/** A search result leads to its message, which the list does not have yet. */
async function followsResults(ann) {
  const result = (words) => ann.place.locator('#found > li').filter({ hasText: words });
  const showsAmongNeighbours = async (list, number) => {
    const item = (step) => ann.place.locator(`${list} > li`).filter({ hasText: `number ${number + step}.` });
    await item(0).and(ann.place.locator(':focus-within')).waitFor();
    for (const step of [-1, 0, 1]) {
      const { y, height } = await item(step).locator('.words').boundingBox();
      assert.ok(y >= 0 && y + height <= ann.page.viewportSize().height, `${list}, ${number + step}`);
    }
  };

  // Where the list cannot reach the message, its neighbours take the place of the results.
  const olderPages = /before=.*limit=500/;
  await ann.page.route(olderPages, (route) => route.abort());
  await ann.comesToFront();
  await ann.looksFor('"number 3."');
  await result('number 3.').locator('.words').click();
  await result('number 4.').waitFor();
  await showsAmongNeighbours('#found', 3);
  await ann.page.unroute(olderPages);

  await result('number 2.').locator('button.link').press('Enter');
  await showsAmongNeighbours('#messages', 2);
  await ann.looksFor('"number 20."');
  await result('number 20.').locator('.words').click();
  await showsAmongNeighbours('#messages', 20);
}

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ben.open(2);
  await ben.saysAll(Array.from({ length: LONG_AGO }, (_, at) => `number ${at + 1}.`));
  await ben.sees(`number ${LONG_AGO}.`);
  await ann.open(1);
  await ann.sees(`number ${LONG_AGO}.`);
  assert.equal(await ann.item('number 1.').count(), 0, 'not all of it at first');
  // A page asks a slow hub twice, so each address counts once.
  const sizes = await ann.page.evaluate(() => performance.getEntries().map(({ name, encodedBodySize = 0 }) => [name, encodedBodySize]));
  const bytes = [...new Map(sizes).values()].reduce((sum, size) => sum + size, 0);
  assert.ok(bytes > 0 && bytes <= BUDGET, `the open chat has ${bytes} bytes`);
  // Names that are not shown again are still there for whoever cannot see, and must not make the page longer than its window.
  const below = await ann.place.evaluate(() => document.documentElement.scrollHeight - window.innerHeight);
  assert.ok(below <= 0, `only the messages scroll, not the page, by ${below} pixels`);

  await ann.looksFor('"NUMBER 3"');
  await ann.place.locator('#found > li').filter({ hasText: 'number 3.' }).waitFor();
  assert.equal(await ann.place.locator('#search-said').innerText(), 'Found: 4', 'and 30, 31 and 32');
  // Without words there is nothing that was found.
  await ann.place.locator('#search-words').press('Escape');
  await ann.place.locator('#found > li').first().waitFor({ state: 'detached' });
  await ann.place.locator('#search-close').click();

  const top = (words) => ann.item(words).first().locator('.words').evaluate((item) => item.getBoundingClientRect().top);
  const scroller = ann.place.locator('#scroller');
  await scroller.evaluate((element) => { element.scrollTop = 0; });
  const oldest = (await ann.place.locator('#messages .words').first().innerText()).trim();
  const before = await top(oldest);
  await ann.place.locator('#more').click();
  await ann.sees('number 1.');
  assert.ok(Math.abs((await top(oldest)) - before) < 2, 'what she was reading stays');
  await ann.place.locator('#more').waitFor({ state: 'hidden' }); // there is no more

  const reading = await top(oldest);
  await ben.say('something new');
  await ben.say('and more');
  const news = ann.place.locator('#newest');
  await news.filter({ hasText: '2 new messages' }).waitFor();
  assert.ok(Math.abs((await top(oldest)) - reading) < 2, 'nothing moves');
  await news.click();
  await news.waitFor({ state: 'hidden' });
  assert.equal(await ann.item('something new').getAttribute('data-line'), 'New');

  // The field grows with her draft, and the list still follows.
  for (let lines = 0; lines < 6; lines += 1) {
    await ann.type('a line');
    await ann.page.keyboard.press('Shift+Enter');
  }
  await ben.say('during her draft');
  await ann.sees('during her draft');
  assert.ok(await scroller.evaluate((element) => element.scrollHeight - element.scrollTop - element.clientHeight < 2), 'she is at the end');
  await ann.fills('');

  // She goes away, and comes back.
  await ann.page.goto('about:blank');
  await ben.say('while she was away');
  await ann.open(3);
  await ann.sees('while she was away');
  await followsResults(ann);
};

// What the widget does for its visitor: it forgets somebody who has left, it says when the server is away, and it closes on Back.
import assert from 'node:assert/strict';
import { faults } from './accessible.mjs';
import { PASSWORD } from './api.mjs';
import { FIREFOX, hubs, Person } from './people.mjs';
import { Program } from './program.mjs';

const PHONE = { width: 390, height: 700 };
const DESKTOP = { width: 1280, height: 720 };
const CHAT_PAGE = /search-secure\.php/;

const line = (forum, more = '') => `<script src="${hubs[0]}/embed.js" data-forum="${forum}" ${more} async></script>`;
const pageWith = (lines) => `<html lang="en"><title>Shop</title><main><h1>Shop</h1><div id="comments"></div></main>${lines}`;

/** Ann has unread messages in a second chat of her page, which another tab shows too. She logs out in the first chat. */
async function logout(ann, forum, address) {
  const second = `${forum}_second`;
  const writer = await Program.arrive(hubs[0], second);
  const chat = (name) => ann.page.locator(`[data-loop-chat][data-forum="${name}"]`);
  const opens = async (name) => {
    await ann.comesToFront();
    await chat(name).locator('.opener').click();
    ann.place = chat(name).frameLocator('iframe');
    await ann.settled();
  };
  const readerIn = async (name) => (await ann.page.waitForFunction((key) => localStorage[key] && JSON.parse(localStorage[key]).reader, `loop-widget/${name}`)).jsonValue();

  await ann.visits(pageWith(line(forum) + line(second, 'data-position="bottom-left"')));
  await opens(forum);
  await ann.logIn(address, PASSWORD);
  await ann.closesChat();
  await opens(second);
  await ann.say('a question');
  await ann.sees('a question');
  const reader = await readerIn(second);
  await ann.closesChat();
  const tab = new Person(await ann.page.context().newPage(), '', 'Her other tab');
  await tab.page.goto(ann.page.url());
  await writer.says('an answer');
  for (const { page } of [ann, tab]) {
    await page.waitForFunction(() => document.title === '(1) Shop');
    await page.getByRole('button', { name: 'Chat, Unread: 1' }).waitFor();
  }

  const ofAnotherServer = JSON.stringify({ reader: 'other', hubs: ['https://other.example'] });
  await ann.page.evaluate((marker) => localStorage.setItem('loop-widget/elsewhere', marker), ofAnotherServer);
  await opens(forum);
  await ann.place.locator('#settings-open').click();
  await ann.place.locator('#logout').click();
  for (const { page } of [ann, tab]) {
    await page.waitForFunction(() => document.title === 'Shop');
    assert.equal(await page.locator('.badge:visible').count(), 0);
  }
  const stored = await ann.page.evaluate(() => ({ ...localStorage }));
  assert.deepEqual(Object.keys(stored).filter((key) => key.includes(second) || stored[key].includes(reader)), []);
  assert.equal(stored['loop-widget/elsewhere'], ofAnotherServer);

  // The next person has a badge of their own, also in the other tab.
  await ann.place.locator('#settings-close').click();
  await ann.say('the next person');
  await ann.sees('the next person');
  assert.notEqual(await readerIn(forum), reader);
  await ann.closesChat();
  await (await Program.arrive(hubs[0], forum)).says('for the next person');
  await tab.page.waitForFunction(() => document.title === '(1) Shop');
}

async function serverIsAway(ben, forum) {
  const { page } = ben;
  const notice = page.getByRole('alert');
  await page.route(CHAT_PAGE, (route) => route.abort());
  await ben.visits(pageWith(line(forum)));
  await ben.comesToFront();
  await page.locator('.opener').click();
  await notice.getByText('The chat cannot be reached.').waitFor();
  assert.equal(await page.locator('iframe').isVisible(), false);
  await page.keyboard.press('Escape');
  await notice.waitFor({ state: 'hidden' });

  // The widget's own retries would hide a button that does nothing, so they never come.
  // Firefox does not report a failed frame, so there the notice needs the first retry, after six seconds.
  await page.evaluate((longestMs) => {
    const { setTimeout } = window;
    window.setTimeout = (action, ms, ...values) => (ms > longestMs ? 0 : setTimeout(action, ms, ...values));
  }, FIREFOX ? 6000 : 5000);
  await page.locator('.opener').click();
  await notice.waitFor();
  await page.unroute(CHAT_PAGE);
  await notice.getByRole('button', { name: 'Try again' }).press('Space');
  ben.place = page.frameLocator('iframe');
  await ben.settled();
  assert.equal(await notice.count(), 0);

  // A proxy answers for the server of an inline chat, which comes back by itself.
  await page.route(CHAT_PAGE, (route) => route.fulfill({ status: 502, contentType: 'text/html', body: pageWith('') }));
  await ben.visits(pageWith(line(forum, 'data-target="#comments" data-lang="de"')));
  await notice.getByText('Der Chat ist nicht erreichbar.').waitFor();
  assert.equal(await page.locator('iframe').isVisible(), false);
  assert.deepEqual(await faults({ page: { frames: () => [page.mainFrame()] } }), []);
  await page.unroute(CHAT_PAGE);
  await ben.settled();
}

async function back(cleo, forum) {
  const { page } = cleo;
  const router = `<script>
    history.replaceState({ route: 7 }, '');
    history.pushState = () => { throw new Error('The router takes this for a new page.'); };
  </script>`;
  const isAtPagesOwnEntry = () => page.waitForFunction(() => window.pops === 1 && history.state.route === 7);
  await cleo.visits('<title>Before</title>');
  const before = page.url();
  const arrives = async (size) => {
    await page.setViewportSize(size);
    await cleo.visits(pageWith(`${router}<script>window.pops = 0; addEventListener('popstate', () => { pops += 1; }, true);</script>${line(forum)}`));
    await cleo.opensChat();
  };
  const leavesWithOneBack = async () => {
    await page.evaluate(() => history.back());
    await page.waitForURL(before);
  };

  await arrives(PHONE);
  await cleo.fills('Do you ship to');
  await page.evaluate(() => history.back());
  await page.locator('iframe').waitFor({ state: 'detached' });
  await isAtPagesOwnEntry();
  await cleo.opensChat();
  assert.equal(await cleo.place.locator('#message').inputValue(), 'Do you ship to');
  await page.evaluate(() => { window.pops = 0; });
  await cleo.closesChat();
  await isAtPagesOwnEntry();
  await leavesWithOneBack();

  // She opens the chat again before the widget's own way back has ended.
  await arrives(PHONE);
  await page.locator('.opener').evaluate((opener) => [1, 2].forEach(() => opener.click()));
  await isAtPagesOwnEntry();
  await cleo.settled();
  await page.evaluate(() => history.back());
  await page.locator('iframe').waitFor({ state: 'detached' });
  await page.waitForFunction(() => window.pops === 2);
  await leavesWithOneBack();

  await arrives(PHONE);
  await page.locator('script[data-forum]').evaluate(({ loopChat }) => loopChat.close());
  await leavesWithOneBack();

  // Beside the page, the chat leaves Back alone.
  await arrives(DESKTOP);
  await leavesWithOneBack();
}

/** The hub makes a forum's title of its name. */
async function heading(ben, forum) {
  const headingWith = async (more) => {
    await ben.visits(pageWith(line(`blog/green-tea/${forum}`, more)));
    ben.place = ben.page.frameLocator('iframe');
    await ben.sees('a comment');
    return ben.place.locator('#title').evaluate((title) => [title.textContent, title.offsetWidth > 1]);
  };
  await (await Program.arrive(hubs[0], `blog/green-tea/${forum}`)).says('a comment');
  assert.deepEqual(await headingWith('data-target="#comments"'), ['Chat', false]);
  assert.deepEqual(await headingWith('data-target="#comments" data-title="Comments"'), ['Comments', true]);
  assert.deepEqual(await headingWith('data-open'), ['Chat', true]);
}

export default async (person, { forum, email }) => {
  const ben = await person('Ben');
  await serverIsAway(ben, forum);
  await back(await person('Cleo'), forum);
  await heading(ben, forum);
  await logout(await person('Ann'), forum, email('ann'));
};

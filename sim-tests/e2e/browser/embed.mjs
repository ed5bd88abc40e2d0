// One line on somebody's page shows the chat: twice on one page, without a trace in it, and gone when it is taken out.
import assert from 'node:assert/strict';
import { FIREFOX, hubs } from './people.mjs';

const line = (name, more = '') => `<script src="${hubs[0]}/embed.js" data-forum="${name}" ${more} async></script>`;

export default async (person, { forum }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  const page = `<html lang="en"><title>Shop</title><style>button, section { display: none }</style><h1>Shop</h1>
    <script>window.before = ['before', ...Object.getOwnPropertyNames(window)];</script>
    ${line(forum, 'data-title="Ask us"').repeat(2)}${line(`${forum}_2`, 'data-position="bottom-left" data-open')}`;
  await ann.visits(page);
  const chats = ann.page.locator('[data-loop-chat]');
  await chats.nth(1).waitFor({ state: 'attached' });
  await ann.page.waitForLoadState('load');
  assert.equal(await chats.count(), 2, 'the same line twice is one chat');
  await ann.page.locator('[data-loop-chat=bottom-left] iframe').waitFor(); // open at once

  const mine = ann.page.locator('[data-loop-chat=bottom-right]');
  await ann.comesToFront();
  await mine.locator('.opener').click();
  ann.place = mine.frameLocator('iframe');
  await ann.settled();
  assert.equal(await ann.place.locator('#title').innerText(), 'Ask us');
  // Whoever opens it can write at once.
  const frame = await (await mine.locator('iframe').elementHandle()).contentFrame();
  // Firefox gives no frame the focus in a window that its driver has opened behind others.
  await frame.waitForFunction((mayLack) => document.activeElement.id === 'message' || (mayLack && !document.hasFocus()), Boolean(FIREFOX));
  await ann.say('from the shop');
  await ann.sees('from the shop');
  await ben.open(2);
  await ben.sees('from the shop');

  // Browsers keep no cookies for a frame of another site. She is the same person all the same.
  await ann.page.reload();
  await mine.locator('.opener').click();
  await ann.place.locator('#messages .mine').filter({ hasText: 'from the shop' }).waitFor();
  const [names, cookie] = await ann.page.evaluate(() => [Object.getOwnPropertyNames(window).filter((name) => !window.before.includes(name)), document.cookie]);
  // Firefox's driver adds names of its own.
  assert.deepEqual([names.filter((name) => !(FIREFOX && name.startsWith('__pw'))), cookie], [[], ''], 'no name and no cookie in the page');

  await ann.page.evaluate(() => document.querySelectorAll('script[src]').forEach((one) => one.remove()));
  await chats.first().waitFor({ state: 'detached' });
  assert.equal(await chats.count(), 0);

  // On a phone held sideways it has the whole screen.
  await ben.page.setViewportSize({ width: 844, height: 390 });
  await ben.page.goto(`${hubs[1]}/embed?forum`);
  await ben.page.locator('[data-loop-chat] .opener').click();
  const { width, height } = await ben.page.locator('[data-loop-chat] section').boundingBox();
  assert.deepEqual([width, height], [844, 390]);
  const offered = await ben.page.locator('#forum').inputValue();
  assert.match(offered, /^chat-(?:[a-z]\d){8}$/, 'hubs leave out of titles what is made up so');
  await ben.page.setViewportSize({ width: 1280, height: 720 });

  // Whoever comes back finds the forum that is on their site by now; nobody is given somebody else's, or a line without one.
  await ben.page.goto(`${hubs[1]}/embed?forum`);
  const name = ben.page.locator('#forum');
  assert.equal(await name.inputValue(), offered);
  // Only a window with the focus tells a field that it has lost it.
  await ben.comesToFront();
  await name.fill('');
  assert.equal(await ben.page.locator('#line').inputValue(), '');
  await name.blur();
  assert.match(await ben.page.locator('#line').inputValue(), /data-forum="chat-(?:[a-z]\d){8}"/);
  assert.notEqual(await name.inputValue(), offered);

  // The page that makes the line shows what it makes.
  await name.fill(forum);
  await ben.page.locator('#position').selectOption('top-left');
  const made = await ben.page.locator('#line').inputValue();
  assert.equal(made, `<script src="${hubs[1]}/embed.js" data-forum="${forum}" data-position="top-left" async></script>`);
  await ben.page.locator('#color').fill('#ffd23f');
  assert.ok((await ben.page.locator('#line').inputValue()).includes(' data-color="#ffd23f" '));
  await ben.page.locator('[data-loop-chat=top-left] .coloured .opener').click();
  ben.place = ben.page.frameLocator('iframe');
  await ben.sees('from the shop');
  const colour = await ben.place.locator('#send').evaluate((button) => getComputedStyle(button).backgroundColor);
  assert.equal(colour, 'rgb(255, 210, 63)');

  // A busy page hears that the frame has loaded when Ann is in the field already. She stays there.
  const busy = 'Object.defineProperty(HTMLIFrameElement.prototype, "onload", { set(handler) { window.hearLoad = handler; } })';
  await ann.visits(`<script>${busy}</script>${line(forum)}`);
  await ann.opensChat();
  await ann.place.locator('#message').click();
  await ann.type('still here');
  await ann.page.evaluate(() => window.hearLoad());
  await ben.say('meanwhile');
  await ann.sees('meanwhile');
  assert.equal(await ann.place.locator('body').evaluate(() => document.activeElement.id), 'message');

  // On a slow line Ben clicks into the chat before its script has arrived. The field gets the focus when it can be written in.
  const release = await ben.holdsBack('**/front/chat.js*');
  await ben.visits(line(forum));
  await ben.comesToFront();
  await ben.page.locator('.opener').click();
  // Meanwhile Escape closes the chat, and a space does not.
  await ben.page.keyboard.press('Escape');
  await ben.page.locator('iframe').waitFor({ state: 'detached' });
  await ben.page.keyboard.press('Enter');
  await ben.page.keyboard.press('Space');
  await ben.place.locator('#message:disabled').click({ force: true });
  release();
  await ben.place.locator('#message:focus').waitFor();
};

// An operator hands a new desk to its owner, who makes it their own. A second brand has a public chat inside its page.
// Usage: node brand.mjs PROGRAMS_FOLDER. With SCREENSHOTS=folder, each view is saved there at both widths, light and dark.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { faults } from './accessible.mjs';
import { clientOf } from './api.mjs';
import { launch } from './chromium.mjs';
import { Server } from './dashboard_server.mjs';
import { until } from './shop.mjs';

const { SCREENSHOTS } = process.env;
const OWNER = 'owner@example.org';
const SECOND_PASSWORD = 'another long password';
/** The owner's texts have markup, except in pictures for the manual. */
const [NAME, BUTTON] = SCREENSHOTS ? ['Mill Lane Bakery', 'Ask us'] : ['Bakery </script>', 'Ask <b>us</b>'];
const [WIDE, PHONE] = [{ width: 1280, height: 800 }, { width: 390, height: 800 }];
const LOOKS = SCREENSHOTS ? [[PHONE, 'dark'], [PHONE, 'light'], [WIDE, 'dark'], [WIDE, 'light']] : [[PHONE, 'dark'], [WIDE, 'light']];
const HOLIDAY = SCREENSHOTS ? 'We are on holiday.' : 'We are <b>on holiday</b>.';
const YELLOW = 'rgb(255, 204, 0)';
const ANSWER = `Yes, we ship. ${'Parcels leave our shop on each working day. '.repeat(5)}Your code is 4711.`;

const server = new Server(process.argv[2]);
const browser = await launch();
const pages = new Map();
const shop = createServer(({ url }, response) => response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(pages.get(url)));
const errors = [];

async function person(options) {
  const context = await browser.newContext({ viewport: WIDE, locale: 'en-GB', reducedMotion: 'reduce', ...options });
  context.setDefaultTimeout(60_000);
  context.on('weberror', (event) => errors.push(event.error()));
  context.on('console', (message) => /Content.Security.Policy/.test(message.text()) && errors.push(message.text()));
  return context.newPage();
}

function shopPage(body, lang = 'en') {
  const path = `/${pages.size}`;
  const head = `<html lang="${lang}" dir="${lang === 'ar' ? 'rtl' : 'ltr'}"><meta name="viewport" content="width=device-width"><title>Shop</title>`;
  pages.set(path, `<!doctype html>${head}<style>.night { color: #eee; background: oklch(.2 .02 250); }</style><main><h1>Shop</h1>${body}</main>`);
  return `http://localhost:${shop.address().port}${path}`;
}

async function isFine(page, name) {
  for (const [size, colorScheme] of LOOKS) {
    await page.setViewportSize(size);
    await page.emulateMedia({ colorScheme });
    if (SCREENSHOTS) {
      await page.waitForTimeout(300);
      await page.screenshot({ path: `${SCREENSHOTS}/${name}-${size.width}-${colorScheme}.png`, fullPage: size === PHONE });
    }
    assert.deepEqual(await faults({ page }), [], `${name}, ${size.width}`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), `${name}, ${size.width}`);
  }
}

const styleOf = (locator, property) => locator.evaluate((element, name) => getComputedStyle(element)[name], property);
const tab = async (page, name) => {
  await page.locator(`#tabs [value=${name}]`).click();
  await page.locator(`#tabs [value=${name}][aria-current]`).waitFor();
};
const formOf = (page, label) => page.locator('form').filter({ has: page.getByLabel(label) });
const stored = (site) => JSON.parse(server.hubctl('--json', 'site', 'show', site)).all_settings;

async function saves(page, label) {
  await page.locator('#said').evaluate((said) => said.replaceChildren());
  await formOf(page, label).locator('button:not([type])').click();
  await page.locator('#said').getByText('Saved.').waitFor();
}

/** Resolves with the question that a page asks during an action. */
async function isAsked(page, action, accepts) {
  const asked = page.waitForEvent('dialog').then((dialog) => (accepts ? dialog.accept() : dialog.dismiss()).then(() => dialog.message()));
  await action();
  return asked;
}

async function getsTheSiteWithOneClick(link) {
  const dashboard = await person();
  await dashboard.goto(link, { waitUntil: 'commit' });
  await dashboard.locator('#setup-count').waitFor();
  await dashboard.locator('#site-form').evaluate((form) => form.closest('details').setAttribute('open', ''));
  await dashboard.locator('#site-name').fill(NAME);
  await dashboard.locator('#site-owner').fill(OWNER);
  await dashboard.locator('#site-desk').check();
  await dashboard.locator('#site-owner').press('Enter');
  const [page] = await Promise.all([dashboard.context().waitForEvent('page'), dashboard.getByText('Open it as its owner').click()]);
  const line = await page.locator('#line').inputValue();
  await dashboard.close();
  await isFine(page, 'checklist');

  // A step that is done elsewhere is ticked without a change of tab.
  const site = /data-site="(\w+)"/.exec(line)[1];
  server.hubctl('site', 'set', site, '--button-text', 'Chat');
  await page.locator('#step-appearance.done').waitFor();
  assert.equal(await page.locator('#tabs [value=setup] .count').innerText(), '4');

  await page.getByText('Choose your own password').click();
  await page.getByLabel('New password').fill('correct horse');
  await saves(page, 'New password');
  await page.locator('#step-password.done').waitFor();
  const session = await clientOf(server.url).account(OWNER);
  await tab(page, 'inbox');
  assert.equal(await page.locator('.warning:visible').count(), 0);
  return { page, line, session, site };
}

async function aStrangersPageLogsNobodyIn({ site }) {
  const page = await person();
  await page.route('http://stranger.example/', (route) => route.fulfill({ contentType: 'text/html', body: '<title>Stranger</title>' }));
  await page.goto('http://stranger.example/');
  const question = page.context().waitForEvent('dialog');
  await page.evaluate((address) => {
    window.addEventListener('message', ({ source }) => source.postMessage({ email: 'eve@example.org', password: 'her password' }, '*'));
    window.open(address);
  }, `${server.url}/sites#${site}/welcome`);
  const dialog = await question;
  assert.match(dialog.message(), /Log in as .eve@example.org/);
  await dialog.dismiss();
  await dialog.page().locator('#login').waitFor();
  await isFine(dialog.page(), 'login');
  await dialog.page().locator('#email').fill('eve@example,org');
  await dialog.page().locator('#password').fill('her password');
  await dialog.page().locator('#password').press('Enter');
  await dialog.page().locator('#said.error').getByText('not an e-mail address').waitFor();
  await page.context().close();
}

async function anOwnerGetsInAlthoughAStrangerWasFirst() {
  // Mail to this domain is never sent.
  const address = 'second@owner.invalid';
  await clientOf(server.url).account(address);
  const { link } = JSON.parse(server.hubctl('--json', 'site', 'create', 'Second', '--owner', address));
  const page = await person();
  await page.goto(link);
  await page.getByText('You are invited to be the owner').waitFor();
  assert.equal(await page.locator('#email').inputValue(), address);
  await page.locator('#password').fill('the password of the owner');
  assert.match(await isAsked(page, () => page.locator('#password').press('Enter'), true), /has an account with another password/);
  await page.locator('#line').waitFor();

  // An owner who is logged in only follows the link.
  await page.goto(JSON.parse(server.hubctl('--json', 'site', 'create', 'Third', '--owner', address)).link);
  await page.locator('#said').getByText('You are the owner now.').waitFor();
  await page.context().close();
}

async function isMailedOnceMailIsSetUp() {
  await server.restartWithMail();
  const mail = (await until('the owner is mailed', () => server.mails[0])).replaceAll('=\n', '');
  assert.match(mail, /^Subject: Confirm your address for the chat of .*Bakery/m);
  assert.ok(mail.includes(`The chat of ${NAME} has been set up with you as its owner`) && mail.includes(`${server.url}/sites`), mail);
}

async function losesNothingTyped({ page, site }) {
  await page.reload();
  await tab(page, 'settings');
  server.hubctl('site', 'set', site, '--accounts-only', 'true', '--away-notice', 'We are baking.');
  await page.getByLabel('Greeting').fill('Good morning!');
  await page.getByLabel('Slow mode').fill('1');
  await saves(page, 'Slow mode');
  await page.locator('#said').getByText('Other changes on this page are not saved').waitFor();

  // This draws the panel again.
  await page.getByRole('button', { name: 'Make a new key' }).click();
  await page.getByRole('button', { name: 'Retire the older key' }).waitFor();
  assert.match(await isAsked(page, () => page.locator('#tabs [value=inbox]').click(), false), /not saved/);
  await saves(page, 'Greeting');
  const { greeting, away_notice: away, accounts_only: accountsOnly, slow_mode_s: seconds } = stored(site);
  assert.deepEqual([greeting, away, accountsOnly, seconds], ['Good morning!', 'We are baking.', true, 1]);

  server.hubctl('site', 'set', site, '--greeting', 'Hello from a colleague');
  await page.getByLabel('Greeting').fill('Good morning! ');
  assert.match(await isAsked(page, () => formOf(page, 'Greeting').getByRole('button').click(), false), /Somebody has changed this.*Greeting/);
  assert.equal(stored(site).greeting, 'Hello from a colleague');
  await isAsked(page, () => saves(page, 'Greeting'), true);
  server.hubctl('site', 'set', site, '--accounts-only', 'false', '--slow-mode', '0');
}

/** The desk is open on one day only, which is two days ahead. */
async function setsHours({ page, site }) {
  const day = new Intl.DateTimeFormat('en', { weekday: 'long', timeZone: 'Europe/Berlin' }).format(Date.now() + 2 * 86_400_000);
  await page.getByText('No day is ticked').waitFor();
  await isFine(page, 'no-hours');
  await page.getByRole('checkbox', { name: day }).check();
  await page.getByText('No day is ticked').waitFor({ state: 'detached' });
  assert.equal(await page.getByLabel('Time zone').inputValue(), await page.evaluate(() => Intl.DateTimeFormat().resolvedOptions().timeZone));
  await page.getByLabel('Time zone').selectOption('Europe/Kyiv');
  await page.getByLabel(`${day}: until`).fill('05:00');
  await page.getByText('This ends on the next day, after 20 hours.').waitFor();
  const save = () => page.getByLabel(`${day}: until`).press('Enter');
  assert.match(await isAsked(page, save, false), /09:00–05:00. ends on the next day/);
  assert.deepEqual(stored(site).hours.values, []);
  await isAsked(page, () => saves(page, 'Time zone'), true);
  assert.equal(stored(site).time_zone, 'Europe/Kyiv');

  await page.getByLabel('Time zone').selectOption('Europe/Berlin');
  await page.getByLabel(`${day}: until`).fill('12:00');
  await page.getByLabel(`${day}: add a period`).click();
  await page.getByLabel(`${day}: from`).last().fill('14:00');
  await page.getByLabel(`${day}: until`).last().fill('18:00');
  await isFine(page, 'settings');
  await saves(page, 'Time zone');
  const short = day.slice(0, 3).toLowerCase();
  assert.deepEqual([stored(site).hours.values, stored(site).time_zone], [[`${short} 09:00-12:00`, `${short} 14:00-18:00`], 'Europe/Berlin']);
  return day;
}

/** The desk closes from yesterday until next year, so visitors are told the year in which it opens again. */
async function closesForAHoliday({ page, site, line, session }) {
  const closedDates = async () => (await clientOf(server.url).api(session, `settings?site=${site}`)).closed_dates.values;
  const yesterday = new Date(Date.now() - 86_400_000).toISOString().slice(0, 10);
  const nextYear = new Date().getFullYear() + 1;
  await tab(page, 'settings');
  await page.getByRole('button', { name: 'Add a closed date' }).click();
  await page.getByLabel('First day').fill('2020-12-24');
  await page.getByRole('button', { name: 'Add a closed date' }).click();
  await page.getByLabel('First day').last().fill(yesterday);
  await page.getByLabel('Last day').last().fill(`${nextYear}-01-10`);
  await page.getByLabel('Notice (optional)').last().fill(HOLIDAY);
  await saves(page, 'Time zone');
  assert.deepEqual(await closedDates(), ['2020-12-24', `${yesterday}..${nextYear}-01-10 ${HOLIDAY}`]);
  await isFine(page, 'closed-dates');

  const visitor = await person({ timezoneId: 'Europe/Berlin' });
  await visitor.goto(shopPage(line));
  await visitor.locator('.opener').click();
  const away = visitor.frameLocator('iframe').locator('#away');
  await away.getByText(HOLIDAY).waitFor();
  assert.match(await away.innerText(), new RegExp(`We are back on \\w+,? 1[1-7] Jan ${nextYear}`));
  assert.doesNotMatch(await away.innerText(), /We are baking/);
  await isFine(visitor, 'holiday');
  await visitor.context().close();

  await page.getByRole('button', { name: 'Remove this closed date' }).last().click();
  await saves(page, 'Time zone');
  assert.deepEqual(await closedDates(), ['2020-12-24']);
}

/** Resolves with the difference between the brightest and the darkest pixel of the logo that the hub has made of a file. */
async function contrastOfLogo(page, file) {
  await page.locator('#said').evaluate((said) => said.replaceChildren());
  await page.getByLabel('Choose a picture').setInputFiles(file);
  await page.locator('#said').getByText('Saved.').waitFor();
  return page.locator('img.logo').evaluate(async (image) => {
    await image.decode();
    const pen = new OffscreenCanvas(64, 32).getContext('2d');
    pen.drawImage(image, 0, 0, 64, 32);
    const greens = pen.getImageData(0, 0, 64, 32).data.filter((_, at) => at % 4 === 1);
    return Math.max(...greens) - Math.min(...greens);
  });
}

async function choosesALook({ page }) {
  await tab(page, 'appearance');
  const entries = await page.evaluate(() => window.history.length);
  const preview = page.frameLocator('.preview');
  const chooser = page.getByLabel('Choose a picture');
  await chooser.setInputFiles({ name: 'logo.png', mimeType: 'image/png', buffer: Buffer.from('<svg onload="alert(1)"/>') });
  await page.locator('#said.error').getByText('not a picture').waitFor();
  const drawing = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 900 300"><circle cx="450" cy="150" r="40" fill="white"/></svg>';
  assert.ok(await contrastOfLogo(page, { name: 'white.svg', mimeType: 'image/svg+xml', buffer: Buffer.from(drawing) }) > 150);
  const png = await page.evaluate(() => {
    const pen = Object.assign(document.createElement('canvas'), { width: 400, height: 400 }).getContext('2d');
    Object.assign(pen, { fillStyle: '#8a4b08', font: 'bold 340px serif' }).fillText('B', 80, 320);
    return pen.canvas.toDataURL().split(',')[1];
  });
  assert.ok(await contrastOfLogo(page, { name: 'logo.png', mimeType: 'image/png', buffer: Buffer.from(png, 'base64') }) > 150);
  await preview.frameLocator('#chat iframe').locator('#logo').waitFor();

  await page.getByLabel('Colour').fill('#ffcc00');
  await page.getByLabel('Position').selectOption('bottom-left');
  await page.getByLabel('Text on the button').fill(BUTTON);
  const opener = preview.locator('.left .opener').getByText(BUTTON).locator('..');
  assert.equal(await styleOf(opener, 'backgroundColor'), YELLOW);
  await saves(page, 'Colour');
  assert.equal(await page.evaluate(() => window.history.length), entries, 'the preview adds nothing to the history');
  await page.reload();
  assert.equal(await page.getByLabel('Colour').inputValue(), '#ffcc00');
  await preview.frameLocator('#chat iframe').getByText('Good morning!').waitFor();
  await isFine(page, 'appearance');
}

async function savesReplies({ page, site }) {
  server.hubctl('site', 'set', site, '--saved-reply', 'shop=We are at <b>Mill Lane 7</b>.');
  server.hubctl('site', 'set', site, '--saved-reply', 'hi=Hello {customer}, we sell by the kg. {me}');
  await tab(page, 'replies');
  await page.getByLabel('Shortcut').fill('/Shipping');
  await page.getByLabel('Text', { exact: true }).fill(ANSWER);
  await saves(page, 'Shortcut');
  await page.getByLabel('/shipping').waitFor();
  await isFine(page, 'replies');
  await tab(page, 'inbox');
}

async function asksOutsideTheHours({ line }, day) {
  const page = await person({ timezoneId: 'Europe/London' });
  await page.addInitScript(() => {
    window.shifts = [];
    new PerformanceObserver((list) => window.shifts.push(...list.getEntries())).observe({ type: 'layout-shift', buffered: true });
    window.heard = [];
    window.addEventListener('message', ({ data }) => window.heard.push(JSON.stringify(data)));
  });
  await page.route('**/appearance?*', (route) => setTimeout(() => route.continue(), 300), { times: 1 });
  await page.goto(shopPage(line));
  await page.locator('.left .opener').waitFor();
  assert.equal(await styleOf(page.locator('.opener'), 'backgroundColor'), YELLOW);
  assert.equal(await page.evaluate(() => window.shifts.length), 0);

  await page.getByRole('button', { name: BUTTON }).click();
  const chat = page.frameLocator('iframe');
  await chat.locator('#away').getByText(new RegExp(`We are back on ${day}.* 0?8:00`)).waitFor();
  assert.match(await chat.locator('#away').innerText(), /We are baking.*the answer by mail/s);
  const [red, , blue] = (await styleOf(chat.locator('#greeting'), 'backgroundColor')).match(/[\d.]+/g).map(Number);
  assert.ok(red > blue, 'the greeting is yellow, too');
  await isFine(page, 'closed');
  await chat.locator('#message').fill('Do you ship?');
  await chat.locator('#message').press('Enter');
  await chat.locator('#contact-email').waitFor();
  await seesNewestBesideKeyboard(page, chat);
  await chat.locator('#close').click();
  return page;
}

/** A phone's keyboard leaves a low window, upright or sideways, and the desk has two notices above its field. */
async function seesNewestBesideKeyboard(page, chat) {
  const size = page.viewportSize();
  await chat.locator('#messages .words').waitFor();
  for (const [width, height] of [[375, 340], [667, 240]]) {
    await page.setViewportSize({ width, height });
    const frame = await (await page.locator('iframe').elementHandle()).contentFrame();
    await frame.waitForFunction((expected) => {
      const [words, list, send] = ['#messages > li:last-child .words', '#scroller', '#send'].map((one) => document.querySelector(one).getBoundingClientRect());
      return innerHeight === expected && words.top >= list.top && words.bottom <= list.bottom && send.bottom <= innerHeight;
    }, height);
    await chat.locator('#notices[tabindex="0"]').waitFor();
  }
  await page.setViewportSize(size);
}

async function answersFromTheKeyboard({ page }, visitor) {
  await page.locator('.row').click();
  const chat = page.frameLocator('.conversation iframe');
  await chat.getByPlaceholder('saved reply').pressSequentially('/shpi\n');
  assert.equal(await chat.locator('#message').inputValue(), '/shpi', 'a mistyped shortcut is not sent');
  await chat.locator('#message').fill('/sh');
  await chat.getByRole('option', { name: '<b>Mill Lane 7</b>' }).waitFor();
  await isFine(page, 'inbox');
  await page.keyboard.press('Enter');
  assert.equal(await chat.locator('#message').inputValue(), ANSWER);
  await page.keyboard.press('Enter');

  const teaser = visitor.frameLocator('.teaser');
  await teaser.getByRole('button', { name: /Yes, we ship.*…/ }).waitFor();
  await isFine(visitor, 'teaser');
  assert.doesNotMatch(await visitor.evaluate(() => window.heard.join()), /we ship/, 'the shop’s page never gets the text');
  await teaser.getByRole('button', { name: 'Close' }).click();
  await visitor.reload();
  await visitor.locator('.badge').getByText('1').waitFor();
  assert.equal(await visitor.locator('.teaser').count(), 0, 'a closed teaser stays away');

  await chat.locator('#message').fill('Anything else?');
  await page.keyboard.press('Enter');
  await teaser.getByText('Anything else?').first().click();
  const opened = visitor.frameLocator('section iframe');
  await opened.locator('#messages').getByText('4711').waitFor();
  await chat.locator('#message').fill(`Again: ${ANSWER}`);
  await page.keyboard.press('Enter');
  await opened.locator('#news').getByText(/Again: .*4711/).waitFor({ state: 'attached' });

  // One saved reply has the word "kg", and its shortcut begins with "h".
  for (const answer of ['It costs 9 EUR /kg', 'Baking costs 20 EUR /h']) {
    await chat.locator('#message').fill(answer);
    await chat.getByRole('option', { name: '/hi' }).waitFor();
    await page.keyboard.press('Enter');
    await opened.locator('#messages').getByText(answer).waitFor();
  }
  await chat.locator('#message').fill('Oh! /h');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  assert.match(await chat.locator('#message').inputValue(), /^Oh! Hello, we sell by the kg\. .*Bakery/, 'neither of them has a name');
  await chat.locator('#message').fill('');
}

/** Each page has its address. The owner begins in a conversation. */
async function reloadsAndGoesBack({ page, site }) {
  const isAt = (name) => page.locator(`#tabs [value=${name}][aria-current]`).waitFor();
  const conversation = page.url();
  await tab(page, 'team');
  await tab(page, 'replies');
  assert.equal(new URL(page.url()).hash, `#${site}/replies`);
  await page.reload();
  await isAt('replies');

  await page.getByLabel('Shortcut').fill('unsaved');
  await isAsked(page, () => page.evaluate(() => window.history.back()), false);
  await page.waitForURL(/replies$/);
  await isAsked(page, () => page.evaluate(() => window.history.back()), true);
  await isAt('team');
  await page.goBack();
  await page.frameLocator('.conversation iframe').getByText('Do you ship?').first().waitFor();
  assert.equal(page.url(), conversation);

  await page.getByRole('button', { name: 'Done (0)' }).click();
  await page.reload();
  await page.getByRole('button', { name: 'Done (0)', pressed: true }).waitFor();
  await page.goBack();
  await page.locator('.conversation iframe').waitFor();
}

async function changesThePassword({ page }) {
  await page.locator('#account summary').click();
  await page.getByRole('button', { name: 'Change password' }).click();
  await page.getByLabel('Current password').fill('not the password');
  await page.getByLabel('New password').fill(SECOND_PASSWORD);
  await page.keyboard.press('Enter');
  await page.locator('dialog').getByText('That is not the password.').waitFor();
  await isFine(page, 'password');
  await page.getByLabel('Current password').fill('correct horse');
  await saves(page, 'New password');
  assert.equal(await page.locator('dialog[open]').count(), 0);
}

async function readsTheLog({ page, site }) {
  server.hubctl('site', 'set', site, '--mail-delay', '10');
  await tab(page, 'log');
  const log = (await page.locator('#panel').innerText()).replace(/[\u2068\u2069]/g, '');
  const lines = [
    'Wait before a mail: from 1 minute to 10 seconds', 'Only people with an account write: from off to on', 'Logo: from nothing to a picture',
    'Position: from Bottom right to Bottom left', 'Greeting: from nothing to “Good morning!”', 'Made a new key for single sign-on',
  ];
  assert.deepEqual(lines.filter((one) => !log.includes(one)), [], log);
  assert.doesNotMatch(log, /\w_\w|→|undefined/);
  await isFine(page, 'log');
}

async function aSecondBrandFollowsItsPage({ session }) {
  const { api } = clientOf(server.url);
  const { sites: [{ id, embed }] } = await api(session, 'site', { action: { create: { name: 'مكتبة النخيل' } } });
  await api(session, 'settings', { site: id, settings: { color: '#5b21b6', button_text: 'اسألنا' } }, 'PATCH');
  await api(session, 'messages', { forum: `${id}/chat`, text: 'أهلًا بكم في المكتبة' });
  const inline = (more) => `<div id="chat"></div>${embed.replace(' async', ` data-target="#chat" ${more} async`)}`;
  const page = await person({ colorScheme: 'dark', locale: 'ar' });
  const chat = page.frameLocator('iframe');
  const hasTheme = (theme) => chat.locator(`html[data-theme=${theme}] #messages li`).waitFor();

  await page.goto(shopPage(inline(''), 'ar'));
  await hasTheme('light');
  await isFine(page, 'inline-arabic');
  await page.evaluate(() => document.body.classList.add('night'));
  await hasTheme('dark');
  await isFine(page, 'inline-night');

  await page.goto(shopPage(inline('data-theme="auto" data-color="#ffcc00"')));
  await hasTheme('auto');
  assert.equal(await styleOf(chat.locator('#send'), 'backgroundColor'), YELLOW, 'a line’s own attributes win');

  await page.goto(`${server.url}/sites#${id}`);
  await page.locator('#email').fill(OWNER);
  await page.locator('#password').fill('correct horse');
  await page.locator('#password').press('Enter');
  await tab(page, 'setup');
  await isFine(page, 'checklist-arabic');
  await tab(page, 'appearance');
  await page.frameLocator('.preview').frameLocator('#chat iframe').locator('#messages li').waitFor();
  await isFine(page, 'appearance-arabic');
}

try {
  await once(shop.listen(0, '127.0.0.1'), 'listening');
  const owner = await getsTheSiteWithOneClick(await server.start({ sendsMail: false }));
  await aStrangersPageLogsNobodyIn(owner);
  await anOwnerGetsInAlthoughAStrangerWasFirst();
  await isMailedOnceMailIsSetUp();
  await losesNothingTyped(owner);
  const day = await setsHours(owner);
  await choosesALook(owner);
  await savesReplies(owner);
  await answersFromTheKeyboard(owner, await asksOutsideTheHours(owner, day));
  await reloadsAndGoesBack(owner);
  await closesForAHoliday(owner);
  await readsTheLog(owner);
  await aSecondBrandFollowsItsPage(owner);
  await changesThePassword(owner);
  assert.equal(server.mails.length, 1);
  assert.deepEqual(errors, []);
} finally {
  shop.close().closeAllConnections();
  await browser.close();
  await server.close();
}

// An operator sets up a new server in the browser, loses it, and recovers it with the key from that page.
// Usage: node dashboard.mjs PROGRAMS_FOLDER
import assert from 'node:assert/strict';
import { realpathSync } from 'node:fs';
import { launch } from './chromium.mjs';
import { DESKTOP, isFaultless, keyboardReachesAll, open, PHONE, press, sees, watchForFaults } from './dashboard_checks.mjs';
import { logsOutWhileTheHubIsDown } from './dashboard_logout.mjs';
import { worksBehindNginx } from './dashboard_proxy.mjs';
import { Server } from './dashboard_server.mjs';
import { visitorsAreToldOfPausedStorage } from './paused_storage.mjs';
import { Program } from './program.mjs';

/** @typedef {import('playwright-core').Page} Page */

const TIMEOUT_MS = 90_000;
const SITE = '<mark>Garden</mark> & Co';
const VOLUNTEER = '<mark>Maya</mark>';
const MACHINE = '<mark>attic</mark>';
const OWNER = 'owner@example.org';

/** @type {(page: Page, name: string) => Promise<string>} */
const valueOf = (page, name) => page.getByRole('group', { name }).locator('code').innerText();

/**
 * @param {Page} page
 * @param {string} link
 */
async function logsInOnce(page, link) {
  await page.goto(link, { waitUntil: 'commit' });
  await sees(page, '#setup-count', '0 of 6');
  assert.equal(new URL(page.url()).hash, '#/setup');

  await page.goto('about:blank');
  const cookies = await page.context().cookies();
  await page.context().clearCookies();
  await page.goto(link, { waitUntil: 'commit' });
  await sees(page, '[role=alert]', 'already been used');
  await page.waitForLoadState();
  await page.goto(link.replace(/#.*/, '#unknown'), { waitUntil: 'commit' });
  await sees(page, '[role=alert]', 'expired');
  await page.waitForLoadState();
  await isFaultless(page, DESKTOP);

  await page.context().addCookies(cookies);
  await page.goto(link, { waitUntil: 'commit' });
  await sees(page, '#setup-count', '0 of 6');
}

/** @param {Page} page */
async function choosesOwnSites(page) {
  await sees(page, '#hosting-state', 'Until you choose');
  await isFaultless(page, PHONE);
  await press(page, 'Save the choice');
  await sees(page, '#hosting-state', 'only your own sites');
  await sees(page, '#setup-count', '1 of 6');
}

/** @param {Page} page */
async function opensToAnybody(page) {
  await open(page, 'Set-up');
  await page.locator('#step-hosting').evaluate((step) => step.setAttribute('open', ''));
  await page.getByLabel('Anybody’s').check();
  await press(page, 'Save the choice');
  await sees(page, '#hosting-state', 'Anybody can use');
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function refusedSiteLeavesNothing(page, server) {
  const inventory = () => [server.hubctl('accounts', 'list', '--json'), server.hubctl('ids')];
  const before = inventory();
  await open(page, 'Sites');
  await page.locator('#sites-screen details', { hasText: 'Create a site' }).evaluate((panel) => panel.setAttribute('open', ''));
  await page.getByLabel('Name of the site').fill('Orchard');
  await page.getByLabel('Owner’s e-mail address').fill('second@example.org');
  await press(page, 'Create the site');
  await sees(page, '#site-form [role=alert]', 'quota sites is used up');
  assert.deepEqual(inventory(), before);

  const command = await page.locator('#site-form [role=alert] code').innerText();
  assert.ok(command.startsWith(`hubctl --data-dir ${realpathSync(server.folder)}/server `), command);
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function raisesAQuotaAndResetsAPassword(page, server) {
  await server.hubctl('bounds', 'set', 'sites=1');
  await refusedSiteLeavesNothing(page, server);
  await open(page, 'Overview');
  await sees(page, '#problems', 'nobody can create a site');
  assert.doesNotMatch(await page.locator('#problems').innerText(), /hubctl/);
  await page.getByRole('link', { name: 'Raise the quota' }).press('Enter');
  await sees(page, '#quota-about', 'It is 1 now');
  await page.getByLabel('New value').fill('50');
  await press(page, 'Raise the quota');
  await sees(page, '#quota-said', 'sites is now 50');

  await open(page, 'Sites');
  await page.getByText('Reset a password').click();
  await page.getByLabel('The account’s e-mail address').fill(OWNER);
  await press(page, 'Make a new password');
  const password = await valueOf(page, 'Password');
  await isFaultless(page, PHONE);
  await press(page, 'I have passed it on');
  return password;
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function downloadsABackupThatRestores(page, server) {
  await open(page, 'Backup');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download a backup')]);
  await sees(page, '#backup-age', 'The last verified backup is');
  await sees(page, '#backup-said', 'hubctl --data-dir NEW_FOLDER restore');
  await press(page, 'Back up now');
  await sees(page, '#daily-backups', 'Verified');
  await sees(page, '#daily-about', 'do not survive the loss of this machine');
  const restored = await server.restoreElsewhere(await download.path());
  assert.match(await (await fetch(`${restored}/api/v1/messages?forum=allotments`)).text(), /The first message creates a forum/);
}

/**
 * @param {Page} page
 * @returns {Promise<{ address: string, password: string }>} These let the owner log in.
 */
async function createsSite(page) {
  await page.getByLabel('Name of the site').fill(SITE);
  await page.getByLabel('Website (optional)').fill('garden.example');
  await page.getByLabel('Owner’s e-mail address').fill(OWNER);
  await isFaultless(page, DESKTOP);
  await press(page, 'Create the site');
  const password = await valueOf(page, 'Owner’s password');
  await sees(page, '#setup-count', '2 of 6');

  await open(page, 'Sites');
  await sees(page, '#sites', SITE);
  await open(page, 'Set-up');
  assert.equal(await valueOf(page, 'Owner’s password'), password, 'The password survives navigation.');

  const address = await page.locator('#site-task p a').innerText();
  await press(page, 'I have saved the password');
  return { address, password };
}

/**
 * @param {Page} page
 * @param {{ address: string, password: string }} account
 */
async function ownerLogsIn(page, { address, password }) {
  await page.goto(address);
  await page.locator('#email').fill(OWNER);
  await page.locator('#password').fill(password);
  await page.locator('#password').press('Enter');
  await sees(page, '#site', SITE);
  await page.close();
}

/** @param {Page} page */
async function copiesSnippet(page) {
  // The clipboard API is taken away from the page, as it is without HTTPS.
  const clipboard = await page.evaluateHandle(() => navigator.clipboard);
  await page.evaluate(() => Reflect.deleteProperty(Navigator.prototype, 'clipboard'));

  const snippet = await valueOf(page, 'Snippet');
  assert.match(snippet, /^<script .*embed\.js/);
  await press(page, 'Copy');
  await sees(page, '#setup-count', '3 of 6');
  assert.equal(await clipboard.evaluate((api) => api.readText()), snippet);
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function turnsOnArchive(page, server) {
  await press(page, 'Show the recovery key');
  const key = await valueOf(page, 'Recovery key');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
  await download.saveAs(server.keyFile);
  await isFaultless(page, PHONE);

  await page.emulateMedia({ media: 'print' });
  const printed = await page.locator('body').innerText();
  assert.ok(printed.includes(key) && printed.includes('recover --key-file') && !printed.includes('Set-up'), printed);
  await page.emulateMedia({ media: 'screen' });

  await press(page, 'I have saved the key');
  assert.ok(!(await page.content()).includes(key), 'The key is hidden while it is typed back.');
  await page.getByLabel('Type the key').fill((key.startsWith('A') ? 'B' : 'A') + key.slice(1));
  await press(page, 'Turn on the archive');
  await sees(page, '#archive-confirm [role=alert]', /key/);

  await page.getByLabel('Type the key').fill(key.toLowerCase().replaceAll('-', ' '));
  await press(page, 'Turn on the archive');
  await sees(page, '#setup-count', '4 of 6');
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function invitesVolunteerAndSendsMail(page, server) {
  await page.getByLabel('Volunteer’s name').fill(VOLUNTEER);
  await press(page, 'Create the invitation');
  const command = await valueOf(page, 'Or the command');
  const { overview } = await page.evaluate(async () => (await fetch('/api/summary')).json());
  await sees(page, '#invite-task', overview.has_downloads ? 'has the downloads' : 'offers no downloads');
  assert.match(await page.locator('#invite-notice').textContent(), /who wrote to whom/);

  // The volunteer connects while the operator is typing, which must disturb neither the text nor the focus.
  await page.locator('#step-mail summary').press('Enter');
  await page.getByLabel('Send a test mail to').fill('operator@');
  server.startPeer(command, MACHINE);
  await sees(page, '#invite-progress', `${MACHINE} is connected`);
  await sees(page, '#archive-state', 'current on 1 machine');
  await page.keyboard.type('example.org\n');

  await sees(page, '#setup-count', '6 of 6');
  assert.ok(server.mails.some((mail) => /^To:.*operator@example\.org/m.test(mail)), server.mails.join('\n'));
  assert.equal(await valueOf(page, 'Or the command'), command, 'The invitation outlasts its step.');
  await isFaultless(page, PHONE);
  await press(page, 'Close the invitation');
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function stopsMailAndSetsItUpAgain(page, server) {
  const port = await page.locator('#smtp-port').inputValue();
  page.once('dialog', (dialog) => dialog.accept());
  await press(page, 'Stop sending mail');
  await sees(page, '#smtp-state', 'sends no mail');

  await page.getByLabel('Mail server').fill('127.0.0.1');
  await page.locator('#smtp-port').fill(port);
  await page.getByLabel('Sender').fill('Tea, Inc. <desk@example.org>');
  await press(page, 'Save the mail settings');
  await sees(page, '#mail-said', 'The settings are saved');
  await press(page, 'Send the mail');
  await sees(page, '#mail-said', 'has accepted a mail');
  assert.ok(server.mails.some((mail) => /^From:.*desk@example\.org/m.test(mail)), server.mails.join('\n'));
}

/** @param {Page} page */
async function managesVolunteers(page) {
  await open(page, 'Volunteers');
  await page.locator('#volunteers-screen summary').press('Enter');
  await page.getByLabel('Volunteer’s name').fill('Tom');
  await page.getByLabel('Only the archive').check();
  await press(page, 'Create the invitation');
  await press(page, /^Withdraw.*Tom/);
  await sees(page, '#invitations tr', /Tom.*Withdrawn/);
  await sees(page, '#invite-progress', 'withdrawn');
  await press(page, 'Close the invitation');

  await press(page, /^Pause.*attic/);
  await sees(page, '#peers button:focus', 'Resume');
  await page.keyboard.press('Enter');
  await sees(page, '#peers button:focus', 'Pause');
}

/** @param {Page} page */
async function isWarnedBeforeAPause(page) {
  const asked = page.waitForEvent('dialog');
  const pressed = press(page, /^Pause.*storage/);
  const dialog = await asked;
  assert.match(dialog.message(), /Visitors then cannot share an image/);
  await dialog.accept();
  await pressed;

  await open(page, 'Overview');
  await sees(page, '#working', 'Visitors cannot share an image');
  await sees(page, '#problems', /Hub 1’s storage is paused/);
  assert.doesNotMatch(await page.locator('#problems').innerText(), /hubctl/);
  await isFaultless(page, DESKTOP);
  await press(page, /^Resume.*storage/);
  await sees(page, '#working', 'Yes');
  await open(page, 'Volunteers');
  await sees(page, '#peers tr', /storage.*Pause/s);
}

/**
 * The other volunteer is drained first, so that nobody can take over the archive.
 * @param {Page} page
 * @param {Server} server
 */
async function showsAnArchiveOnlyPeerAsItIs(page, server) {
  const { join_code: code } = JSON.parse(server.hubctl('invite', '--archive-only', '--json'));
  server.startPeer(`loop-peer --join-token ${code}`, 'keeper');
  const row = page.locator('#peers tr', { hasText: 'keeper' });
  await row.filter({ hasText: /Connected.*The archive/s }).waitFor();
  assert.deepEqual(await row.getByRole('button').allInnerTexts(), ['Drain']);

  server.hubctl('peer', 'drain', 'p2');
  page.once('dialog', (dialog) => dialog.accept());
  await press(page, /^Drain.*keeper/);
  await row.filter({ hasText: /Draining.*keeps the archive/s }).waitFor();
  await press(page, /^Resume.*keeper/);
  await row.filter({ hasText: 'Connected' }).waitFor();
  server.hubctl('peer', 'resume', 'p2');
  await sees(page, '#peers tr', /attic.*Connected/s);
}

/** @param {Page} page */
async function visitsEachScreen(page) {
  const screens = [
    { name: 'Overview', selector: '.picture-legend', text: 'Copy of', look: DESKTOP },
    { name: 'Set-up', selector: '#setup-title', text: 'is set up', look: DESKTOP },
    { name: 'Sites', selector: '#sites', text: OWNER, look: DESKTOP },
    { name: 'Hubs', selector: '#hubs-screen', text: /Leader.*Background duties.*erasure/s, look: DESKTOP },
    { name: 'Volunteers', selector: '#peers', text: VOLUNTEER, look: PHONE },
    { name: 'Forums', selector: '#forums', text: 'Hub 1’s storage', look: PHONE },
    { name: 'Backup', selector: '#archive-copies', text: MACHINE, look: PHONE },
    { name: 'Erasure', selector: '#erasure', text: 'Look it up', look: PHONE },
  ];
  for (const { name, selector, text, look } of screens) {
    await open(page, name);
    await sees(page, selector, text);
    await isFaultless(page, look);
    await keyboardReachesAll(page);
  }
}

/**
 * Shows the hub's real summary with 199 more volunteers.
 * @param {Page} page
 */
async function showsTwoHundredVolunteers(page) {
  /** @type {import('../../../hub/web/dashboard/types.js').Summary} */
  const summary = await page.evaluate(async () => (await fetch('/api/summary')).json());
  const [volunteer] = summary.peers.filter((peer) => peer.anchor_of === null);
  volunteer.name = MACHINE.repeat(5);
  summary.peers = summary.peers.filter((peer) => peer === volunteer || peer.anchor_of !== null);
  for (let at = 0; at < 199; at++) {
    summary.peers.push({ ...volunteer, peer: 100 + at, connected_to_hub: at < 20 ? null : 1 });
  }
  await page.route('**/api/summary', (route) => route.fulfill({ json: summary }));
  await page.route('**/api/live', (route) => route.fulfill({ contentType: 'text/event-stream', body: `data: ${JSON.stringify(summary)}\n\n` }));

  await open(page, 'Overview');
  await page.reload();
  await page.locator('.picture-words summary').press('Enter');
  await sees(page, '.picture-words', /179 more.*connected.*20 more.*away/);
  assert.equal(await page.locator('.picture-dot').count(), 199);
  await isFaultless(page, PHONE);
  assert.ok(await page.locator('.picture-stage').evaluate((stage) => stage.clientHeight < innerHeight), 'The picture fits on a phone.');

  await page.unrouteAll({ behavior: 'wait' });
  await page.locator('.picture-dots').first().waitFor({ state: 'detached' });
}

/**
 * @param {Page} page
 * @param {Server} server
 */
async function losesAndRecovers(page, server) {
  const colour = () => page.locator('[data-key=h1] > svg').evaluate((icon) => getComputedStyle(icon).color);
  const green = await colour();
  await server.lose();
  await sees(page, '#standing', 'No answer');
  assert.notEqual(await colour(), green);
  assert.equal(await page.locator('.answers .good').count(), 0);

  await server.recover();
  await page.locator('#lost').waitFor({ state: 'hidden' });
  await page.reload();
  await sees(page, '#figures', '1 site');
  await open(page, 'Sites');
  await sees(page, '#sites', SITE);
}

assert.ok(process.argv[2], 'Usage: node dashboard.mjs PROGRAMS_FOLDER');
const browser = await launch();
const server = new Server(process.argv[2]);
try {
  const link = await server.start();
  const context = await browser.newContext({ locale: 'en-GB', reducedMotion: 'reduce', permissions: ['clipboard-read'] });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  const faults = watchForFaults(page, new URL(link).origin);

  await logsInOnce(page, link);
  await choosesOwnSites(page);
  const account = await createsSite(page);
  await copiesSnippet(page);
  await turnsOnArchive(page, server);
  await invitesVolunteerAndSendsMail(page, server);
  await stopsMailAndSetsItUpAgain(page, server);
  account.password = await raisesAQuotaAndResetsAPassword(page, server);
  await ownerLogsIn(await context.newPage(), account);
  await managesVolunteers(page);
  await isWarnedBeforeAPause(page);
  await showsAnArchiveOnlyPeerAsItIs(page, server);

  await opensToAnybody(page);
  const visitor = await Program.arrive(new URL(account.address).origin, 'allotments');
  await visitor.says('The first message creates a forum.');
  await downloadsABackupThatRestores(page, server);
  await visitorsAreToldOfPausedStorage(browser, server, 'allotments');
  await worksBehindNginx(browser, server);
  await visitsEachScreen(page);
  await showsTwoHundredVolunteers(page);
  // Chromium logs the refusals of the two links, of the mistyped key and of the second site.
  assert.deepEqual(faults.splice(0), ['401 /login', '401 /login', '400 /api/archive', '409 /api/site']);

  await losesAndRecovers(page, server);
  assert.deepEqual(faults.filter((fault) => !/net::ERR_|^503 /.test(fault)), []);
  await logsOutWhileTheHubIsDown(page, server);
} catch (error) {
  console.error(server.log);
  throw error;
} finally {
  await server.close();
  await browser.close();
}

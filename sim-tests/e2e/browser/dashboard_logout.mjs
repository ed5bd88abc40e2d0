// A logout from the dashboard needs no hub, reaches all tabs, and holds when the hub returns.
import assert from 'node:assert/strict';
import { isFaultless, open, PHONE, press, sees } from './dashboard_checks.mjs';

/**
 * @param {import('playwright-core').Page} page It shows the dashboard, and has earlier screens in its history.
 * @param {import('./dashboard_server.mjs').Server} server
 */
export async function logsOutWhileTheHubIsDown(page, server) {
  const home = new URL('/', page.url()).href;
  const other = await page.context().newPage();
  await other.goto(home);
  await open(other, 'Sites');
  await sees(other, '#sites', 'Garden');
  const copied = (await page.context().cookies(home)).map(({ name, value }) => `${name}=${value}`).join('; ');
  const statusOfCopy = async () => (await fetch(`${home}api/summary`, { headers: { cookie: copied } })).status;
  assert.equal(await statusOfCopy(), 200);

  await server.stop();
  await press(page, 'Log out');
  await page.goBack();
  for (const tab of [page, other]) {
    await sees(tab, 'h1', 'You are logged out');
    assert.doesNotMatch(await tab.content(), /Garden|attic|example\.org|data-dir/);
  }
  await isFaultless(page, PHONE);
  // The first tab is gone by the time that the hub could be told.
  await page.close();

  await server.startAgain();
  await sees(other, 'h1', 'Log in to the dashboard');
  await other.goto(home);
  await sees(other, 'h1', 'Log in to the dashboard');
  assert.equal(await statusOfCopy(), 401, 'A copy of the cookie ends too.');

  await other.goto(/http\S+/.exec(server.hubctl('dashboard'))?.[0] ?? '', { waitUntil: 'commit' });
  await sees(other, '#figures', '1 site');
}

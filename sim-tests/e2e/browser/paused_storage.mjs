// While all storage is paused, visitors can still post in a forum that exists. A new forum and a picture wait, and say why.
import { sees } from './dashboard_checks.mjs';

const CAUSE = 'The server is not storing anything new';
const PEERS = ['p1', 'p2'];

/** @type {(page: import('playwright-core').Page, text: string) => Promise<void>} */
async function send(page, text) {
  await page.locator('#message').fill(text);
  await page.locator('#message').press('Enter');
}

/**
 * @param {import('playwright-core').Browser} browser
 * @param {import('./dashboard_server.mjs').Server} server
 * @param {string} forum It exists already.
 */
export async function visitorsAreToldOfPausedStorage(browser, server, forum) {
  const context = await browser.newContext({ locale: 'en-GB' });
  context.setDefaultTimeout(90_000);
  const visit = async (/** @type {string} */ name) => {
    const page = await context.newPage();
    await page.goto(`${server.url}/search-secure.php?uniqueFeedbackId=${name}`);
    return page;
  };
  PEERS.forEach((peer) => server.hubctl('peer', 'pause', peer));

  const old = await visit(forum);
  await send(old, 'Is anybody here?');
  await sees(old, '#messages', 'Is anybody here?');
  const buffer = await old.screenshot({ clip: { x: 0, y: 0, width: 64, height: 64 } });
  await old.locator('input[type=file]').setInputFiles({ name: 'shed.png', mimeType: 'image/png', buffer });
  await sees(old, '#pictures', CAUSE);

  const fresh = await visit('sheds');
  await send(fresh, 'A first word');
  await sees(fresh, '#status', CAUSE);

  PEERS.forEach((peer) => server.hubctl('peer', 'resume', peer));
  await sees(fresh, '#messages', 'A first word');
  await old.locator('#pictures img').waitFor();
  await context.close();
}

// The invitation page says what a link is worth, shows the steps for each system, and keeps the code out of all addresses.
import assert from 'node:assert/strict';
import { faults } from './accessible.mjs';

/** @type {Record<string, string>} */
const links = JSON.parse(process.env.LOOP_LINKS ?? '{}');

/** @param {(name: string) => Promise<{page: import('playwright-core').Page}>} person */
export default async (person) => {
  const ann = await person('Ann');
  const { page } = ann;
  /** @type {string[]} */
  const addresses = [];
  page.on('request', (request) => addresses.push(request.url().split('#')[0], request.headers().referer ?? ''));
  const sees = async (/** @type {string} */ words) => {
    await page.getByText(words).filter({ visible: true }).first().waitFor();
    assert.deepEqual(await faults(ann), [], words);
  };

  const mistyped = links.good.slice(0, -1) + (links.good.endsWith('2') ? '3' : '2');
  for (const [link, words] of [
    [links.used, 'has been used'],
    [links.expired, 'has expired'],
    [links.revoked, 'was withdrawn'],
    [links.unknown, 'does not know this invitation'],
    [mistyped, 'Compare group 10'],
    [links.good.slice(0, -12), 'is not complete'],
  ]) {
    await page.goto(link);
    await sees(words);
    assert.equal(await page.getByText('Set it up').isVisible(), false, words);
  }
  await page.goto(links.used);
  await page.getByLabel('Debian, Ubuntu').check();
  await page.getByLabel('Processor').selectOption('arm64');
  await sees('systemctl start loop-peer');
  await page.getByLabel('Other Linux').check();
  await sees('~/loop-peer/loop-peer --data-dir ~/loop-peer/data --max-disk');

  await page.goto(links.archive);
  await sees('you do not get its key');
  assert.equal(await page.getByText('who wrote to whom').isVisible(), false);

  // A mail program has put a slash before the code.
  await page.goto(links.good.replace('#', '/#'));
  assert.equal(page.url(), links.good);
  await sees('who wrote to whom');
  await sees('<i>dee</i>');
  await page.getByLabel('Debian, Ubuntu').check();
  await page.getByLabel('Processor').selectOption('amd64');
  await sees('no download for this computer');
  await sees(`loop-peer --data-dir ~/loop-peer/data --max-disk 10G --max-traffic 50G --join-token '${new URL(links.good).hash.slice(1)}'`);
  await page.getByLabel('Processor').selectOption('arm64');
  await page.getByLabel('Disk space').selectOption('2G');
  await sees('loop-peer_2_arm64.deb && loop-peer-setup --max-disk 2G');
  await page.getByLabel('Other Linux').check();
  await sees('ar x loop-peer_2_arm64.deb');

  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize({ width: 320, height: 568 });
  await page.getByLabel('Windows').check();
  await page.getByText('All downloads, and').click();
  await sees('Download the virtual machine');
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 320, 'nothing stands over the edge of a phone');

  // A colleague's link has come through a mail program.
  await page.goto(links.device.replace('?invitation', '/?utm_source=mail&invitation='));
  await sees('<i>Eve</i>');
  await page.getByLabel('Debian, Ubuntu').check();
  await page.getByLabel('Processor').selectOption('arm64');
  await sees('no download for this computer');
  await page.getByLabel('Processor').selectOption('amd64');
  await sees('apt-get install -y ./loop-device_1_amd64.deb');
  await sees(`--join '${links.device}'`);
  await page.goto(links.device.replace(/#.*/, new URL(links.good).hash));
  await sees('is not valid');

  assert.deepEqual(addresses.filter((address) => [links.good, links.device].some((link) => address.includes(link.slice(-11)))), []);
};

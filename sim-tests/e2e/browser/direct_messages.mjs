// @ts-check
// The demonstration page of Socket.IO takes a name from its link, and connects only on a click.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';

/** @param {(name: string) => Promise<{page: import('playwright-core').Page}>} person */
export default async (person) => {
  const { page } = await person('Ann');
  await page.goto(`${hubs[0]}/realtime.html?name=Anna`);
  assert.equal(await page.locator('#name').inputValue(), 'Anna');
  assert.equal(await page.locator('#connection').textContent(), 'Not connected');

  await page.locator('#connect').click();
  await page.locator('#users').getByText('Anna').click();
  await page.locator('#text').fill('a note');
  await page.locator('#send').click();
  await page.locator('#history').getByText('a note').waitFor();
  await page.locator('#history').getByText('Delivered', { exact: true }).waitFor();

  await page.locator('#to').fill('Nobody');
  await page.locator('#text').fill('hello?');
  await page.locator('#send').click();
  await page.locator('#history').getByText('Not delivered: the recipient is not connected').waitFor();
};

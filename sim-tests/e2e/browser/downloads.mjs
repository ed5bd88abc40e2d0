// Reads the files that a page saves, in Chromium and in Firefox.
import { readFile } from 'node:fs/promises';
import { FIREFOX } from './people.mjs';

/** Returns the text of the file that `start` makes the page save. */
export async function downloaded(page, start) {
  // Firefox's driver does not report downloads, so there the file is read before it is saved.
  await page.evaluate(() => {
    window.saved = null;
    const real = URL.createObjectURL;
    URL.createObjectURL = (blob) => real(window.saved = blob);
  });
  const coming = FIREFOX ? page.waitForFunction(() => window.saved) : page.waitForEvent('download');
  await start();
  const file = await coming;
  return FIREFOX ? file.evaluate((blob) => blob.text()) : readFile(await file.path(), 'utf8');
}

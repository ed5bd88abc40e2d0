// A forum with many messages, for the story of a long chat.

const WRITERS = 10;

/**
 * Writes messages of different heights. Several people write at once, so the numbers in them are not quite in order.
 * @param {string} hub
 * @param {string} forum
 * @param {number} count
 */
export async function fill(hub, forum, count) {
  await Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
    for (let number = writer; number < count; number += WRITERS) {
      const message = `Message ${number} with **bold** text and a link, https://example.org/${number} ${'and more words '.repeat(number % 7)}`;
      const fields = { passcode: forum, ses: `${forum}${writer}`, your_name: `Writer ${writer}`, msg_id: `${number + 1}`, message };
      const body = new URLSearchParams({ action: 'ssshout', remoteapp: 'true', cs: '21633478', typing: 'off', ...fields });
      const answer = await fetch(`${hub}/index.php`, { method: 'POST', body });
      if (!(await answer.text()).includes('"sid"')) {
        throw new Error(`message ${number} was not stored: ${answer.status}`);
      }
    }
  }));
}

/**
 * Asks for older messages until there are none. Resolves with how often.
 * @param {import('playwright-core').Page} page
 */
export async function loadAll(page) {
  let pages = 0;
  for (; await page.locator('#more').isVisible(); pages += 1) {
    await page.locator('#more').click();
    await page.locator('#more:not([aria-busy])').waitFor({ state: 'attached' });
  }
  return pages;
}

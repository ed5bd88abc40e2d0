// Ann says hello, makes an account at home, and logs in later in another browser: the forum is hers, and she is the same person there.
import assert from 'node:assert/strict';
import { hubs } from './people.mjs';

const PASSWORD = 'a long password of hers';

export default async (person, { email }) => {
  const [home, away, ben] = [await person('Ann at home'), await person('Ann away'), await person('Ben')];
  await home.open(1);
  await home.isCalled('Ann');
  await home.say('from home');
  await home.sees('from home');
  await home.logIn(email('ann'), PASSWORD);
  await home.claimsForum(); // She had no account yet when she wrote there.
  await home.page.goto('about:blank');

  await away.open(2);
  await away.place.locator('#settings-open').click();
  await away.place.locator('#email-opt').fill('ann@example,org');
  await away.place.locator('#pd').fill('a guess');
  await away.place.locator('#pd').press('Enter');
  await away.place.locator('#settings-said').filter({ hasText: 'not an e-mail address' }).waitFor();
  await away.place.locator('#email-opt').fill(email('ann'));
  await away.place.locator('#pd').fill('a guess');
  await away.place.locator('#pd').press('Enter');
  await away.place.locator('#settings-said').filter({ hasText: 'No account has this address and password' }).waitFor();
  await away.place.locator('#settings-close').click();
  await away.logIn(email('ann'), PASSWORD);
  await away.place.locator('#who').filter({ hasText: /^Ann$/ }).waitFor({ state: 'attached' });
  await away.place.locator('#messages .mine').filter({ hasText: 'from home' }).waitFor();
  await away.say('from elsewhere');

  await ben.open(3);
  await ben.sees('from elsewhere');
  assert.deepEqual(await ben.place.locator('.message .author').allTextContents(), ['Ann', 'Ann'], 'one person to Ben');

  // What she wrote elsewhere is no news to her at home. Where there is a line above it, all of that is seen.
  await home.open(1);
  await home.sees('from elsewhere');
  const own = home.item('from elsewhere');
  assert.equal(await own.getAttribute('data-line'), null);
  const isSeen = await own.evaluate((item) => {
    item.dataset.line = 'New';
    const line = getComputedStyle(item, '::before');
    const start = item.getBoundingClientRect().left + parseFloat(line.left);
    return start >= 0 && start + parseFloat(line.width) <= window.innerWidth;
  });
  assert.ok(isSeen);

  // Another name is hers everywhere, before she writes anything.
  await away.isCalled('Dora');
  await home.page.reload();
  await home.place.locator('#who').filter({ hasText: /^Dora$/ }).waitFor({ state: 'attached' });

  // Ben has none, and a browser that keeps only the session's cookie, as some do in other sites' pages: he is told how others see him.
  const who = ben.place.locator('#who');
  await ben.say('who am I');
  await home.sees('who am I');
  const seen = await home.item('who am I').locator('.author').innerText();
  assert.match(seen, /^Anon \d+$/);
  await who.filter({ hasText: new RegExp(`^${seen}$`) }).waitFor({ state: 'attached' });
  await ben.isCalled('Ben');
  await ben.say('now I know');
  await home.sees('now I know');
  await ben.page.evaluate(() => {
    window.localStorage.clear();
    document.cookie = 'your_name=; path=/; max-age=0';
  });
  await ben.page.reload();
  await who.filter({ hasText: /^Ben$/ }).waitFor({ state: 'attached' });

  // The forum is hers. Ben's account proves nothing: he is not offered to read what people write privately to her.
  await ben.logIn(email('ben'), 'a long password of his');
  await ben.place.locator('#settings-open').click();
  await ben.place.locator('#logout').waitFor();
  assert.equal(await ben.place.locator('#subscribe').isVisible(), false);

  // He gets another address, and stays logged in. Then he logs out on another page, and leaves the browser to somebody else.
  await ben.place.getByText('Change your e-mail address').click();
  await ben.place.locator('#new-address').fill(email('benedict'));
  await ben.place.locator('#address-password').fill('a long password of his');
  await ben.place.locator('#address-password').press('Enter');
  await ben.place.locator('#account-email').filter({ hasText: 'benedict' }).waitFor();
  await ben.place.locator('#settings-close').click();
  await ben.fills('a draft of his');
  await ben.page.goto(`${hubs[2]}/sites`);
  assert.ok(await ben.page.evaluate(() => JSON.stringify(localStorage).includes('a draft of his')));
  await ben.page.locator('#account summary').click();
  await ben.page.locator('#logout').click();
  await ben.page.locator('#login').waitFor();
  await ben.open(3);
  assert.deepEqual([await ben.place.locator('#message').inputValue(), await who.textContent()], ['', 'Anon']);

  await away.fills('a draft of hers');
  await away.place.locator('#settings-open').click();
  await away.place.locator('#subscribe').waitFor();
  await away.place.locator('#logout').click();
  await away.place.locator('#login-form').waitFor();
  await away.place.locator('#messages .mine').first().waitFor({ state: 'detached' });
  assert.equal(await away.place.locator('#message').inputValue(), '');

  // Whoever mistypes the address is told so, and gets back to it.
  await away.place.locator('#email-opt').fill('amn@example.org');
  await away.place.locator('#pd').fill('short');
  await away.place.locator('#pd').press('Enter');
  await away.place.locator('#settings-said').filter({ hasText: 'at least 8 characters' }).waitFor();
  await away.place.locator('#pd').fill(PASSWORD);
  await away.place.locator('#pd').press('Enter');
  await away.place.locator('#settings-said').filter({ hasText: 'no account for amn@example.org' }).waitFor();
  await away.place.locator('.way-back').click();
  await away.place.locator('#login-form').waitFor();
  assert.equal(await away.place.locator('#email-opt').inputValue(), 'amn@example.org');
};

// Ann opens a forum, and makes it hers by giving it a title and a password. Ben reads it when he knows the password;
// she needs none until she logs out.
import assert from 'node:assert/strict';

export default async (person, { email }) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await ann.open(1);
  await ann.logIn(email('ann'), 'a long password of hers');
  await ann.say('for readers with the password');
  await ann.sees('for readers with the password');
  await ann.place.locator('#settings-open').click();
  await ann.place.locator('#setforumtitle').fill('Tea room');
  await ann.place.locator('#setforumpassword').fill('open sesame');
  await ann.place.locator('#setforumpassword').press('Enter');
  await ann.place.locator('#remove-password').waitFor();
  // She is told so where she looks, however far down the form is.
  const said = ann.place.locator('#settings-said').filter({ hasText: 'Saved.' });
  await said.waitFor();
  await ann.place.locator('#download').scrollIntoViewIfNeeded();
  const isSeen = await said.evaluate((line) => {
    const { left, top } = line.getBoundingClientRect();
    return line.contains(document.elementFromPoint(left + 20, top + 10));
  });
  assert.ok(isSeen);

  const addresses = ben.asksFor();
  // On a slow line the form is there before the script, and must not replace the page with the hub's bare answer.
  const release = await ben.holdsBack('**/front/chat.js*');
  await ben.page.goto(ben.address(2), { waitUntil: 'commit' });
  const [password, open] = [ben.place.locator('#forumpass'), ben.place.locator('#lock [type=submit]')];
  await password.fill('open barley');
  assert.ok(await open.isDisabled());
  release();
  await open.click();
  await ben.place.locator('#lock-said').filter({ hasText: 'not the password' }).waitFor();
  assert.equal(await ben.item('for readers').count(), 0);
  await password.fill('open sesame');
  await password.press('Enter');
  await ben.sees('for readers with the password');
  await ben.say('thank you');
  await ann.sees('thank you');
  await ben.page.reload();
  await ben.sees('thank you');
  assert.ok(addresses.length > 3 && !addresses.some((url) => /open|sesame/.test(url)), 'no password was in an address');

  // Ann has forgotten it, and is in another browser.
  const away = await person('Ann away');
  await away.page.goto(away.address(3));
  await away.place.locator('#lock-log-in').click();
  await away.place.locator('#email-opt').fill(email('ann'));
  await away.place.locator('#pd').fill('a long password of hers');
  await away.place.locator('#pd').press('Enter');
  await away.sees('thank you');
  await away.place.locator('#forum-form').waitFor();
  assert.equal(await away.place.locator('#setforumtitle').inputValue(), 'Tea room', 'what it is called now');

  // Once she has logged out there, it asks for the password again.
  await away.place.locator('#logout').click();
  await away.place.locator('#settings-said').filter({ hasText: 'logged out' }).waitFor();
  await away.place.locator('#settings-close').click();
  await away.place.locator('#forumpass').fill('open sesame');
  await away.place.locator('#forumpass').press('Enter');
  await away.sees('thank you');
};

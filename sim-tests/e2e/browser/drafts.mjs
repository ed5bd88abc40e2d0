// What Ann has typed is still there after a reload, and still only for whom it was meant.
import assert from 'node:assert/strict';

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await Promise.all([ann.open(1), ben.open(2)]);
  await ben.say('hello, this is Ben');
  await ann.sees('this is Ben');
  await ann.item('this is Ben').locator('.author').click();
  await ann.type('between you and me');
  await ann.page.reload();
  await ann.settled();
  await ann.place.locator('#whisper-banner').waitFor();
  assert.equal(await ann.place.locator('#message').inputValue(), 'between you and me');
  await ann.place.locator('#message').press('Enter');
  await ben.sees('between you and me');
  // That nobody else sees such a message is told in `whisper`.
  assert.equal(await ben.item('between you and me').locator('.private').count(), 1, 'for him alone');

  await ann.page.reload();
  await ann.sees('between you and me');
  assert.equal(await ann.place.locator('#message').inputValue(), '', 'what was sent is no draft');

  // On a slow line the page is there before its script. The bare form would post the text for everybody.
  await ann.type('from before');
  const release = await ann.holdsBack('**/front/chat.js*');
  // Firefox's driver would wait for the script in a reload of its own.
  await Promise.all([ann.page.waitForRequest('**/front/chat.js*'), ann.page.evaluate(() => { setTimeout(() => window.location.reload()); })]);
  for (const control of ['#message', '#send']) {
    assert.ok(await ann.place.locator(control).isDisabled(), control);
  }
  release();
  await ann.place.locator('#whisper-banner').waitFor();
  assert.equal(await ann.place.locator('#message').inputValue(), 'from before');
  await ann.place.locator('#send').click();
  await ben.sees('from before');
  assert.equal(await ben.item('from before').locator('.private').count(), 1);
};

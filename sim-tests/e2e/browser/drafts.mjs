// What Ann has typed is still there after a reload, and still only for whom it was meant.
import assert from 'node:assert/strict';

/** Reloads as on a slow line, where the field is there before the script. */
async function typesBeforeScript(person, text) {
  const release = await person.holdsBack('**/front/chat.js*');
  // Firefox's driver would wait for the script in a reload of its own.
  await Promise.all([person.page.waitForRequest('**/front/chat.js*'), person.page.evaluate(() => { setTimeout(() => window.location.reload()); })]);
  await person.type(text);
  assert.ok(await person.place.locator('#send').isDisabled(), 'the bare form would post for everybody');
  release();
}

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

  await ann.type('from before');
  await typesBeforeScript(ann, 'typed early');
  await ann.place.locator('#whisper-banner').waitFor();
  assert.equal(await ann.place.locator('#message').inputValue(), 'from before\ntyped early');
  await ann.place.locator('#send').click();
  await ben.sees('typed early');
  assert.equal(await ben.item('typed early').locator('.private').count(), 1);

  await ann.pointsAt('typed early');
  await ann.item('typed early').locator('.edit').waitFor();
  await ann.place.locator('#message').press('ArrowUp');
  await ann.fills('half corrected');
  await typesBeforeScript(ann, 'and more');
  await ann.place.locator('#context').filter({ hasText: 'Editing' }).waitFor();
  assert.equal(await ann.place.locator('#message').inputValue(), 'half corrected\nand more');
};

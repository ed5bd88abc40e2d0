// Ann claims a forum, subscribes to it, and so reads what visitors write to the forum's owners. Cleo, another visitor, does not, until Ann
// lets her. Ann deletes what does not belong there, and ends the discussion.
import assert from 'node:assert/strict';
import { downloaded } from './downloads.mjs';

const CODE = 'if a<b and c>d then Vec<String>';

export default async (person, { email }) => {
  const [ann, ben, cleo] = [await person('Ann'), await person('Ben'), await person('Cleo')];
  await ann.open(1);
  await ann.logIn(email('ann'), 'a long password of hers');
  await ann.say('welcome');
  await ann.sees('welcome');
  await ann.claimsForum();
  await ann.place.locator('#settings-open').click();
  await ann.place.locator('#subscribe').click();
  await ann.place.locator('#settings-said').filter({ hasText: 'subscribed' }).waitFor();
  await ann.place.locator('#settings-close').click();

  await Promise.all([ben.open(2), cleo.open(3)]);
  await ben.place.locator('#to-owners').click();
  await ben.say('for the owners only');
  await ann.sees('for the owners only');
  assert.match(await ann.item('for the owners').locator('.private').textContent(), /only for \u2068the team/);
  await ben.place.locator('#whisper-cancel').click();
  await ben.say(CODE);
  await cleo.sees(CODE);
  assert.equal(await cleo.item('for the owners').count(), 0, 'Cleo does not see it');

  // What others write in her forum she deletes; they delete their own.
  await ben.say('buy my pills');
  await cleo.sees('buy my pills');
  await cleo.pointsAt('buy my pills');
  await cleo.item('buy my pills').locator('.reply').waitFor();
  assert.equal(await cleo.item('buy my pills').locator('.delete').isVisible(), false);
  await ann.pointsAt('buy my pills');
  const button = ann.item('buy my pills').locator('.delete');
  // Asked whether she means it, she has some seconds for a second press.
  await button.dblclick();
  await cleo.seesNoMore('buy my pills');

  // What fits into the field is kept to its last word.
  await ben.say('the last word'.padStart(4000, 'a<b é '));
  await cleo.sees('the last word');
  // More is not cut, and not sent.
  await ben.fills('x'.repeat(4001));
  await ben.place.locator('#left.refusal').waitFor();
  assert.ok(await ben.place.locator('#send').isDisabled());
  await ben.place.locator('#too-long').filter({ hasText: 'too many: 1' }).waitFor({ state: 'attached' });
  await ben.place.locator('#message').fill('');

  await ben.say('sum;=1+1, @A1');
  await cleo.sees('@A1');

  // Each takes along what they may read.
  await cleo.place.locator('#settings-open').click();
  const file = await downloaded(cleo.page, () => cleo.page.locator('#download').click());
  const hasAll = [CODE, 'welcome', 'the last word', '"sum;=1+1, @A1"'].every((words) => file.includes(words));
  assert.ok(hasAll && !file.includes('for the owners'), file);
  await cleo.place.locator('#settings-close').click();

  // Ann has Cleo answer visitors, too.
  await cleo.logIn(email('cleo'), 'a long password of hers');
  await cleo.say('I can help');
  await ann.sees('I can help');
  // She is told if the hub does not say who does so now.
  await ann.page.route('**/confirm.php', (route) => route.fulfill({ status: 503, contentType: 'text/plain', body: 'busy' }), { times: 1 });
  await ann.item('I can help').locator('.author').click();
  await ann.place.locator('#colleague [role=status]').filter({ hasText: 'busy' }).waitFor();
  await ann.item('I can help').locator('.author').click();
  const colleague = ann.place.locator('#colleague button');
  await colleague.click();
  await colleague.filter({ hasText: 'No longer' }).waitFor();
  await ben.place.locator('#to-owners').click();
  await ben.say('is anybody there');
  await cleo.sees('is anybody there');

  // From now on others only read what Ann and Cleo write, and are told so before they type anything.
  await ann.place.locator('#settings-open').click();
  await ann.place.locator('#setforumreadonly').check();
  await ann.place.locator('#forum-form [type=submit]').click();
  await ann.place.locator('#settings-said').filter({ hasText: 'Saved.' }).waitFor();
  await Promise.all([ben, cleo].map(({ page }) => page.reload()));
  await ben.place.locator('#read-only').waitFor();
  assert.equal(await ben.place.locator('#message').isVisible(), false);
  await cleo.say('the last news');
  await ben.sees('the last news');
};

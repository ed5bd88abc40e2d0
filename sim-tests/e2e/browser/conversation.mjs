// Ann and Ben, on two hubs, format text, mention, reply, edit and react. Each sees what the other does.
import assert from 'node:assert/strict';
import { ON_TOOLBAR } from './people.mjs';

/** Presses a button of a message's toolbar. */
export async function act(someone, words, action) {
  await someone.pointsAt(words);
  await someone.item(words).locator(`#actions .${action}`).click(ON_TOOLBAR);
}

/** Ben writes, and Ann answers. The words differ by `round`. */
export async function converse(ann, ben, round) {
  const [question, answer] = [`question ${round}`, `answer ${round}`];
  await ben.say(`**${question}** _why_ \`a<b\`\n\`\`\`\n  indented **not bold**\n\`\`\``);
  await ann.sees(question);
  const shown = await ann.item(question).locator('.words > *').evaluateAll((all) => all.map((one) => [one.localName, one.textContent]));
  assert.deepEqual(shown, [['strong', question], ['em', 'why'], ['code', 'a<b'], ['pre', '  indented **not bold**']]);

  await act(ann, question, 'react');
  await ann.place.locator('#picker [value="🎉"]').click();
  const reactionAt = (someone) => someone.item('indented').last().locator('.reaction');
  await reactionAt(ben).filter({ hasText: '🎉 1' }).click();
  await reactionAt(ann).filter({ hasText: '🎉 2' }).click();
  await reactionAt(ben).filter({ hasText: '🎉 1' }).waitFor();
  assert.equal(await reactionAt(ben).getAttribute('aria-pressed'), 'true');

  await act(ann, question, 'reply');
  await ann.say(`${answer} with a tpyo`);
  await ben.comesToFront();
  await ben.item(answer).locator('.quote').filter({ hasText: question }).click();
  await ben.place.locator('#messages > li:focus strong').filter({ hasText: question }).waitFor();
  assert.match(await ben.item(answer).getAttribute('class'), /for-you/);

  await ann.sees(answer);
  await ann.comesToFront();
  await ann.place.locator('#message').press('ArrowUp');
  assert.equal(await ann.place.locator('#message').inputValue(), `${answer} with a tpyo`);
  await ann.fills(`${answer} with a correction`);
  await ann.page.reload();
  await ann.place.locator('#context').filter({ hasText: 'Editing' }).waitFor();
  await ann.place.locator('#message').press('Enter');
  await ben.item(`${answer} with a correction`).locator('.edited').waitFor();
  assert.equal(await ben.item(answer).locator('.quote').count(), 1, 'it is still a reply');
  await ben.pointsAt(answer);
  assert.equal(await ben.item(answer).locator('.edit').isVisible(), false, 'only its author edits it');
}

async function mention(ann, ben) {
  await ben.type('thanks @an');
  await ben.place.locator('#mentions li').filter({ hasText: 'Ann Lee' }).waitFor();
  const edges = await ben.place.locator('#mentions li, #mentions .avatar').evaluateAll((all) => all.map((one) => one.getBoundingClientRect().left));
  assert.ok(edges[1] >= edges[0], 'the avatar is inside its row');
  await ben.place.locator('#message').press('Enter');
  assert.equal(await ben.place.locator('#message').inputValue(), 'thanks @Ann Lee ');
  await ben.place.locator('#message').press('Enter');
  assert.equal(await ann.place.locator('.for-you .mention').innerText(), '@Ann Lee');
}

/** A reply to a private message is private, or else no reply. */
async function replyPrivately(ann, ben) {
  await ben.item('answer 1').locator('.author').click();
  await ben.say('between us');
  await ben.pointsAt('between us');
  await ben.item('between us').locator('.edit').waitFor();
  assert.equal(await ben.item('between us').locator('.reply').isVisible(), false);
  await ben.place.locator('#whisper-cancel').click();
  await act(ann, 'between us', 'reply');
  await ann.place.locator('#context').waitFor();
  await ann.place.locator('#whisper-cancel').click();
  await ann.place.locator('#context').waitFor({ state: 'hidden' });
}

/** The hub's answer is held back, so the message can only have come from the page itself. */
async function sendSlowly(ann) {
  const release = await ann.holdsBack('**/api/v1/messages?*');
  await ann.say('on its way');
  await ann.place.locator('#waiting li').filter({ hasText: 'on its way' }).filter({ hasText: 'Sending…' }).waitFor();
  release();
  await ann.sees('on its way');
  await ann.place.locator('#waiting').waitFor({ state: 'hidden' });
}

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await Promise.all([ann.open(1), ben.open(2)]);
  await ann.isCalled('Ann Lee');
  await converse(ann, ben, 1);
  await mention(ann, ben);
  await replyPrivately(ann, ben);
  await sendSlowly(ann);

  // A quote leads to an original that the page has not loaded, and tells when that is deleted.
  await ben.saysAll(Array.from({ length: 30 }, (_, at) => `filler ${at}.`));
  await ann.sees('filler 29.');
  await act(ann, 'thanks', 'reply');
  await ann.say('you are welcome');
  await ann.sees('you are welcome');
  await ben.open(3);
  await ben.comesToFront();
  await ben.item('you are welcome').locator('.quote').filter({ hasText: 'thanks' }).click();
  await ben.place.locator('#messages > li:focus').filter({ hasText: 'thanks' }).hover();
  await ben.place.locator('#actions .delete').dblclick(ON_TOOLBAR);
  await ben.item('you are welcome').scrollIntoViewIfNeeded();
  await ben.item('you are welcome').locator('.quote').filter({ hasText: 'not available' }).waitFor();
};

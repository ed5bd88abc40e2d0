// What Ann does during an outage waits, and ends as done, or as refused with a way to try again. She is in a website's inline chat.
import assert from 'node:assert/strict';
import { clientOf } from './api.mjs';
import { isAction, Line, reconnect } from './line.mjs';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';
import { deletes, edits, eventually, hasSentAll, inSessionOf, isAccessible, messagesFor, reacts, textsFor, waitingAt } from './visitor.mjs';

const OUTAGE_MS = 13 * 60_000;
const { api, account } = clientOf(hubs[0]);

const showsWaiting = (ann, words) => eventually(async () => assert.deepEqual(await waitingAt(ann).locator('.words').allTextContents(), words));

async function changesSurviveReload({ ann, line, owner }) {
  await ann.saysAll(['a mistake', 'a tpyo']);
  await hasSentAll(ann);
  line.drops();
  await deletes(ann, 'a mistake');
  await edits(ann, 'a tpyo', 'a typo');
  await reacts(ann, 'welcome');
  await ann.say('second thoughts');
  const post = waitingAt(ann).filter({ hasText: 'second thoughts' }).filter({ hasText: 'Waiting to be sent' });
  assert.doesNotMatch(await post.getAttribute('class'), /goes-on/, 'a post is no part of the change above it');
  await post.getByRole('button', { name: 'Delete' }).click();
  await ann.fills('a draft');
  await showsWaiting(ann, ['a mistake', 'a typo', 'welcome']);
  await isAccessible(ann, 'changes that wait');

  line.drops(isAction);
  await ann.page.reload();
  await showsWaiting(ann, ['a mistake', 'a typo', 'welcome']);
  assert.equal(await ann.place.locator('#message').inputValue(), 'a draft');
  assert.deepEqual(await textsFor(owner), ['welcome', 'a mistake', 'a tpyo']);

  await reconnect(ann, line);
  await hasSentAll(ann);
  const done = (await messagesFor(owner)).map(({ text, reactions = [] }) => [text, ...reactions.map(({ emoji }) => emoji)]);
  assert.deepEqual(done, [['welcome', '👍'], ['a typo']]);
  await ann.seesNoMore('a mistake');
  await ann.sees('a typo');
}

/** The second attempt finds nothing to delete, and that is no failure. */
async function deletionWithLostAnswerIsDone({ ann, line, owner }) {
  await ann.say('gone twice');
  await hasSentAll(ann);
  line.losesAnswers();
  await deletes(ann, 'gone twice');
  await eventually(() => assert.ok(line.lostAnswers));
  await reconnect(ann, line);
  await hasSentAll(ann);
  assert.deepEqual(await textsFor(owner), ['welcome', 'a typo']);
}

async function refusedChangeIsRetried({ ann, line, owner }) {
  const user = { user_id: (await messagesFor(owner)).at(-1).author.id };
  line.drops();
  await edits(ann, 'a typo', 'better words');
  await owner.calls('POST', 'site', { action: { ban: user } });
  await reconnect(ann, line);
  await waitingAt(ann).locator('.refusal').waitFor();
  await isAccessible(ann, 'a refused change');

  await owner.calls('POST', 'site', { action: { unban: user } });
  await ann.page.reload();
  await waitingAt(ann).locator('.refusal').waitFor();
  await showsWaiting(ann, ['better words']);
  assert.deepEqual(await textsFor(owner), ['welcome', 'a typo']);
  await waitingAt(ann).getByRole('button', { name: 'Send' }).click();
  await hasSentAll(ann);
  assert.deepEqual(await textsFor(owner), ['welcome', 'better words']);
}

/**
 * Ann sends two messages, and the hub is away for longer than it remembers their keys.
 * @param {{ hasFirstArrived?: boolean, fromPhone?: string }} how `fromPhone` is a text that she posts meanwhile on another device.
 */
async function twoMessagesWaitLong({ ann, line, owner }, texts, { hasFirstArrived, fromPhone }) {
  const before = await textsFor(owner);
  line.losesAnswers();
  line.drops((request) => !(hasFirstArrived && isAction(request)));
  await ann.saysAll(texts);
  await waitingAt(ann).filter({ hasText: 'Waiting to be sent' }).first().waitFor();
  await showsWaiting(ann, texts);
  assert.deepEqual(await textsFor(owner), hasFirstArrived ? [...before, texts[0]] : before);

  line.drops();
  await ann.page.clock.fastForward(OUTAGE_MS);
  line.forgetsKeys();
  if (fromPhone) {
    await (await inSessionOf(ann)).says(fromPhone);
    before.push(fromPhone);
  }
  await reconnect(ann, line);
  await hasSentAll(ann);
  assert.deepEqual(await textsFor(owner), [...before, ...texts]);
}

export default async (person, { email }) => {
  const session = await account(email('owner'));
  const { sites: [site] } = await api(session, 'site', { action: { create: { name: 'Blog' } } });
  const ann = await person('Ann');
  ann.forum = `${site.id}/post`;
  const owner = new Program(hubs[0], ann.forum, { 'loop-session': session });
  await owner.says('welcome');

  const line = await Line.of(ann);
  await ann.page.clock.install();
  await ann.visits(`<html lang="en"><title>Blog</title><main><h1>A post</h1><div id="comments"></div></main>
    <script src="${line.url}/embed.js" data-forum="${ann.forum}" data-target="#comments" async></script>`);
  ann.place = ann.page.frameLocator('iframe');
  await ann.sees('welcome');

  const scene = { ann, line, owner };
  await changesSurviveReload(scene);
  await deletionWithLostAnswerIsDone(scene);
  await refusedChangeIsRetried(scene);
  await twoMessagesWaitLong(scene, ['yes', 'yes'], { hasFirstArrived: true });
  await twoMessagesWaitLong(scene, ['yes', 'no'], {});
  await twoMessagesWaitLong(scene, ['one', 'two'], { fromPhone: 'from her phone' });
};

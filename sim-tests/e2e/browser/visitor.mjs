// What the stories about outages and changes of person let a visitor do and see.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { faults } from './accessible.mjs';
import { act } from './conversation.mjs';
import { hubs, ON_TOOLBAR, PATIENCE } from './people.mjs';
import { Program } from './program.mjs';

/** Repeats a check until it passes. After the usual patience, its last error counts. */
export async function eventually(check) {
  for (const end = Date.now() + PATIENCE; ; await sleep(50)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) {
        throw error;
      }
    }
  }
}

export const sessionOf = ({ place }) => place.locator('#ses').inputValue();

/** Returns a program that acts in the session which somebody's page has now. */
export const inSessionOf = async (someone) => new Program(hubs[0], someone.forum, { 'loop-session': await sessionOf(someone) });

/** Returns the messages that the hub shows to a program, the oldest first. */
export async function messagesFor(program) {
  const answer = await fetch(`${program.address('messages')}&limit=500`, { headers: program.headers });
  assert.ok(answer.ok, await answer.clone().text());
  const { messages = [] } = await answer.json();
  return messages.reverse();
}

export const textsFor = async (program) => (await messagesFor(program)).map(({ text }) => text);

/** Returns the actions that a page shows as not done. */
export const waitingAt = ({ place }) => place.locator('#waiting > li');

/** Waits until no action waits, on the page or in its storage. */
export function hasSentAll(someone) {
  return eventually(async () => {
    const stored = await someone.place.locator('body').evaluate(() => Object.keys(localStorage).filter((key) => key.includes('/waiting/')));
    assert.deepEqual([...await waitingAt(someone).allInnerTexts(), ...stored], []);
  });
}

/** Writes privately to the author of a message. */
export async function whispers(someone, message, text) {
  await someone.comesToFront();
  await someone.item(message).locator('.author').press('Enter');
  await someone.say(text);
  await someone.place.locator('#whisper-cancel').click();
}

export async function edits(someone, message, text) {
  await act(someone, message, 'edit');
  await someone.say(text);
}

export async function deletes(someone, message) {
  await someone.pointsAt(message);
  // The second press confirms the first.
  await someone.item(message).locator('#actions .delete').dblclick(ON_TOOLBAR);
}

/** Adds a thumb to a message, or takes it back. */
export async function reacts(someone, message) {
  await act(someone, message, 'react');
  await someone.place.locator('#picker [value="👍"]').click();
}

/** Presses *Log out*, and closes the settings. */
export async function logsOut(someone) {
  await someone.comesToFront();
  await someone.place.locator('#settings-open').click();
  await someone.place.locator('#logout').click();
  await someone.place.locator('#settings-said').filter({ hasText: 'You are logged out.' }).waitFor();
  await someone.place.locator('#settings-close').click();
}

/** Logs a guest in, who says whether what was written here is theirs. */
export async function logsInAfterWriting(someone, address, password, isOwn) {
  await someone.place.locator('#settings-open').click();
  await someone.place.locator('#guest-along').setChecked(isOwn);
  await someone.place.locator('#settings-close').click();
  await someone.logIn(address, password);
}

export async function isAccessible(someone, what) {
  assert.deepEqual(await faults(someone), [], what);
}

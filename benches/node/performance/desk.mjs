// Measures the inbox, a visitor's history and a search in a small support desk and in a large one.
import assert from 'node:assert/strict';
import { join } from 'node:path';

import { call, request, sendAll, sessionOf } from './client.mjs';
import { textOf } from './messages.mjs';
import { startStandalone, untilIdle } from './processes.mjs';
import { inTurns, median } from './rounds.mjs';

/** @import { Setup } from './rounds.mjs' */
/** @typedef {Awaited<ReturnType<typeof startDesk>>} Desk */

export const SMALL_DESK = 100;
const REQUESTS_IN_A_ROUND = 20;
const RARE_WORD = 'KX1042';

/**
 * Each desk has a server of its own, so that a cost which grows with the whole server shows too.
 * @param {Setup} setup
 * @param {number} conversations
 */
async function startDesk({ programs, folder }, conversations) {
  const { port, pid } = await startStandalone(programs, join(folder, `desk-${conversations}`));
  const owner = await call(port, sessionOf(1e9), 'login', { email: 'owner@example.org', password: 'correct horse' });
  const created = await call(port, owner.session, 'site', { action: { create: { name: 'Desk', desk: true } } });
  const site = created.sites[0].id;
  const forum = `${site}/chat`;
  const act = (/** @type {object} */ action) => call(port, owner.session, 'site', { site, action });
  await act({ configure: { name: 'Desk', allow_floods: true } });

  let visitor = 0;
  await sendAll([port], () => {
    visitor += 1;
    const text = visitor === 1 ? `My order is ${RARE_WORD}` : textOf(visitor);
    return visitor <= conversations ? request(sessionOf(visitor), 'messages', { forum, text }) : undefined;
  });
  await untilIdle(pid);

  return {
    pid,
    async inbox() {
      const answer = await act({ list_conversations: {} });
      assert.equal(answer.counts.open, conversations);
    },
    async history() {
      const answer = await call(port, sessionOf(1), `messages?forum=${forum}`);
      assert.equal(answer.messages.length, 1);
    },
    async search() {
      const answer = await act({ search_conversations: { q: RARE_WORD } });
      assert.equal(answer.conversations.length, 1);
    },
  };
}

/** @param {() => Promise<void>} ask */
async function medianMs(ask) {
  const waits = [];
  while (waits.length < REQUESTS_IN_A_ROUND) {
    const begun = performance.now();
    await ask();
    waits.push(performance.now() - begun);
  }
  return median(waits);
}

/** @param {Desk} desk */
const measureRound = async (desk) => ({
  inbox: await medianMs(desk.inbox),
  history: await medianMs(desk.history),
  search: await medianMs(desk.search),
});

/** @param {Setup} setup */
export async function measureDesk(setup) {
  const small = await startDesk(setup, SMALL_DESK);
  const large = await startDesk(setup, setup.size.conversations);
  // The first round is not measured. Its search makes the hub build an index in the background.
  await inTurns(1, { small, large }, measureRound);
  await untilIdle(small.pid, large.pid);
  return inTurns(setup.size.rounds, { small, large }, measureRound);
}

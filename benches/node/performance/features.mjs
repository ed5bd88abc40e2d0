// Times every feature on a young and on an old server, with one client.
import { join } from 'node:path';

import { request, sendAll, sessionOf } from './client.mjs';
import { BASELINE, featuresOf, PAGES, SHORT_FORUM } from './feature-list.mjs';
import { Ledger } from './ledger.mjs';
import { forumOf, userOf } from './messages.mjs';
import { startStandalone, untilIdle } from './processes.mjs';
import { inTurns, median } from './rounds.mjs';

/** @import { Feature } from './feature-list.mjs' */
/** @import { Setup } from './rounds.mjs' */

/** A feature is asked for so often in a round, unless that takes longer than a tenth of `roundMs`. */
const TIMES_MAX = 50;

/**
 * Fills the forums that are the same on both servers. Their texts have accents, because those make a search dearer.
 * @param {number} port
 */
function fillFixedForums(port) {
  const pages = PAGES.names.flatMap((name) => new Array(PAGES.messagesEach).fill(name));
  const posts = [...new Array(SHORT_FORUM.messages).fill(SHORT_FORUM.name), ...pages].map((forum, number) => (
    request(sessionOf(1e9 + (number % 100)), 'messages', { forum, text: `Schöne Grüße an Familie Müller${number % 1000} und bis übermorgen` })
  ));
  return sendAll([port], () => posts.shift());
}

/**
 * @param {Setup} setup
 * @param {number} messages
 */
async function startServer({ programs, folder }, messages) {
  const hub = await startStandalone(programs, join(folder, `server-${messages}`));
  const ledger = new Ledger((number) => ({ forum: forumOf(userOf(number)), visitor: userOf(number) }));
  await ledger.fill([hub.port], messages, { onSlowDown() {} });
  await fillFixedForums(hub.port);
  await untilIdle(hub.pid);
  return hub;
}

/**
 * Returns the median milliseconds of one round's requests.
 * @param {Feature} feature
 * @param {number} withinMs
 */
async function medianMs({ ask, prepare, timesMax = TIMES_MAX }, withinMs) {
  const waits = [];
  const deadline = performance.now() + withinMs;
  do {
    const input = await prepare?.();
    const begun = performance.now();
    await ask(input);
    waits.push(performance.now() - begun);
  } while (waits.length < timesMax && performance.now() < deadline);
  return median(waits);
}

/**
 * Returns the rounds of each server. A round has the milliseconds of each feature.
 * @param {Setup} setup
 */
export async function measureFeatures(setup) {
  const { rounds, roundMs, youngMessages, oldMessages } = setup.size;
  const hubs = [await startServer(setup, youngMessages), await startServer(setup, oldMessages)];
  const young = await featuresOf(hubs[0]);
  const old = await featuresOf(hubs[1]);

  /** @param {typeof young} server */
  const measureRound = async ({ features }) => {
    await untilIdle(...hubs.map(({ pid }) => pid));
    /** @type {Record<string, number>} */
    const round = {};
    for (const [name, feature] of Object.entries(features)) round[name] = await medianMs(feature, roundMs / 10);
    return round;
  };
  try {
    // The first round is not measured. It fills the caches of the hub and of the client.
    await inTurns(1, { young, old }, measureRound);
    return { baseline: BASELINE, rounds: await inTurns(rounds, { young, old }, measureRound) };
  } finally {
    young.close();
    old.close();
  }
}

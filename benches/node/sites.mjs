// What a site withstands: `node sites.mjs PROGRAMS`. A flood from 1,000 addresses, and the deletion of 10,000 messages.
import { pbkdf2Sync, randomUUID } from 'node:crypto';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { withHubAndBrowser } from '../../sim-tests/e2e/browser/local.mjs';

/** @import { Browser } from '../../sim-tests/e2e/browser/local.mjs' */

const ADDRESSES = 1000;
const FLOOD_PER_S = 200;
const NEWCOMERS = 20;
const DELETED = 10_000;

/**
 * @param {string} url
 * @param {string} body
 * @param {{ headers?: Record<string, string>, localAddress?: string }} options
 * @returns {Promise<{ status: number, headers: import('node:http').IncomingHttpHeaders, body: string }>}
 */
const post = (url, body, { headers, localAddress } = {}) => new Promise((resolve, reject) => {
  const options = { method: 'POST', agent: false, localAddress, headers: { 'content-type': 'application/x-www-form-urlencoded', ...headers } };
  request(url, options, (answer) => {
    text(answer).then((said) => resolve({ status: answer.statusCode ?? 0, headers: answer.headers, body: said }), reject);
  }).on('error', reject).end(body);
});

/**
 * @param {string} hub
 * @param {Record<string, string>} fields
 * @param {string} [localAddress]
 */
function say(hub, fields, localAddress) {
  const fixed = { action: 'ssshout', remoteapp: 'true', cs: '21633478', typing: 'off', msg_id: '1', message: randomUUID() };
  return post(`${hub}/index.php`, String(new URLSearchParams({ ...fixed, ...fields })), { localAddress });
}

/** @param {string} passcode */
const spam = (passcode) => ({ passcode, ses: randomUUID().replaceAll('-', ''), your_name: randomUUID().slice(0, 8), message: randomUUID() });
/** @param {number} number */
const address = (number) => `127.1.${Math.floor((number % ADDRESSES) / 250)}.${1 + (number % 250)}`;
/**
 * @param {number[]} values
 * @param {number} share
 */
const quantile = (values, share) => values.toSorted((a, b) => a - b)[Math.ceil(values.length * share) - 1].toFixed(1);

/**
 * The spammer's one core, which solves challenges without a pause.
 * @param {{ hub: string, forum: string }} target
 */
async function solveForEver({ hub, forum }) {
  for (let number = 0; ; number += 1) {
    const fields = spam(forum);
    let answer = await say(hub, { ...fields, proof: 'ask' }, address(number));
    if (answer.status === 428) {
      const [, iterations, bits, count, seed] = String(answer.headers['loop-challenge']).split(' ');
      const proof = [seed];
      for (let nonce = 0; proof.length <= Number(count); nonce += 1) {
        if (Math.clz32(pbkdf2Sync(seed, String(nonce), Number(iterations), 4, 'sha256').readUInt32BE()) >= Number(bits)) {
          proof.push(String(nonce));
        }
      }
      answer = await say(hub, { ...fields, proof: proof.join('.') }, address(number));
    }
    parentPort?.postMessage(answer.status);
  }
}

/**
 * @param {Browser} browser
 * @param {string} hub
 * @param {string} forum
 * @returns {Promise<number>} The seconds from Enter until the message is stored.
 */
async function timeNewcomer(browser, hub, forum) {
  const page = await browser.newPage();
  await page.goto(`${hub}/search-secure.php?uniqueFeedbackId=${forum}`);
  await page.locator('#message').fill('hello');
  const stored = page.waitForResponse((answer) => answer.status() === 201 && answer.url().includes('/api/v1/messages?'), { timeout: 120_000 });
  const begun = performance.now();
  await page.keyboard.press('Enter');
  await stored;
  const seconds = (performance.now() - begun) / 1000;
  await page.close();
  return seconds;
}

/**
 * @param {Browser} browser
 * @param {string} hub
 * @param {string} forum
 */
async function measureFlood(browser, hub, forum) {
  /** @type {Record<number, number>} */
  const statuses = {};
  const count = (/** @type {number} */ status) => {
    statuses[status] = (statuses[status] ?? 0) + 1;
  };
  const solver = new Worker(new URL(import.meta.url), { workerData: { hub, forum } }).on('message', count);
  /** @type {Promise<void>[]} */
  const sent = [];
  const flood = setInterval(() => sent.push(say(hub, spam(forum), address(sent.length)).then(({ status }) => count(status))), 1000 / FLOOD_PER_S);
  const begun = performance.now();
  await sleep(2000);
  const waits = [];
  while (waits.length < NEWCOMERS) {
    waits.push(await timeNewcomer(browser, hub, forum));
  }
  clearInterval(flood);
  await Promise.all([solver.terminate(), ...sent]);
  const [all, seconds] = [Object.values(statuses).reduce((sum, some) => sum + some), (performance.now() - begun) / 1000];
  console.log(`flood: ${all} messages in ${seconds.toFixed(0)} s, ${(100 * statuses[200] / all).toFixed(2)} % shown; by status: ${JSON.stringify(statuses)}`);
  console.log(`${NEWCOMERS} newcomers in Chromium: median ${quantile(waits, 0.5)} s, 95 % within ${quantile(waits, 0.95)} s, the slowest ${quantile(waits, 1)} s`);
}

/**
 * @param {string} hub
 * @param {string} forum
 * @param {(action: object) => Promise<{ pending: boolean }>} act
 */
async function measureDeletion(hub, forum, act) {
  for (let first = 0; first < DELETED; first += 20) {
    await Promise.all(Array.from({ length: 20 }, () => say(hub, { passcode: forum, ses: 'troll', your_name: 'Troll' })));
  }
  const { user } = await (await fetch(`${hub}/session?ses=troll`)).json();
  const timePosts = async (/** @type {Promise<unknown>} */ until) => {
    const waits = [];
    let isOver = false;
    until.finally(() => {
      isOver = true;
    });
    while (!isOver) {
      const begun = performance.now();
      await say(hub, { passcode: 'another', ses: 'bystander' });
      waits.push(performance.now() - begun);
    }
    return `${waits.length} posts, median ${quantile(waits, 0.5)} ms, the slowest ${quantile(waits, 1)} ms`;
  };
  await say(hub, { passcode: 'another', ses: 'bystander' });
  console.log(`another forum, before: ${await timePosts(sleep(1000))}`);
  const begun = performance.now();
  const deleted = act({ delete_messages: { user_id: user } });
  console.log(`another forum, while ${DELETED} messages are deleted: ${await timePosts(deleted)}`);
  console.log(`deletion: ${(await deleted).pending ? 'not ' : ''}complete after ${((performance.now() - begun) / 1000).toFixed(1)} s`);
}

/**
 * @param {string} hub
 * @param {Browser} browser
 */
async function measure(hub, browser) {
  const login = await post(`${hub}/confirm.php`, 'ses=owner&email-opt=owner@example.org&pd=correct+horse');
  const headers = { 'content-type': 'application/json', 'loop-session': String(login.headers['loop-session']) };
  const act = async (/** @type {string} */ site, /** @type {object} */ action) => JSON.parse((await post(`${hub}/site`, JSON.stringify({ site, action }), { headers })).body);
  const { id } = (await act('', { create: { name: 'Flooded' } })).sites[0];
  await measureFlood(browser, hub, `${id}/flooded`);
  await act(id, { configure: { name: 'Open', allow_floods: true } });
  await measureDeletion(hub, `${id}/trolled`, (action) => act(id, action));
}

await (isMainThread ? withHubAndBrowser(process.argv[2], measure) : solveForEver(workerData));

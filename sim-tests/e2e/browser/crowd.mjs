// No test, but a measurement (docs/contributing/benchmarks.md): how much of a forum's pictures its readers have from one another, and how long they wait.
// First come readers who know nobody but the hub, then honest ones, and in another forum some of whom every second one is hostile. They
// come one after the other, and stay until all have seen everything.
import { createHash } from 'node:crypto';
import { misbehaves } from './assist.mjs';
import { hasAgreed } from './shop.mjs';

const READERS = 8;
const PICTURES = 10;

// What hostile ones do with what they pass on.
const WAYS = ['changes', 'stalls', 'boasts'];

const isAlone = ({ page }) => page.addInitScript(() => { delete window.RTCPeerConnection; });

/** What this page shows from memory stays there. */
const remembers = ({ page }) => page.addInitScript(() => {
  const { createObjectURL } = URL;
  window.shown = [];
  URL.createObjectURL = (blob) => {
    window.shown.push(blob);
    return createObjectURL.call(URL, blob);
  };
});

const hashesOfShown = ({ page }) => page.evaluate(async () => {
  const hex = (bytes) => [...new Uint8Array(bytes)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
  return Promise.all(window.shown.map(async (blob) => hex(await crypto.subtle.digest('SHA-256', await blob.arrayBuffer()))));
});

/** Opens the forum and sees all pictures: milliseconds until then, what the hub was asked for, its bytes, and hashes of what was shown. */
async function look(someone) {
  const { page } = someone;
  const [urls, sizes] = [[], []];
  page.on('response', (response) => {
    if (response.url().includes('/images/im/')) {
      urls.push(response.url());
      sizes.push(response.headerValue('content-length'));
    }
  });
  await remembers(someone);
  await hasAgreed(page);
  const begun = performance.now();
  await someone.open(1);
  await page.waitForFunction((all) => {
    const seen = [...document.querySelectorAll('.picture img')];
    seen.find((image) => !image.naturalWidth)?.scrollIntoView();
    return seen.length === all && seen.every((image) => image.naturalWidth);
  }, PICTURES);
  const took = performance.now() - begun;
  const bytes = (await Promise.all(sizes)).reduce((sum, size) => sum + Number(size), 0);
  return { took, urls, bytes, hashes: await hashesOfShown(someone) };
}

async function fill(person) {
  const ann = await person('Ann');
  await ann.open(1);
  for (let at = 1; at <= PICTURES; at += 1) {
    await ann.pastes(1000 + at, 1000);
    await ann.place.locator('#pictures img').waitFor();
    await ann.say(`picture ${at}`);
    await ann.sees(`picture ${at}`);
  }
  await ann.page.context().close();
}

/** What each of them saw, and how long the later ones waited as a rule. */
async function come(person, prepare) {
  const [people, looks] = [[], []];
  for (let at = 1; at <= READERS; at += 1) {
    const someone = await person(`reader ${at}`);
    people.push(someone);
    await prepare(someone, at);
    looks.push(await look(someone));
  }
  await Promise.all(people.map(({ page }) => page.context().close()));
  const later = looks.slice(1).map(({ took }) => took).sort((a, b) => a - b);
  return { looks, took: later[later.length >> 1] };
}

async function hashAt(url) {
  const bytes = await (await fetch(url)).arrayBuffer();
  return createHash('sha256').update(new Uint8Array(bytes)).digest('hex');
}

async function tell(what, { looks, took }, alone) {
  const [first] = looks; // who has nobody but the hub
  const share = 1 - looks.reduce((sum, { bytes }) => sum + bytes, 0) / (READERS * first.bytes);
  const right = new Set(await Promise.all(first.urls.map(hashAt)));
  const wrong = looks.flatMap(({ hashes }) => hashes).filter((hash) => !right.has(hash));
  console.log(`${what}: ${Math.round(100 * share)} % of ${READERS * PICTURES} pictures' bytes came from other browsers, and `
    + `${wrong.length} false pictures were shown; all pictures of a page were there after ${(took / 1000).toFixed(1)} s, `
    + `${(took / alone).toFixed(2)} times as long as without others`);
}

export default async (person, { forum }) => {
  await fill(person);
  const { took: alone } = await come(person, isAlone);
  console.log(`without others: all pictures of a page were there after ${(alone / 1000).toFixed(1)} s`);
  await tell('honest readers', await come(person, async () => {}), alone);

  const elsewhere = async (name) => {
    const someone = await person(name);
    someone.forum = `${forum}_hostile`;
    return someone;
  };
  await fill(elsewhere);
  const turns = async (someone, at) => (at % 2 ? null : misbehaves(someone, WAYS[(at / 2) % WAYS.length]));
  await tell('every second one is hostile', await come(elsewhere, turns), alone);
};

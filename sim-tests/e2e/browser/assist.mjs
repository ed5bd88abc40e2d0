// In a forum with a picture, Ann's page has it from the hub, and whoever comes after her, through another hub, has it from her page.
// Mallory's page changes what it passes on: nobody sees or keeps that, and the hub is asked instead. Whoever searches for what somebody
// else has found turns the page without the hub, and whoever plays what somebody else has played gets it from them, from any place on. One
// page may have fifty WebSockets, and programs that use simple-peer take part as well.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { bePatient, waitsForDisk } from './patient.mjs';
import { hubs } from './people.mjs';
import { hasAgreed } from './shop.mjs';

// Two browsers may take longer to find one another than a newcomer waits for it: then another one comes.
const TRIES = 6;

// Of the sound that is published.
const BYTES_A_SECOND = 8000;
const PIECE = 512 * 1024;
const MINUTE = 10;

/** Somebody opens the forum at a hub and looks until the picture is there. How often the hub was asked for it, and how wide it is. */
async function look(person, name, { hub = 1, prepare = async () => {} } = {}) {
  const someone = await person(name);
  await bePatient(someone.page);
  await hasAgreed(someone.page);
  await prepare(someone);
  const [asked, named] = [/\/images\/im\//, /\/assist\/names/].map((pattern) => someone.asksFor(pattern));
  const sees = async () => {
    await someone.open(hub);
    const picture = someone.item('look at this').locator('.picture img');
    await picture.scrollIntoViewIfNeeded();
    await someone.page.waitForFunction(() => document.querySelector('.picture img')?.naturalWidth > 0);
    const from = await picture.evaluate((image) => image.src);
    assert.ok(from.startsWith('blob:'), `shown from memory, after it was checked: ${from}`);
    assert.deepEqual(named, [], 'the hub has said what it hashes to with the message that has it');
    return asked.length;
  };
  return { someone, sees, asked: await sees(), leave: () => someone.page.context().close() };
}

/** Hashes of what somebody's browser keeps, each beside what it is kept as; once there is something. */
function kept({ page }) {
  return page.evaluate(async () => {
    const done = (request) => new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
    const disk = await done(indexedDB.open('loop-assist'));
    let all = [];
    while (!all.length) {
      all = await done(disk.transaction('resources').objectStore('resources').getAll());
    }
    const hex = (bytes) => [...new Uint8Array(bytes)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
    return Promise.all(all.map(async ({ hash, bytes }) => [hash, hex(await crypto.subtle.digest('SHA-256', bytes))]));
  });
}

/**
 * From now on this page does something with what it passes on, and counts that: it `changes` a bit, `stalls` after the first piece, or
 * `boasts` of another length.
 */
export const misbehaves = ({ page }, way = 'changes') => page.addInitScript((how) => {
  const { send } = RTCDataChannel.prototype;
  // Messages as words.proto has them: the first byte of one with a piece, and where words have their action and the length.
  const [PIECE, ACTION, SIZE, BEGINS, ENDS] = [0x12, 3, 39, 6, 7];
  let pieces = 0;
  window.lies = 0;
  RTCDataChannel.prototype.send = function changed(data) {
    const other = new Uint8Array(data);
    const isPiece = other[0] === PIECE;
    pieces += isPiece ? 1 : 0;
    const isHeldBack = how === 'stalls' && pieces > 1 && (isPiece || other[ACTION] === ENDS);
    const isFalse = isPiece ? how === 'changes' : how === 'boasts' && other[ACTION] === BEGINS;
    window.lies += isHeldBack || isFalse ? 1 : 0;
    if (isFalse) {
      other[isPiece ? other.length - 1 : SIZE] ^= 1;
    }
    if (!isHeldBack) {
      send.call(this, other);
    }
  };
}, way);

/** Searches, and turns the page. How often the hub was asked for the second, and what both look like. */
async function turnsPage({ someone }) {
  const { page } = someone;
  const asked = someone.asksFor(/\/search\?.*\bpage=2\b/);
  await someone.looksFor('tea');
  await page.locator('#search-more').waitFor();
  await page.locator('#search-more').click();
  await page.locator('#found > li').filter({ hasText: 'tea number 1.' }).waitFor();
  return { asked: asked.length, seen: await page.locator('#found').innerHTML() };
}

/** Has a player go on from each of these seconds. Milliseconds until it could. */
export const seeks = (player, seconds) => player.evaluate(async (media, places) => {
  const next = (event) => new Promise((resolve) => { media.addEventListener(event, resolve, { once: true }); });
  media.preload = 'metadata';
  media.load();
  await next('loadedmetadata');
  const waits = [];
  for (const place of places) {
    const begun = performance.now();
    media.currentTime = place;
    await next('seeked');
    waits.push(performance.now() - begun);
  }
  return waits;
}, seconds);

/** Plays the sound from that minute on. How often the hub was asked for the piece in which that is. */
async function plays({ someone }) {
  const [, ...pieces] = (await (await fetch(`${hubs[0]}/talk.wav/all-pieces.txt`)).text()).split('\n');
  const there = pieces[Math.floor((MINUTE * 60 * BYTES_A_SECOND) / PIECE)];
  const asked = someone.asksFor(new RegExp(`${there}\\.piece$`));
  await seeks(someone.page.frameLocator('#messages .player').locator('audio'), [MINUTE * 60]);
  // A player that was not answered by its page has asked the hub for the whole file.
  return (await kept(someone)).some(([hash]) => hash === there) ? asked.length : 1;
}

/** Where readers of their forum are introduced to one another. */
const door = ({ forum }) => `${hubs[0].replace('http', 'ws')}/assist?${new URLSearchParams({ passcode: forum })}`;

/** As in fugitive's own test: fifty WebSockets out of one page. What the hub says first to each. */
const greetings = ({ someone }) => someone.page.evaluate((url) => {
  const greeting = () => new Promise((resolve, reject) => {
    const socket = new WebSocket(url);
    socket.onclose = () => reject(new Error('the hub has no place'));
    socket.onmessage = ({ data }) => {
      resolve(JSON.parse(data).action);
      socket.close();
    };
  });
  return Promise.all(Array.from({ length: 50 }, greeting));
}, door(someone));

/** A program that uses simple-peer, as that is published, is introduced to this page and asks it for a resource. What it is told. */
async function asksBySimplePeer({ someone }, hash) {
  const { page } = someone;
  await page.evaluate(await readFile(new URL('node_modules/simple-peer/simplepeer.min.js', import.meta.url), 'utf8'));
  return page.evaluate(async ([url, wanted]) => {
    const { read, word } = await import('/assist/words.js');
    const socket = new WebSocket(url);
    const say = (action, more) => socket.send(JSON.stringify({ action, context_id: 'search', ...more }));
    return new Promise((resolve, reject) => {
      let peer = null;
      const begin = (initiator) => {
        peer = new window.SimplePeer({ initiator, trickle: false, config: { iceServers: [] } });
        peer.on('signal', (description) => say(`sending_${description.type}`, { [description.type]: description }));
        peer.on('connect', () => {
          window.history.pushState(null, '', '#elsewhere'); // as pages do that are many in one: connections stay
          peer.send(word({ action: 'querying_resource', hash: wanted }));
        });
        peer.on('error', reject);
        peer.on('data', (data) => {
          const { word: told } = read(data);
          if (told?.hash === wanted) {
            resolve(told.action);
            peer.destroy();
            socket.close();
          }
        });
      };
      const steps = {
        welcome: () => {
          say('i_am', { client_id: 'program' });
          say('requesting_peers');
        },
        requesting_offer: () => begin(true),
        wait_for_offer: () => begin(false),
        forwarding_offer: ({ offer }) => peer.signal(offer),
        forwarding_answer: ({ answer }) => peer.signal(answer),
        error: ({ reason }) => reject(new Error(reason)),
      };
      socket.onmessage = ({ data }) => {
        const message = JSON.parse(data);
        steps[message.action]?.(message);
      };
    });
  }, [door(someone), hash]);
}

export default async (person) => {
  const ann = await look(person, 'Ann', { prepare: waitsForDisk });
  assert.equal(ann.asked, 1, 'there is nobody else yet');
  await kept(ann.someone);
  assert.equal(await ann.sees(), 1, 'when she comes again she has it');
  let fromAnn = false;
  for (let at = 1; at <= TRIES && !fromAnn; at += 1) {
    const ben = await look(person, `Ben ${at}`, { hub: 2 });
    fromAnn = ben.asked === 0;
    assert.ok((await kept(ben.someone)).every(([hash, is]) => hash === is));
    await ben.leave();
  }
  assert.ok(fromAnn, 'somebody had the picture without asking a hub');
  await ann.leave();

  const mallory = await look(person, 'Mallory', { prepare: misbehaves });
  let told = 0;
  for (let at = 1; at <= TRIES && !told; at += 1) {
    const cas = await look(person, `Cas ${at}`);
    told = await mallory.someone.page.evaluate(() => window.lies);
    assert.equal(cas.asked, 1, 'it came from the hub');
    assert.ok((await kept(cas.someone)).every(([hash, is]) => hash === is), 'nothing false is kept');
    await cas.leave();
  }
  assert.ok(told, 'somebody was told something false');
  await mallory.leave();

  const dora = await look(person, 'Dora');
  assert.deepEqual(await greetings(dora), Array(50).fill('welcome'));
  const [[picture]] = await kept(dora.someone);
  assert.equal(await asksBySimplePeer(dora, picture), 'resource_found');
  await dora.someone.say(`and hear ${hubs[0]}/talk.wav`);
  assert.equal(await plays(dora), 1, 'nobody else has played it');
  const found = await turnsPage(dora);
  assert.equal(found.asked, 1, 'nobody else has searched');
  let [fromDora, isHeard] = [false, false];
  for (let at = 1; at <= TRIES && !(fromDora && isHeard); at += 1) {
    const eve = await look(person, `Eve ${at}`);
    isHeard ||= await plays(eve) === 0;
    const { asked, seen } = await turnsPage(eve);
    assert.equal(seen, found.seen, 'it looks the same wherever it comes from');
    fromDora ||= asked === 0;
    await eve.leave();
  }
  assert.ok(isHeard, 'somebody had a piece of the sound without asking the hub');
  assert.ok(fromDora, 'somebody had the second page without asking the hub');
};

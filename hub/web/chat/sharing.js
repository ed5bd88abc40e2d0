// Loads pictures, films and pages of a search from other readers of the forum, where that is sooner than from the hub.
//
// Only hubs that introduce browsers link it into the page. In forums that do not want it, and browsers that cannot, all comes from the hub.
// So it does for a reader who has not agreed.

import { eraseDisk, hasDisk } from '../assist/disk.js';
import { hashOf, randomName } from '../assist/hash.js';
import { PATIENCE_MS, pause } from '../assist/patience.js';
import { apiUrl, get, received, session } from './state/api.js';
import { consent } from './state/consent.js';
import { later, lifetime, sleep } from './state/lifetime.js';
import { page, withoutFolder } from './state/page.js';
import { store } from './state/store.js';
import { byId, h } from './view/dom.js';
import { media, playerClass, playerIn } from './view/media.js';

/** @typedef {import('./view/media.js').Resource} Resource */

/** What is so far from the view is loaded. */
const NEAR = '800px';
/** Pictures that a hub names in one answer. */
const NAMED_MAX = 32;
/** Pictures whose hashes the page remembers; the hub names others again. */
const REMEMBERED = 1000;
/** How often the hub is asked whether the pictures that it has named longest ago still exist. */
const REVALIDATE_MS = 60_000;

const fromHub = { ...media };
/** @type {WeakMap<Element, Resource & { url: string }>} */
const resources = new WeakMap();
/** @type {Map<string, Resource>} By path, the latest last. */
const named = new Map();
/** @type {{ image: HTMLImageElement, url: URL }[]} */
const unnamed = [];
/** @type {Promise<any> | undefined} It has no types, and is `null` if it cannot start. */
let client;
/** @type {Promise<any> | undefined} */
let films;
/** Resolves when the first pictures have waited long enough, for the client's code and for other readers together. */
let patience = Promise.resolve();

function address() {
  const url = new URL(`assist?${new URLSearchParams({ passcode: page.forum, sessionId: session() })}`, window.location.href);
  return url.href.replace('http', 'ws');
}

async function connect() {
  // The time counts from when the messages are drawn, because a plain picture would not begin to load before that either.
  patience = pause(0).then(() => pause(PATIENCE_MS));
  const { Client } = await import('../assist/client.js');
  if (!consent.isGiven()) {
    return null;
  }
  // Pages of one browser are one device. In another forum it is another, so that nobody is followed from one to the next.
  const secret = store.get('device') || randomName();
  store.set('device', secret);
  return new Client(address, await hashOf(new TextEncoder().encode(`${secret} ${page.forum}`)), { limits: { patience: () => patience } });
}

/** Only once there is something to load: a forum may have no picture. */
function started() {
  consent.wanted.emit();
  return consent.isGiven() ? (client ??= connect().catch(() => null)) : Promise.resolve(null);
}

function eraseStored() {
  store.set('device', null);
  eraseDisk();
}

/** A reader who joins offers the pictures that they have already. One who refuses leaves the others, and keeps nothing. */
function followConsent() {
  if (!consent.isGiven()) {
    client?.then((sharing) => sharing?.erase());
    [client, films] = [undefined, undefined];
    eraseStored();
    return;
  }
  for (const image of /** @type {NodeListOf<HTMLImageElement>} */ (document.querySelectorAll('.picture img[src^=http]'))) {
    offer(image);
    // A lazy picture may load much later.
    image.addEventListener('load', () => image.src.startsWith('http') && offer(image), { once: true });
  }
}

/**
 * Offers others a picture that has come straight from the hub.
 * @param {HTMLImageElement} image
 */
function offer(image) {
  const resource = image.complete && named.get(pathOf(new URL(image.src)));
  if (resource) {
    started().then((sharing) => sharing?.keep({ ...resource, url: image.src })).catch(() => {});
  }
}

/** @param {HTMLImageElement} image */
async function load(image) {
  const resource = resources.get(image);
  // A client that is ready wins this race, also when the patience has ended.
  const sharing = await Promise.race([started(), patience]);
  if (!sharing) {
    image.addEventListener('load', () => offer(image), { once: true });
    fromHub.showPicture(image, new URL(resource?.url ?? ''));
    return;
  }
  try {
    const url = URL.createObjectURL(new Blob([await sharing.get(resource)], { type: 'image/jpeg' }));
    ['load', 'error'].forEach((type) => image.addEventListener(type, () => URL.revokeObjectURL(url), { once: true }));
    // The browser's menu copies, opens and saves a picture by its address, and that of a blob works nowhere else.
    image.addEventListener('contextmenu', () => fromHub.showPicture(image, new URL(resource?.url ?? '')), { once: true });
    image.src = url;
  } catch {
    image.dispatchEvent(new Event('error'));
  }
}

/** @type {IntersectionObserverCallback} */
function approach(entries, observer) {
  for (const { target, isIntersecting } of entries) {
    if (isIntersecting) {
      observer.unobserve(target);
      load(/** @type {HTMLImageElement} */ (target));
    } else {
      started().then((sharing) => sharing?.prepare(resources.get(target)));
    }
  }
}

/**
 * As hubs know it: decoded, and without the prefix that AtomJump's own server has.
 * @param {URL} url
 */
function pathOf({ pathname }) {
  const path = withoutFolder(pathname).replace(/^\/api(?=\/)/, '');
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

/** @param {Record<string, Resource> | undefined} hashes */
function remember(hashes = {}) {
  for (const [path, resource] of Object.entries(hashes)) {
    named.delete(path);
    named.set(path, resource);
  }
  [...named.keys()].slice(0, -REMEMBERED).forEach((path) => named.delete(path));
}

/** @param {any} value An answer or some events, of which messages name their images. */
function rememberImages(value) {
  /** @type {(import('./core/timeline.js').Sent | undefined)[]} */
  const messages = value?.messages ?? value?.events?.map((/** @type {import('./state/stream.js').ForumEvent} */ event) => event.message) ?? [];
  remember(Object.fromEntries(messages.flatMap((message) => message?.images ?? []).filter((image) => !image.restricted).map(({ path, sha256, size }) => [path, { hash: sha256, size }])));
}

/** @param {string[]} paths */
const askNames = async (paths) => (await get('assist/names', [['paths', paths.join(',')]])).value;

/** @param {string[]} paths */
const namesOf = async (paths) => await askNames(paths) ?? {};

/** Stops keeping and offering pictures that have been deleted. */
async function revalidate() {
  later(revalidate, REVALIDATE_MS);
  const asked = [...named].slice(0, NAMED_MAX);
  const existing = client && asked.length && await askNames(asked.map(([path]) => path));
  if (existing) {
    const deleted = asked.filter(([path]) => !existing[path]);
    deleted.forEach(([path]) => named.delete(path));
    remember(existing);
    (await client)?.forget(deleted.map(([, { hash }]) => hash));
  }
}

/** Removes from the disk what was erased since an earlier visit. The hub is not asked about what the first messages have just named. */
async function sweep() {
  await new Promise((resolve) => {
    received.on((value) => value?.messages && resolve(undefined));
    sleep(REVALIDATE_MS).then(resolve);
  });
  const namesOfKept = async (/** @type {string[]} */ paths) => {
    const unknown = paths.filter((path) => !named.has(path));
    const asked = unknown.length ? await askNames(unknown) : {};
    return asked && { ...Object.fromEntries(named), ...asked };
  };
  if (await hasDisk()) {
    await (await import('../assist/erased.js')).sweepDisk({ pathOf, namesOf: namesOfKept });
  }
}

/** @param {{ root: Element, observer: IntersectionObserver }[]} views */
async function nameWaiting(views) {
  const asked = unnamed.splice(0, NAMED_MAX);
  if (unnamed.length) {
    later(nameWaiting, 0, views);
  }
  const paths = new Set(asked.map(({ url }) => pathOf(url)).filter((path) => !named.has(path)));
  remember(paths.size ? await namesOf([...paths]) : {});
  for (const { image, url } of asked) {
    const resource = named.get(pathOf(url));
    if (resource) {
      resources.set(image, { ...resource, url: url.href });
      (views.find(({ root }) => root.contains(image)) ?? views[0]).observer.observe(image);
    } else {
      fromHub.showPicture(image, url);
    }
  }
}

/**
 * What people have said leaves nothing on the disk of whoever has searched for it.
 * @param {import('./view/media.js').Query} query
 * @param {Resource} known
 */
const pageOf = (query, known) => ({ ...known, url: new URL(apiUrl('search', query), window.location.href).href, isBrief: true });

function install() {
  const views = ['scroller', 'search'].map(byId).map((root) => ({ root, observer: new IntersectionObserver(approach, { root, rootMargin: NEAR }) }));
  later(revalidate, REVALIDATE_MS);
  received.on(rememberImages);
  consent.changed.on(followConsent);
  lifetime.ending.on(() => client?.then((sharing) => sharing?.close()));

  media.showPicture = (image, url) => {
    started();
    if (!consent.isGiven()) {
      fromHub.showPicture(image, url);
    } else if (unnamed.push({ image, url }) === 1) {
      later(nameWaiting, 0, views);
    }
  };
  media.search = async (query, known) => {
    const bytes = known && await (await started())?.get(pageOf(query, known)).catch(() => null);
    if (!bytes) {
      // Somebody may have written or deleted something since, and then it is another page.
      return fromHub.search(query);
    }
    const value = JSON.parse(new TextDecoder().decode(bytes));
    rememberImages(value);
    return { status: 200, value, sentence: '', waitSeconds: 0 };
  };
  media.expectSearch = async (query, known) => (await started())?.expect(pageOf(query, known));
  media.player = (url) => {
    if (!consent.isGiven()) {
      consent.wanted.emit();
      return fromHub.player(url);
    }
    const frame = h('iframe', { className: playerClass(url), title: url.pathname.split('/').pop(), allowFullscreen: true, loading: 'lazy' });
    films ??= Promise.all([import('../assist/films.js'), started()]).then(([{ Films }, sharing]) => new Films(sharing, { pathOf, namesOf }));
    films.then((all) => all.show(frame, (/** @type {Document} */ owner) => playerIn(owner, url)), () => frame.replaceWith(fromHub.player(url)));
    return frame;
  };
}

// Also in a forum that does not share: the disk has the pictures of all forums.
if (consent.isGiven()) {
  sweep().catch(() => {});
} else {
  eraseStored();
}

// Without an encrypted page, browsers compute no hashes.
if (page.isAssisted && window.isSecureContext && window.RTCPeerConnection) {
  install();
}

// Sharing on a site's own pages: files by their addresses, for a reader who may refuse at any time.

import { Client } from './client.js';
import { eraseDisk } from './disk.js';
import { NAMED_MAX, erasedAmong, sweepDisk } from './erased.js';
import { hashOf, randomName } from './hash.js';

/** @typedef {import('./erased.js').Name} Name */

const DEVICE = 'loop-assist/device';
const REVALIDATE_MS = 60_000;
const NAMED_WITHIN_MS = 5000;
/** Files that are checked for erasure in turn: as many as the client offers to others. */
const REMEMBERED = 1000;

/** All pages of a browser are one device, so that they are not introduced to one another. */
function deviceSecret() {
  try {
    const secret = localStorage.getItem(DEVICE) ?? randomName();
    localStorage.setItem(DEVICE, secret);
    return secret;
  } catch {
    return randomName();
  }
}

export class Sharing {
  #hub;
  #forum;
  #waitMs;
  /** @type {Promise<Client> | null} `null`: the reader does not share. */
  #client = null;
  /** @type {(Name & { url: string })[]} */
  #used = [];
  /** @type {{ paths: string[], names: Promise<Record<string, Name> | null> } | null} The question that is about to go out. */
  #batch = null;
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #timer;
  #keeps = false;

  /**
   * Before `start`, it only removes what the hub has erased since an earlier visit.
   * @param {{ hub: string, forum: string, waitMs?: number }} where The hub's address, and the forum whose readers meet. With `waitMs`, the
   *   first pictures wait so long for a connection to another reader, which saves more bytes but can make the page slower.
   */
  constructor({ hub, forum, waitMs = 0 }) {
    this.#waitMs = waitMs;
    this.#hub = new URL(hub.replace(/\/?$/, '/'));
    this.#forum = forum;
    sweepDisk(this);
  }

  /**
   * Call it only for a reader who has agreed, because other readers learn their address from now on.
   * Without WebRTC or HTTPS, all goes on coming from the hub.
   * @param {{ keeps?: boolean }} [options] `keeps`: the reader has agreed that pictures stay in the browser for later visits.
   */
  start({ keeps = false } = {}) {
    this.#keeps = keeps;
    if (this.#client || !globalThis.crypto?.subtle || !globalThis.RTCPeerConnection) {
      return;
    }
    const door = new URL(`assist?${new URLSearchParams({ passcode: this.#forum })}`, this.#hub).href.replace('http', 'ws');
    const device = hashOf(new TextEncoder().encode(`${keeps ? deviceSecret() : randomName()} ${this.#forum}`));
    this.#client = device.then((name) => new Client(() => door, name, { limits: { meeting: this.#waitMs }, usesDisk: () => this.#keeps }));
    this.#timer = setInterval(() => this.#revalidate(), REVALIDATE_MS);
  }

  /** The reader has refused: leaves the others, and removes all that sharing has stored in this browser. */
  stop() {
    clearInterval(this.#timer);
    this.#client?.then((client) => client.erase());
    [this.#client, this.#used] = [null, []];
    eraseDisk();
    try {
      localStorage.removeItem(DEVICE);
    } catch {
      // There is no storage.
    }
  }

  /**
   * An address for `img.src`: a `blob:` with checked bytes, which the caller revokes, or else the given one. Never rejects.
   * @param {string} url Of a picture on the hub.
   */
  async source(url) {
    const bytes = await this.#use(url, (client, resource) => client.get(resource));
    // A drawing could run scripts in the page's origin if its blob were opened, and browsers recognise all other pictures by their bytes.
    return bytes ? URL.createObjectURL(new Blob([bytes], { type: 'image/jpeg' })) : url;
  }

  /**
   * Offers others a picture that the page has loaded by itself.
   * @param {string} url
   */
  async offer(url) {
    await this.#use(url, (client, resource) => client.keep(resource));
  }

  /** @type {import('./erased.js').Hub['pathOf']} */
  pathOf({ origin, pathname }) {
    const folder = this.#hub.pathname;
    try {
      return origin === this.#hub.origin && pathname.startsWith(folder) ? decodeURIComponent(pathname.slice(folder.length - 1)).replace(/^\/api(?=\/)/, '') : null;
    } catch {
      return null;
    }
  }

  /** @type {import('./erased.js').Hub['namesOf']} */
  async namesOf(paths) {
    try {
      const url = new URL(`assist/names?${new URLSearchParams({ paths: paths.join(',') })}`, this.#hub);
      const answer = await fetch(url, { signal: AbortSignal.timeout(NAMED_WITHIN_MS) });
      return answer.ok ? await answer.json() : null;
    } catch {
      return null;
    }
  }

  /**
   * Resolves with `null` if the picture is not shared, for whatever reason.
   * @param {string} url
   * @param {(client: Client, resource: object) => Promise<any>} use
   */
  async #use(url, use) {
    const started = this.#client;
    try {
      const address = new URL(url, this.#hub);
      const path = this.pathOf(address);
      const name = started && path && !/\.svg$/i.test(path) && await this.#nameOf(path);
      if (!name || started !== this.#client) {
        return null;
      }
      const resource = { ...name, url: address.href };
      this.#used = [...this.#used.filter(({ hash }) => hash !== name.hash), resource].slice(-REMEMBERED);
      return await use(await started, resource);
    } catch {
      return null;
    }
  }

  /**
   * Asks for the pictures of one moment together.
   * @param {string} path
   */
  async #nameOf(path) {
    if (!this.#batch || this.#batch.paths.length === NAMED_MAX) {
      /** @type {string[]} */
      const paths = [];
      const names = new Promise((resolve) => { setTimeout(resolve); }).then(() => {
        this.#batch = null;
        return this.namesOf(paths);
      });
      this.#batch = { paths, names };
    }
    this.#batch.paths.push(path);
    return (await this.#batch.names)?.[path];
  }

  async #revalidate() {
    const asked = this.#used.splice(0, NAMED_MAX);
    const erased = await erasedAmong(this, asked);
    this.#used.push(...asked.filter(({ hash }) => !erased.includes(hash)));
    (await this.#client)?.forget(erased);
  }
}

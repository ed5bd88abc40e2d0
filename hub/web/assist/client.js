// Resources that the hub has named, from wherever they come soonest: this browser, another one that looks at the same forum, or the hub.
// Nothing is given out, kept or passed on whose bytes do not have the hash that the hub told.

import { Conditions } from './conditions.js';
import { Crowd } from './crowd.js';
import { Shares } from './shares.js';
import { Sources } from './sources.js';
import { Newest, Store } from './store.js';
import { Tally } from './tally.js';

// What goes out to others: so many bytes at once, so many a second, and as many as this page itself has loaded. And what it fetches for
// them, without the last. Each of them has a share of both.
const FOR_OTHERS_AT_ONCE = 16 << 20;
const FOR_OTHERS = 8 << 10;

// Pictures of this page that others may ask for, and how many are fetched for others at once.
const NAMED = 1000;
const OBTAINED = 4;

const OBTAINED_WITHIN = 10000; // milliseconds

export class Client {
  #store;
  #named = new Newest(NAMED); // what the hub has named to this page; anything else is nobody's business here
  #coming = new Map();
  #obtained = new Set(); // what is being fetched for others
  #sent = new Shares(FOR_OTHERS_AT_ONCE, FOR_OTHERS);
  #relayed = new Shares(FOR_OTHERS_AT_ONCE, FOR_OTHERS);
  #tally = new Tally();
  #plugins;
  #crowd;
  #sources;
  #conditions;
  #isOver = false;

  /**
   * `address()`: of the hub that introduces; `device`: the same for all pages of this browser in this forum. `plugins`: see plugins.js.
   * `limits`: see crowd.js. `usesDisk()`: whether files may outlast the page.
   */
  constructor(address, device, { plugins = null, limits = {}, usesDisk = /** @type {() => boolean} */ (() => true) } = {}) {
    this.#store = new Store(usesDisk);
    this.#plugins = plugins;
    this.#crowd = new Crowd(address, device, {
      sizeOf: (hash) => this.#sizeOf(hash),
      obtain: (hash, asker) => this.#obtain(hash, asker),
      give: (hash, asker) => this.#give(hash, asker),
      spare: (size, asker) => this.#sent.spare(size, asker),
      tally: this.#tally,
      usesDisk,
      joined: (peer) => plugins?.joined(peer),
      heard: (bytes, peer) => plugins?.heard(bytes, peer),
    }, limits);
    plugins?.begin(this.#crowd);
    this.#sources = new Sources(this.#crowd, (resource, bytes, from) => {
      this.#store.keep(resource, bytes);
      this.#sent.earn(this.#obtained.has(resource.hash) ? 0 : bytes.byteLength);
      this.#tally.add(from, bytes.byteLength);
    }, ({ size }) => this.#tally.add('refused', size));
    this.#conditions = new Conditions(() => this.#consider());
    this.#consider();
  }

  /** Asks others to have it soon; `{ hash, size, url }` as the hub has named it, `isBrief` if it is to leave nothing on a disk. */
  prepare(resource) {
    this.#named.set(resource.hash, resource);
    this.#crowd.peers().forEach((peer) => peer.reserve(resource.hash));
  }

  /** Gets it from others before somebody asks for it, or asks them to have it soon. The hub is left alone. */
  async expect(resource) {
    this.#named.set(resource.hash, resource);
    if (await this.#store.get(resource)) {
      return;
    }
    await this.#crowd.settled();
    const signal = AbortSignal.timeout(OBTAINED_WITHIN);
    await this.#sources.fromPeers(resource, this.#crowd.peers(), signal).catch(() => this.prepare(resource));
  }

  /** Keeps what the page shows already, for others. The browser has it from the hub, and mostly need not ask again. */
  async keep(resource) {
    this.#named.set(resource.hash, resource);
    if (!await this.#store.has(resource)) {
      await this.#sources.fromHub(resource, { cache: 'force-cache' });
    }
  }

  /** Its bytes, from whoever has them soonest. */
  get(resource) {
    this.#named.set(resource.hash, resource);
    const { hash } = resource;
    if (!this.#coming.has(hash)) {
      const load = () => this.#load(resource);
      const loaded = this.#plugins ? this.#plugins.get(resource, load) : load();
      this.#coming.set(hash, loaded.finally(() => this.#coming.delete(hash)));
    }
    return this.#coming.get(hash);
  }

  /** Stops offering and keeping what the hub has deleted. */
  forget(hashes) {
    hashes.forEach((hash) => this.#named.delete(hash));
    return this.#store.forget(hashes);
  }

  /** Leaves the hub and the others for good. */
  close() {
    this.#isOver = true;
    this.#conditions.close();
    this.#consider();
  }

  /** The same, and nothing stays on this browser's disk. */
  erase() {
    this.close();
    this.#store.erase();
  }

  #consider() {
    if (!this.#isOver && this.#conditions.areGood()) {
      this.#crowd.start();
    } else {
      this.#crowd.stop();
    }
  }

  async #load(resource) {
    const kept = await this.#store.get(resource);
    if (kept) {
      this.#tally.add('kept', kept.byteLength);
    }
    return kept ?? this.#sources.soonest(resource);
  }

  // What others may have.

  /** How long it is, if it is here. Nothing is read for that: anybody may ask. */
  async #sizeOf(hash) {
    const resource = this.#named.get(hash);
    return resource && await this.#store.has(resource) ? resource.size : null;
  }

  async #give(hash, asker) {
    const resource = this.#named.get(hash);
    if (!resource || !this.#sent.take(resource.size, asker)) {
      return null;
    }
    const bytes = await this.#store.get(resource);
    this.#sent.spare(bytes ? 0 : resource.size, asker);
    return bytes;
  }

  /** For a browser that has no way to whoever has it: one step further, and no more. How long it is, once it is here. */
  async #obtain(hash, asker) {
    const resource = this.#named.get(hash);
    if (!resource || this.#obtained.has(hash) || this.#obtained.size >= OBTAINED) {
      return null;
    }
    this.#obtained.add(hash);
    const isHere = await this.#store.has(resource) || await this.#relay(resource, asker);
    this.#obtained.delete(hash);
    return isHere ? resource.size : null;
  }

  /** Fetches it for `asker`. Whether somebody else has it. */
  async #relay(resource, asker) {
    if (!this.#relayed.take(resource.size, asker)) {
      return false;
    }
    const others = this.#crowd.peers().filter((peer) => peer !== asker);
    try {
      await this.#sources.fromPeers(resource, others, AbortSignal.timeout(OBTAINED_WITHIN));
      return true;
    } catch {
      this.#relayed.spare(resource.size, asker);
      return false;
    }
  }
}

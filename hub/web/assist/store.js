// What this browser has, by hash: the last hundred in memory, if they are no films, and more on its disk. What comes from the disk is
// checked like anything else.

import { NAME, eraseDisk } from './disk.js';
import { checked } from './work.js';

const IN_MEMORY = 100;
const IN_MEMORY_BYTES = 32 << 20;
const ON_DISK = 300;
const ON_DISK_BYTES = 512 * 1024; // the longest; pictures in messages are shorter
const DISK_WITHIN = 500; // milliseconds
const HOUR = 3_600_000; // milliseconds; when something was used last is known to the hour, or each use would write all of it again
const ON_DISK_FOR = 24 * HOUR; // since a hub has last named it, for it may have been deleted there
const TABLE = 'resources';

/** The values used last: so many, and of bytes so many in all. The others go. */
export class Newest {
  #most;
  #mostBytes;
  #bytes = 0;
  #values = new Map();

  constructor(most, mostBytes = Infinity) {
    this.#most = most;
    this.#mostBytes = mostBytes;
  }

  get(key) {
    const value = this.#values.get(key);
    if (value !== undefined) {
      this.set(key, value);
    }
    return value;
  }

  set(key, value) {
    this.delete(key);
    this.#values.set(key, value);
    this.#bytes += value.byteLength ?? 0;
    while (this.#values.size > this.#most || (this.#bytes > this.#mostBytes && this.#values.size > 1)) {
      this.delete(this.#values.keys().next().value);
    }
  }

  delete(key) {
    this.#bytes -= this.#values.get(key)?.byteLength ?? 0;
    this.#values.delete(key);
  }
}

function done(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function open() {
  const request = indexedDB.open(NAME, 2);
  request.onupgradeneeded = ({ oldVersion }) => {
    if (oldVersion) {
      request.result.deleteObjectStore(TABLE); // its records have no address, so nobody could ask whether they were erased
    }
    const table = request.result.createObjectStore(TABLE, { keyPath: 'hash' });
    ['usedAt', 'url'].forEach((name) => table.createIndex(name, name));
  };
  return done(request);
}

/** What the disk says. `null` if it fails, or says nothing for long: there are browsers whose disk never answers. */
function soon(asked) {
  const late = new Promise((resolve) => { setTimeout(resolve, DISK_WITHIN, null); });
  return Promise.race([asked.catch(() => null), late]);
}

export class Store {
  #memory = new Newest(IN_MEMORY, IN_MEMORY_BYTES);
  #disk = null;
  #usesDisk;

  /** `usesDisk()`: whether the reader lets it, at this moment. */
  constructor(usesDisk = () => true) {
    this.#usesDisk = usesDisk;
  }

  /** Empties the disk, and never uses it again. */
  erase() {
    this.#usesDisk = () => false;
    eraseDisk();
  }

  /** The `hash` and `url` of all that is on the disk. Their bytes are not read for it. */
  async onDisk() {
    try {
      const index = (await this.#table()).index('url');
      const [all, request] = [[], index.openKeyCursor()];
      for (let at = await done(request); at; at = await done(request)) {
        all.push({ hash: at.primaryKey, url: at.key });
        at.continue();
      }
      return all;
    } catch {
      return [];
    }
  }

  async #table() {
    if (!this.#usesDisk()) {
      throw new Error('the disk is not to be used');
    }
    this.#disk ??= open();
    const disk = await this.#disk;
    disk.onclose = () => { this.#disk = null; }; // phones end what keeps it while the page is in the background
    disk.onversionchange = () => { // else nobody could delete it
      disk.close();
      this.#disk = null;
    };
    return disk.transaction(TABLE, 'readwrite').objectStore(TABLE);
  }

  /** Whether it has a resource. That may still be none of those bytes, which only `get` looks at. */
  async has({ hash }) {
    return Boolean(this.#memory.get(hash) || await soon(this.#ask((table) => table.count(hash))));
  }

  /** The bytes of a resource that the hub has named; `null`: they are not here. */
  async get(resource) {
    const known = this.#memory.get(resource.hash);
    if (known) {
      return known;
    }
    const kept = await soon(this.#ask((table) => table.get(resource.hash)));
    const bytes = kept ? await checked(kept.bytes, resource).catch(() => null) : null;
    if (bytes && Date.now() - kept.usedAt < HOUR) {
      this.#memory.set(resource.hash, bytes);
    } else if (bytes) {
      this.keep(resource, bytes);
    }
    return bytes;
  }

  /** Keeps bytes that were checked: in memory from now on, on the disk if there is one and they may stay. */
  keep({ hash, url, isBrief }, bytes) {
    this.#memory.set(hash, bytes);
    if (!isBrief && bytes.byteLength <= ON_DISK_BYTES) {
      this.#write(hash, String(url), bytes).catch(() => {}); // a private window, a full disk: there is memory
    }
  }

  /** Drops these resources, and those that no page has used for a day. */
  async forget(hashes) {
    hashes.forEach((hash) => this.#memory.delete(hash));
    const stale = await soon(this.#ask((table) => table.index('usedAt').getAllKeys(IDBKeyRange.upperBound(Date.now() - ON_DISK_FOR))));
    await Promise.all([...hashes, ...stale ?? []].map((hash) => soon(this.#ask((table) => table.delete(hash)))));
  }

  async #ask(question) {
    return done(question(await this.#table()));
  }

  async #write(hash, url, bytes) {
    await done((await this.#table()).put({ hash, url, bytes, usedAt: Date.now() }));
    const table = await this.#table();
    const over = await done(table.count()) - ON_DISK;
    if (over > 0) {
      const oldest = await done(table.index('usedAt').getAllKeys(null, over));
      await Promise.all(oldest.map((key) => done(table.delete(key))));
    }
  }
}

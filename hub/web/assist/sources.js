// Where a resource comes from: other browsers have a head start, and then the hub is asked, too. Nothing is taken whose bytes do not have
// the hash that the hub told. Whoever gives other bytes is parted with. Whoever was waited for in vain is not asked again soon, unless they
// answer after all: a browser that has much else to do is slow, and no worse than that.

import { isResource } from './hash.js';
import { PATIENCE_MS, pause } from './patience.js';
import { Newest } from './store.js';
import { checked } from './work.js';

// Milliseconds.
const STILL = 400; // without a byte of whoever is to give it, and the hub is asked, too
const HEAD_START = 2000; // the most that somebody has before the hub who has given something before
const TRIAL = 1000; // the same for anybody else
const REST = 10000; // whoever was waited for in vain is asked for nothing for so long
const LOOK_EVERY = 25;
const ALONE = 30000; // the most that others have where the hub does not give it

const REMEMBERED = 100; // other browsers

export class Sources {
  #crowd;
  #took;
  #refused;
  #records = new Newest(REMEMBERED); // by device, for whoever leaves and comes again: { hasGiven, movedAt, restsUntil }

  /**
   * `took(resource, bytes, from)`: something has come, from the `hub` or from other `readers`. `refused(resource)`: one of these gave
   * something else in its place.
   */
  constructor(crowd, took, refused) {
    this.#crowd = crowd;
    this.#took = took;
    this.#refused = refused;
  }

  /** The bytes of a resource, from whoever gives them soonest. */
  async soonest(resource) {
    const over = new AbortController();
    // `asked`: who has not answered yet. `source`: who is to give it, `since` when.
    const race = { isLost: false, asked: new Map(), source: null, since: 0 };
    const fromOthers = this.#fromOthers(resource, over.signal, race).catch((error) => {
      race.isLost = true;
      throw error;
    });
    const fromHub = this.#headStart(race, over.signal).then(() => this.fromHub(resource, { signal: over.signal }));
    fromHub.catch(() => over.signal.aborted || setTimeout(() => over.abort(), ALONE));
    try {
      return await Promise.any([fromOthers, fromHub]);
    } finally {
      over.abort(); // whoever was slower
    }
  }

  /** The same from the first of these browsers that has it. Whoever says so and does not give it has cost time enough. */
  async fromPeers(resource, peers, signal, race = {}) {
    const rested = peers.filter((peer) => this.#of(peer).restsUntil <= performance.now());
    const asked = new Map(rested.map((peer) => [peer, this.#ask(peer, resource.hash)]));
    race.asked = asked;
    while (asked.size) {
      const { peer, has } = await Promise.race(asked.values());
      asked.delete(peer);
      if (has) {
        const record = this.#of(peer);
        Object.assign(race, { source: peer, since: performance.now() });
        const sent = await peer.fetch(resource, signal, () => { record.movedAt = performance.now(); }).catch(() => null);
        signal.throwIfAborted();
        const bytes = sent && await checked(sent.bytes, resource, sent.isPacked);
        if (bytes) {
          Object.assign(record, { hasGiven: true, restsUntil: 0 });
          this.#took(resource, bytes, 'readers');
          return bytes;
        }
        if (sent || peer.isLiar) {
          this.#refused(resource);
          this.#crowd.condemn(peer);
        }
        Object.assign(race, { source: null, isLost: true });
      }
    }
    throw new Error('no other browser gives it');
  }

  async #ask(peer, hash) {
    const has = await peer.has(hash);
    if (has) {
      this.#of(peer).restsUntil = 0;
    }
    return { peer, has };
  }

  #of({ device }) {
    const record = this.#records.get(device) ?? { hasGiven: false, movedAt: 0, restsUntil: 0 };
    this.#records.set(device, record);
    return record;
  }

  async #fromOthers(resource, signal, race) {
    await this.#crowd.settled();
    signal.throwIfAborted();
    return this.fromPeers(resource, this.#crowd.peers(), signal, race);
  }

  async #headStart(race, signal) {
    await this.#crowd.settled({ isUrgent: true });
    if (!this.#crowd.peers().length) {
      return; // a browser that connects later can still overtake the hub
    }
    const began = performance.now();
    const isAhead = (now) => {
      // They may send this one after another one.
      const { hasGiven = false, movedAt = 0 } = race.source ? this.#of(race.source) : {};
      const silenceMax = race.source ? STILL : PATIENCE_MS;
      return now - Math.max(began, race.since, movedAt) < silenceMax && now - began < (hasGiven ? HEAD_START : TRIAL);
    };
    while (!race.isLost && !signal.aborted && isAhead(performance.now())) {
      await pause(LOOK_EVERY);
    }
    signal.throwIfAborted();
    if (!race.isLost) {
      const late = race.source ? [race.source] : [...race.asked.keys()];
      late.forEach((peer) => { this.#of(peer).restsUntil = performance.now() + REST; });
    }
  }

  /** The same from the hub; `options`: as `fetch` takes them. */
  async fromHub(resource, options) {
    const answer = await fetch(resource.url, options);
    const bytes = new Uint8Array(await answer.arrayBuffer());
    // There is nothing to unpack, and a worker would take longer to start than the browser takes for the hash.
    if (!await isResource(bytes, resource)) {
      throw new Error('not the bytes that the hub has named');
    }
    this.#took(resource, bytes, 'hub');
    return bytes;
  }
}

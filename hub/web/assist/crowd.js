// The other browsers one is connected to: finds them through the hub, and looks for another one when one is gone.

import { Backoff } from './backoff.js';
import { hasReachedRecently, noteReached } from './disk.js';
import { randomName } from './hash.js';
import { Link } from './link.js';
import { PATIENCE_MS, pause } from './patience.js';
import { Peer } from './peer.js';
import { Signalling } from './signalling.js';

const USUAL = {
  fewest: 2, // so many as fast as it goes
  enough: 4, // so many at leisure
  most: 10, // with those who look for their own: as each finds four, there is always somebody who has room
  leavesHub: false, // while it knows so many: nobody else finds it then
  meeting: 0, // milliseconds after its start for which the hub is not asked, while the first other browser is being met
  patience: () => pause(PATIENCE_MS), // resolves when the hub is asked without that setting, unless another browser has been reached
};

const LEISURE = 5000; // milliseconds
const SETTLED_WITHIN = 2500; // milliseconds after a page was opened: two homes need some ten round trips to connect
const OPENED_WITHIN = 1000; // milliseconds for the channel to a browser that has been reached
const QUICK_MEETING = 2000; // milliseconds from an introduction to its channel: a slower one is not worth waiting for next time
const EXCEPTED = 11; // of each kind that the hub is told not to introduce, beside those one knows
const REMEMBERED = 100; // of each kind

function remember(devices, device) {
  devices.add(device);
  if (devices.size > REMEMBERED) {
    devices.delete(devices.values().next().value);
  }
}

export class Crowd {
  #signalling;
  #source;
  #limits;
  #address;
  #settings = null;
  #peers = new Map(); // by device
  #liars = new Set(); // devices with which this page is done
  #unreached = new Set(); // devices to which no connection came about
  #search = null; // { context, device, link, introducedAt }
  #timer = 0;
  #telling = 0;
  #backoff = new Backoff();
  #isOn = false;
  #settled = Promise.resolve();
  #settle = () => {};
  #waitedEnough = Promise.resolve();

  /**
   * `address()`: of the hub that introduces. `source`: what may be passed on, and `source.tally`, of which the hub is told.
   * `source.joined(peer)`: another browser is there. `limits`: where they are to be others than the usual ones.
   * `source.usesDisk()` says whether anything may be stored for later pages.
   */
  constructor(address, device, source, limits = {}) {
    this.device = device;
    this.#address = address;
    this.#source = source;
    this.#limits = { ...USUAL, ...limits };
    this.#signalling = new Signalling(address, device, (message) => this.#hear(message), () => {
      this.#end();
      this.#settle();
    });
  }

  /** Takes part from now on. If it does already, it sees whether the hub is still there. */
  start() {
    if (this.#isOn) {
      this.#signalling.check();
      return;
    }
    this.#isOn = true;
    this.#settled = new Promise((resolve) => { this.#settle = resolve; });
    setTimeout(this.#settle, Math.max(SETTLED_WITHIN, this.#limits.meeting));
    this.#waitedEnough = Promise.race([this.#settled, this.#losePatience()]);
    this.#signalling.start();
  }

  stop() {
    this.#isOn = false;
    this.#settle();
    clearInterval(this.#telling);
    this.#tell();
    this.#signalling.stop();
    this.#end();
    clearTimeout(this.#timer);
    const peers = this.peers();
    this.#peers.clear(); // nobody is looked for in their place
    peers.forEach((peer) => peer.close());
  }

  peers() {
    return [...this.#peers.values()];
  }

  /** Resolves when somebody is there, or nobody is who could be. If a reader is waiting (`isUrgent`), it gives up much sooner. */
  settled({ isUrgent = false } = {}) {
    return isUrgent ? this.#waitedEnough : this.#settled;
  }

  /** An introduction proves nothing, because many readers cannot reach one another. Only a recent answer over the network is worth more time. */
  async #losePatience() {
    const { meeting, patience } = this.#limits;
    const isSettled = await Promise.race([this.#settled.then(() => true), meeting ? pause(meeting) : patience()]);
    if (isSettled) {
      return;
    }
    if (!meeting && hasReachedRecently()) {
      // Only another success renews the note, so a browser never waits in vain twice in a row.
      noteReached(false);
      await this.#settled;
    } else if (this.#search?.link?.isReached()) {
      await pause(OPENED_WITHIN);
    }
  }

  /** Parts with a browser for good. */
  condemn(peer) {
    remember(this.#liars, peer.device);
    peer.close();
  }

  /** Whether it looks for others. */
  wantsMore() {
    return this.#isOn && this.#peers.size < this.#limits.enough;
  }

  /** One end of a way to another browser, as the hub wants these to be; `null` until it has said so. */
  newLink() {
    return this.#settings && new Link(this.#settings);
  }

  /**
   * Takes somebody in to whom a plugin has found a way: an open channel, and what is to be closed with it, whose promise `lost` may tell that
   * the way is gone. Whether there is room.
   */
  join(channel, device, link = channel) {
    const isWelcome = this.#isOn && this.#peers.size < this.#limits.most && !this.#peers.has(device) && !this.#liars.has(device);
    if (isWelcome) {
      this.#add(channel, device, link);
    } else {
      link.close();
    }
    return isWelcome;
  }

  #add(channel, device, link) {
    const before = this.#peers.get(device); // whoever says that they are the same
    const peer = new Peer(channel, device, this.#source, () => this.#left(peer, link));
    link.lost?.then(() => peer.close());
    this.#peers.set(device, peer);
    before?.close();
    this.#source.joined?.(peer);
    this.#settle();
    if (this.#limits.leavesHub && this.#peers.size >= this.#limits.most) {
      this.#signalling.stop();
      this.#end();
    }
  }

  #seekAfter(delay) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#seek(), delay);
  }

  /** Looks for somebody anew, unless one is being met. `isForOthers`: only whoever needs somebody may come. */
  #seek(isForOthers = this.#peers.size >= this.#limits.enough) {
    if (this.#search?.device || !this.#settings || this.#peers.size >= this.#limits.most) {
      return;
    }
    clearTimeout(this.#timer);
    if (this.#search) {
      this.#cancel(); // it excepts those who were known then
    }
    this.#search = { context: randomName(), device: null, link: null };
    const latest = (devices) => [...devices].slice(-EXCEPTED);
    const except = [...this.#peers.keys(), ...latest(this.#liars), ...latest(this.#unreached)];
    this.#signalling.say({ action: 'requesting_peers', context_id: this.#search.context, except, for_others: isForOthers });
  }

  #cancel() {
    this.#signalling.say({ action: 'cancelling', context_id: this.#search.context });
    this.#end();
  }

  #end() {
    this.#search?.link?.close();
    this.#search = null;
  }

  #tell() {
    this.#source.tally.tell((bytes) => this.#signalling.say({ action: 'reporting', ...bytes }));
  }

  #hear(message) {
    if (message.action === 'welcome') {
      // A hub that answers STUN itself does so under the name by which this browser has reached it.
      const own = (message.stun_ports ?? []).map((port) => ({ urls: `stun:${new URL(this.#address()).hostname}:${port}` }));
      this.#settings = own.length ? { ...message, ice_servers: [...own, ...message.ice_servers] } : message;
      clearInterval(this.#telling);
      if (message.report_every_ms) { // a hub that knows of it
        this.#telling = setInterval(() => this.#tell(), message.report_every_ms);
      }
      this.#end();
      this.#seek();
      return;
    }
    if (message.context_id !== this.#search?.context) {
      return; // of a search that is over
    }
    const steps = {
      waiting: () => this.#wait(),
      requesting_offer: () => this.#meet(message.peer_id, (link) => this.#offer(link)),
      wait_for_offer: () => this.#meet(message.peer_id),
      forwarding_offer: () => this.#answer(message.offer),
      forwarding_answer: () => this.#connect((link) => link.answered(message.answer)),
      error: () => this.#failed(),
    };
    if (Object.hasOwn(steps, message.action)) {
      steps[message.action]();
    }
  }

  /** Nobody is there now, or whoever was is gone again. */
  #wait() {
    this.#search.link?.close();
    Object.assign(this.#search, { device: null, link: null });
    this.#settle();
  }

  #meet(device, then) {
    if (this.#liars.has(device)) {
      this.#cancel();
      this.#seekAfter(this.#backoff.next());
      return;
    }
    this.#search.link?.close();
    Object.assign(this.#search, { device, link: new Link(this.#settings), introducedAt: performance.now() });
    then?.(this.#search.link);
  }

  async #offer(link) {
    const offer = await link.offer().catch(() => null);
    if (offer && this.#search?.link === link) {
      this.#signalling.say({ action: 'sending_offer', context_id: this.#search.context, offer });
    }
  }

  #answer(offer) {
    this.#connect(async (link) => {
      const answer = await link.answer(offer);
      if (this.#search?.link === link) {
        this.#signalling.say({ action: 'sending_answer', context_id: this.#search.context, answer });
      }
    });
  }

  /** The hub has done its part after this step; the rest is between the two. Whoever leaves before may have a successor in the same search. */
  async #connect(step) {
    const { device, link, introducedAt } = this.#search;
    const isReached = await step(link).then(() => true, () => false);
    const channel = isReached ? await link.opened() : null;
    if (this.#search?.link !== link) {
      link.close();
      return;
    }
    const isQuick = Boolean(channel) && performance.now() - introducedAt < QUICK_MEETING;
    noteReached(isQuick && Boolean(this.#source.usesDisk?.()));
    if (!channel) {
      remember(this.#unreached, device);
      this.#failed();
      return;
    }
    this.#search = null;
    this.#backoff.reset();
    this.#add(channel, device, link);
    const { fewest, enough } = this.#limits;
    const known = this.#peers.size;
    this.#seek(known >= fewest); // whoever comes next must find somebody, also while all here are at leisure
    if (known >= fewest && known < enough) {
      this.#seekAfter(LEISURE);
    }
  }

  #failed() {
    this.#cancel(); // the hub may have it still, and pair it with somebody who would wait in vain
    this.#settle();
    this.#seekAfter(this.#backoff.next());
  }

  #left(peer, link) {
    link.close();
    if (peer.isLiar) {
      remember(this.#liars, peer.device);
    }
    if (this.#peers.get(peer.device) === peer) {
      this.#peers.delete(peer.device);
      if (this.#limits.leavesHub && this.#isOn) {
        this.#signalling.start();
      }
      this.#seekAfter(this.#backoff.next());
    }
  }
}

// Bursts of direct messages: each arrives in order or its sender is told, also if the recipient stops reading or its hub dies.
import assert from 'node:assert/strict';
import { Client, HUBS, please, until } from './clients.mjs';

const BURST = 10_000;

// These bursts are larger than a recipient's queue, and than a sender's window.
const ABOVE_QUEUE = 5_500;
const ABOVE_WINDOW = 3_000;

/** The most bytes that wait for one client. */
const QUEUE_BYTES = 1280 * 1024;

/** @type {(count: number) => number[]} */
const upTo = (count) => [...Array(count).keys()];

/** A client that numbers its messages, and collects the codes of its errors. */
class Person extends Client {
  /** @param {number} hub @param {string} name @param {object} [options] */
  constructor(hub, name, options) {
    super(hub, { transport: 'websocket', reconnection: true, ...options });
    this.name = name;
    /** @type {string[]} */
    this.refusals = [];
    this.socket.on('error', ({ code }) => this.refusals.push(code));
    this.ready = this.as(name);
  }

  /** @param {string} to @param {number} count */
  burst(to, count) {
    for (const number of upTo(count)) this.say(this.name, to, number);
  }

  /** @param {string} name */
  numbersFrom(name) {
    return this.messages.filter(({ from }) => from === name).map(({ text }) => text);
  }

  /** Waits until the link to a user's hub works, which can be later than the list says. @param {string} to */
  async reaches(to) {
    await this.sees(to);
    while ((await this.ask('im', { from: 'probe', to })).delivered === false) {
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/** Waits for as long as a count keeps growing. @param {string} what @param {() => number} count @param {number} goal */
async function growsTo(what, count, goal) {
  for (let last = count(); last < goal; last = count()) {
    await until(what, () => count() >= Math.min(last + 500, goal), count);
  }
}

/** Connects a client that polls only when it is told to. @param {number} hub @param {string} name */
async function sleeper(hub, name) {
  const door = `${HUBS[hub - 1]}/socket.io/?EIO=4&transport=polling`;
  const { sid } = JSON.parse((await (await fetch(door)).text()).slice(1));
  const say = (body) => fetch(`${door}&sid=${sid}`, { method: 'POST', body });
  const poll = async () => {
    const answer = await fetch(`${door}&sid=${sid}`);
    assert.equal(answer.status, 200);
    const packets = (await answer.text()).split('\x1e');
    if (packets.includes('2')) await say('3');
    return packets.filter((packet) => packet.startsWith('42["im"')).map((packet) => JSON.parse(packet.slice(2))[1].text);
  };
  await say(`40\x1e42["identify","${name}"]`);
  await poll();
  return { poll, leave: () => say('1') };
}

/** Waits until a hub holds nothing for direct messages any more. @param {string} operators */
async function holdsNothing(operators) {
  for (let tries = 0; ; tries += 1) {
    const metrics = await (await fetch(`${operators}/metrics`)).text();
    const held = metrics.match(/^loop_held\{what="realtime_(callbacks|unread_bytes)"\} .*/gm);
    if (held?.length === 2 && held.every((line) => line.endsWith(' 0'))) return;
    assert.ok(tries < 100, `${held}`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

/** Ann writes to Ben, who has a client on each other hub. Both keep reading, so nothing is refused. @param {Person} ann @param {Person[]} bens */
async function toReaders(ann, bens) {
  ann.burst('Ben', BURST);
  for (const client of [...bens, ann]) {
    await growsTo(`${client.what} gets the burst`, () => client.messages.at(-1)?.text ?? 0, BURST - 1);
    assert.deepEqual(client.numbersFrom('Ann'), upTo(BURST));
  }
  assert.deepEqual(ann.refusals, []);
}

/** @param {Person} ann @param {Person} ben */
async function toSleeper(ann, ben) {
  const sam = await sleeper(2, 'Sam');
  await ann.sees('Sam');
  const echoed = ann.messages.length;
  ann.burst('Sam', ABOVE_QUEUE);
  ann.say('Ann', 'Ben', 'behind the burst');
  // Ann gets an echo or a refusal for each message that her hub has read.
  await growsTo('the hub reads the burst', () => ann.messages.length - echoed + ann.refusals.length, ABOVE_QUEUE);
  await ben.gets('behind the burst');

  // Sam wakes, reads a little, and leaves. Ann hears of the rest of his queue as well.
  const arrived = await sam.poll();
  await sam.leave();
  await growsTo('Ann is told of all others', () => arrived.length + ann.refusals.length, ABOVE_QUEUE);
  assert.deepEqual(arrived, upTo(arrived.length));

  const codes = ann.refusals.splice(0);
  const queued = codes.filter((code) => code === 'unconfirmed').length;
  assert.equal(arrived.length + codes.length, ABOVE_QUEUE);
  assert.deepEqual([...new Set(codes)], ['unreachable', 'unconfirmed']);
  assert.ok(queued < QUEUE_BYTES / 256, `${queued} messages waited for Sam`);
}

/** @param {Person} ann */
async function toDyingHub(ann) {
  const dan = await new Person(2, 'Dan').ready;
  await ann.sees('Dan');
  ann.burst('Dan', ABOVE_WINDOW);
  await dan.gets(0);
  await please('kill 2');
  await ann.misses('Dan');
  ann.socket.emit('im', { from: 'Ann', to: null });
  await until('the hub has read the whole burst', () => ann.refusals.includes('invalid_name'));

  const arrived = dan.numbersFrom('Ann');
  assert.deepEqual(arrived, upTo(arrived.length));
  dan.close();
  return ABOVE_WINDOW - arrived.length - (ann.refusals.length - 1);
}

/** Leaves hub 2 dead. Returns how many messages neither arrived nor were reported when it died. */
export async function bursts() {
  const [ann, ...bens] = await Promise.all(HUBS.map((_, at) => new Person(at + 1, at ? 'Ben' : 'Ann').ready));
  for (const [at, ben] of bens.entries()) {
    // A hub names its users in order. So Ann's hub knows of this client of Ben when it knows of a later user there.
    const later = await new Person(at + 2, `later ${at}`).ready;
    await Promise.all([ann.reaches(later.name), ben.reaches('Ann')]);
    later.close();
  }
  await toReaders(ann, bens);
  await toSleeper(ann, bens[0]);
  await Promise.all(process.env.LOOP_OPERATORS.split(',').map(holdsNothing));
  const untold = await toDyingHub(ann);
  [ann, ...bens].forEach((client) => client.close());
  console.log('bursts');
  return untold;
}

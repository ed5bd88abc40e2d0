// Does random actions in the chat's state, with outages, reloads, a second tab and changes of identity.
//
// After each step, the browser has nothing of a person who has left. At the end, the hub has executed exactly what the page has confirmed,
// once, in order, and as its author. `WALK_SEED` and `WALK_RUNS` choose other walks.
import assert from 'node:assert/strict';
import test from 'node:test';
import { requestOf } from '../../chat/core/retry.js';
import { Browser, Clock, compiler } from './walk/browser.mjs';
import { Hub } from './walk/hub.mjs';

const FIRST_SEED = Number(process.env.WALK_SEED ?? 1);
const RUNS = Number(process.env.WALK_RUNS ?? 20);
const STEPS = 80;
/** An open page knows by then that its session has ended. */
const NOTICED_MS = 8000;

const BUGS = {
  'a logout leaves the drafts and the outbox': { file: 'departure.js', code: "  forgetInForums('');\n", replacement: '' },
  'a post is sent again after a long outage without a look': { file: 'outbox.js', code: 'else if (isDoubtful(', replacement: 'else if (false && isDoubtful(' },
  'a deletion is not stored': { file: 'outbox.js', code: '  store(pending);\n', replacement: '  pending.change && !pending.change.text || store(pending);\n' },
};

function randomOf(seed) {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    const mixed = Math.imul(state ^ (state >>> 15), state | 1);
    return ((Math.imul(mixed ^ (mixed >>> 7), mixed | 61) ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** Returns what the hub notes of an action. */
function labelOf(action) {
  const { method, route, body } = requestOf(action);
  return action.change ? `${method} ${route} ${body?.text ?? ''}` : action.number;
}

class Walk {
  /** Each has its `label`, its `person`, and its `fate`: `open`, `done`, or `given up`. */
  actions = [];
  /** A person has the `marks` that stand in all their texts, and the ids of the `users` and `sessions` that they have had. */
  people = [];
  byAddress = new Map();
  count = 0;

  constructor(seed, compile) {
    this.random = randomOf(seed);
    this.clock = new Clock();
    this.hub = new Hub(this.clock, this.random);
    const onRun = ({ outbox }) => outbox.confirmed.on((action) => { this.actions.findLast(({ label }) => label === labelOf(action)).fate = 'done'; });
    this.browser = new Browser({ clock: this.clock, random: this.random, fetch: this.hub.fetch, compile, onRun });
    this.tab = this.browser.open();
    this.meetStranger();
  }

  get run() {
    return this.tab.run;
  }

  pick(choices) {
    return choices[Math.floor(this.random() * choices.length)];
  }

  meetStranger() {
    this.person = { marks: [`mark${++this.count}x`], users: new Set(), sessions: new Set() };
    this.people.push(this.person);
  }

  /** The person has left, and has been told that what was not sent is discarded. */
  depart() {
    const open = this.actions.filter(({ fate }) => fate === 'open');
    open.forEach((action) => { action.fate = 'given up'; });
    this.meetStranger();
  }

  marked(words) {
    return `${words} ${++this.count} of ${this.person.marks[0]}`;
  }

  submit(action) {
    if (!this.run.outbox.isFull() && !this.actions.some(({ label }) => label === labelOf(action))) {
      this.actions.push({ label: labelOf(action), person: this.person, fate: 'open' });
      return action.change ? this.run.outbox.change(action.change, action.change.text ?? '') : this.run.outbox.add(action);
    }
  }

  changeOwn(changeOf) {
    const message = this.pick(this.run.timeline.messages.filter(this.run.account.mayChange));
    return message && this.submit({ change: changeOf(message.id) });
  }

  /** Ends the session on the hub, and waits until the page must know. */
  async endElsewhere(end) {
    const user = this.run.account.standing?.user;
    if (user && this.hub.state === 'up') {
      end(user);
      await this.clock.advance(NOTICED_MS);
      assert.match(this.run.person.handover.said ?? '', /logged out/, 'the page says that the session has ended');
      this.depart();
    }
  }

  async logIn() {
    const { account, whileSessionChanges } = this.run;
    if (!account.standing || account.standing.email || this.hub.state !== 'up') {
      return;
    }
    const address = this.pick(['ann@example.org', 'bob@example.org']);
    const leavesGuest = account.user > 0 && this.random() < 0.5;
    const known = this.hub.accounts.has(address) && this.byAddress.get(address);
    whileSessionChanges(() => account.logIn(address, 'a password', leavesGuest));
    await this.clock.advance(400);
    if (leavesGuest) {
      this.depart();
    }
    if (known) {
      // The guest was this person all along.
      known.marks.push(...this.person.marks.splice(0));
      this.person.users.forEach((user) => known.users.add(user));
      this.person.sessions.clear();
      this.actions.filter(({ person }) => person === this.person).forEach((action) => { action.person = known; });
      this.person = known;
    }
    this.byAddress.set(address, this.person);
  }

  steps = [
    [8, () => {
      // Equal texts must not be taken for one another.
      const words = this.random() < 0.4 ? 'ok' : this.marked('post');
      this.submit({ number: this.run.uniqueNumber(), sid: '', words, isPrivate: false, fields: [['message', words]] });
    }],
    [2, () => this.changeOwn((id) => ({ id, text: this.marked('edit') }))],
    [2, () => this.changeOwn((id) => ({ id }))],
    [2, () => this.changeOwn((id) => ({ id, emoji: this.pick(['a', 'b']), isOn: this.random() < 0.5 }))],
    [2, () => this.run.saveDraft({ text: this.marked('draft') })],
    [1, () => this.run.account.setName(this.person.marks[0])],
    [1, () => this.run.account.user && this.hub.add(9999, this.marked('secret'), this.run.account.user)],
    [3, () => { this.hub.state = this.pick(['down', 'lossy', 'lossy', 'busy']); }],
    [4, () => { this.hub.state = 'up'; }],
    [4, () => this.clock.advance(12_000)],
    [1, () => {
      this.hub.state = 'down';
      return this.clock.advance(13 * 60_000);
    }],
    [2, () => {
      this.tab.close();
      this.tab = this.browser.open();
    }],
    [1, () => this.browser.tabs.find((tab) => tab !== this.tab)?.close() ?? (this.browser.tabs.length < 2 && this.browser.open())],
    [2, () => this.logIn()],
    [2, () => {
      if (this.run.account.standing?.user) {
        this.run.account.logOut({});
        this.depart();
      }
    }],
    [0.5, () => this.endElsewhere((user) => this.hub.endSessionsOf(user))],
    [0.5, () => this.endElsewhere((user) => this.hub.erase(user))],
  ];

  checkForgotten() {
    const known = this.browser.tabs.map(({ run }) => [run.timeline.messages.filter((message) => message.isPrivate), run.outbox.unseen(), run.account.name, run.draft, run.session()]);
    const all = JSON.stringify([this.browser.storage, [...this.browser.cookies], known]);
    for (const former of this.people.filter((person) => person !== this.person)) {
      for (const secret of [...former.marks, ...former.sessions]) {
        assert.ok(!all.includes(secret), `the browser still has ${secret}: ${all}`);
      }
    }
  }

  /** Notes as which user, and in which session, the hub knows the person. */
  noteIdentity() {
    const { user } = this.hub.sessions.get(this.run.session()) ?? {};
    if (user) {
      this.hub.idsOf(user).forEach((id) => this.person.users.add(id));
      this.person.sessions.add(this.run.session());
    }
  }

  async step() {
    let weight = this.random() * this.steps.reduce((sum, [one]) => sum + one, 0);
    const [, act] = this.steps.find(([one]) => (weight -= one) < 0);
    // A page that does not know its person yet shows nothing that could be pressed.
    if (this.run.isReady) {
      await act();
    } else {
      this.hub.state = 'up';
    }
    await this.clock.advance(this.pick([10, 100, 1000]));
    this.noteIdentity();
    this.checkForgotten();
  }

  async finish() {
    this.hub.state = 'up';
    await this.clock.advance(60_000);
    this.noteIdentity();
    const refused = this.run.outbox.unsent().filter(({ refusal }) => refusal).map(labelOf);
    const open = this.actions.filter(({ fate }) => fate === 'open').map(({ label }) => label);
    assert.deepEqual(open, refused, 'each action is done, or stays in view with its reason');

    // An action that was on its way when its person left may have arrived or not.
    const actionOf = (label) => this.actions.find((action) => action.label === label);
    const executed = this.hub.executed.filter(({ label }) => actionOf(label).fate !== 'given up');
    const done = this.actions.filter(({ fate }) => fate === 'done');
    assert.deepEqual(executed.map(({ label }) => label), done.map(({ label }) => label), 'the hub has executed what the page has confirmed');
    for (const { label, user } of this.hub.executed) {
      assert.ok(actionOf(label).person.users.has(user), `${label} was executed as its author`);
    }
    const live = [...this.hub.sessions].filter(([id, { user }]) => user && id !== this.run.session());
    assert.deepEqual(live, [], 'the hub has heard of each logout');
    return done.length;
  }
}

/** Resolves with the number of actions that were done. */
async function walkAll(bug) {
  const compile = compiler(bug);
  let done = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed += 1) {
    const walk = new Walk(seed, compile);
    try {
      for (let step = 0; step < STEPS; step += 1) {
        await walk.step();
      }
      done += await walk.finish();
    } catch (error) {
      error.message = `WALK_SEED=${seed}: ${error.message}`;
      throw error;
    }
  }
  return done;
}

test('the page forgets whoever leaves, and drops nothing that they did', async () => {
  assert.ok(await walkAll() > 5 * RUNS, 'the walks get things done');
});

for (const [name, bug] of Object.entries(BUGS)) {
  test(`the walks notice that ${name}`, () => assert.rejects(walkAll(bug), assert.AssertionError));
}

/** Resolves with a walk whose guest has a name, a message and a draft. */
async function guestWithDraft() {
  const walk = new Walk(FIRST_SEED, compiler());
  await walk.clock.advance(1000);
  walk.run.account.setName(walk.person.marks[0]);
  walk.submit({ number: '1', sid: '', words: 'hello', isPrivate: false, fields: [['message', 'hello']] });
  walk.run.saveDraft({ text: walk.marked('draft') });
  await walk.clock.advance(NOTICED_MS);
  return walk;
}

/** Opens another tab, and waits until it knows its person. */
async function secondTab({ browser, clock }) {
  const tab = browser.open();
  await clock.advance(1000);
  return tab;
}

test('the link in a mail forgets the previous guest, and keeps what its own guest has typed', async () => {
  for (const isOwnLink of [true, false]) {
    const walk = await guestWithDraft();
    const tab = await secondTab(walk);
    const { account, page, draft, whileSessionChanges } = tab.run;
    page.resumeToken = isOwnLink ? account.user : 777;
    whileSessionChanges(() => account.resume(() => ({ text: `${draft.text}Yes please`, whisperTo: null })));
    await walk.clock.advance(NOTICED_MS);
    assert.equal(JSON.stringify([walk.browser.storage, [...walk.browser.cookies]]).includes(walk.person.marks[0]), isOwnLink);
    assert.equal(tab.run.person.handover.brought?.draft.text, isOwnLink ? undefined : 'Yes please');
  }
});

test('no tab wipes the draft when the answer to a login is lost', async () => {
  const walk = await guestWithDraft();
  await secondTab(walk);
  const { account, whileSessionChanges } = walk.run;
  walk.hub.losesLogins = true;
  whileSessionChanges(() => account.logIn('ann@example.org', 'a password', false));
  await walk.clock.advance(10);
  walk.tab.close();
  await walk.clock.advance(60_000);
  assert.match(walk.browser.tabs[0].run.draft?.text ?? '', /^draft/);
});

test('a logout without a hub ends Web Push, and leaves the website its own service worker', async () => {
  const { browser, clock, hub, run } = await guestWithDraft();
  for (const scriptURL of ['http://hub/sites-worker.js', 'http://hub/shop.js']) {
    const worker = { active: { scriptURL }, getNotifications: async () => [], unregister: async () => browser.workers.delete(worker) };
    browser.workers.add(worker);
  }
  browser.caches.add('loop-push');
  hub.state = 'down';
  run.account.logOut({});
  await clock.advance(10);
  assert.deepEqual([...browser.caches, ...[...browser.workers].map(({ active }) => active.scriptURL)], ['http://hub/shop.js']);
});

test('an edit that waits in one tab does not undo a later one of another tab', async () => {
  const walk = await guestWithDraft();
  const [{ id }] = walk.hub.messages;
  const other = await secondTab(walk);
  walk.hub.state = 'down';
  walk.submit({ change: { id, text: 'earlier' } });
  await walk.clock.advance(500);
  walk.hub.state = 'up';
  walk.tab = other;
  walk.submit({ change: { id, text: 'later' } });
  await walk.clock.advance(60_000);
  assert.equal(walk.hub.messages[0].text, 'later');
});

test('an edit that is slow in one tab is not overtaken in another', async () => {
  const walk = await guestWithDraft();
  const [{ id }] = walk.hub.messages;
  walk.hub.editDelays = [5000];
  walk.submit({ change: { id, text: 'earlier' } });
  walk.tab = await secondTab(walk);
  walk.submit({ change: { id, text: 'later' } });
  await walk.clock.advance(60_000);
  assert.equal(walk.hub.messages[0].text, 'later');
});

// People take turns at one browser, and do random things, also during outages. After each change of person, nothing of the former one is
// left. In the end the hub has exactly what the page has shown as done, in order.
//
// WALK_SEED chooses another walk, and WALK_STEPS its length. Each step is printed.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { clientOf, PASSWORD } from './api.mjs';
import { isAction, Line, reconnect } from './line.mjs';
import { hubs } from './people.mjs';
import { Program } from './program.mjs';
import { hasForgotten } from './traces.mjs';
import { deletes, edits, eventually, hasSentAll, logsInAfterWriting, logsOut, messagesFor, reacts, waitingAt, whispers } from './visitor.mjs';

const SEED = process.env.WALK_SEED ?? '2';
const STEPS = Number(process.env.WALK_STEPS ?? 60);
/** The page has elements only for messages near its view, so the walk uses only the newest ones. */
const NEWEST = 8;

/** These are the ways in which a line fails. In all but the first, the page can still read. */
const OUTAGES = {
  total: (line) => line.drops(),
  unwritable: (line) => line.drops(isAction),
  unanswered: (line) => line.losesAnswers(),
};

let draws = 0;

function pick(choices) {
  draws += 1;
  return choices[createHash('sha256').update(`${SEED} ${draws}`).digest().readUInt32BE() % choices.length];
}

/** Returns somebody who can sit at the browser. Nobody else may find their `secrets`. A guest has no address. */
const newHuman = (address = '') => ({ address, secrets: address ? [address] : [], heir: null, user: 0 });

/** Returns whose a message is: a guest's belongs to the account that has taken it along. */
const ownerOf = ({ human }) => human?.heir ?? human;

class Walk {
  /** Each action is a function from a list of messages to the next one. Ben's messages have `isBens`. */
  actions = [];
  /** So many of the actions have surely reached the hub. */
  done = 0;
  human = newHuman();
  draft = '';
  /** This is a key of `OUTAGES`, or empty. */
  outage = '';
  /** A page that begins anew during a total outage has no messages. */
  hasList = true;
  texts = 0;

  constructor(someone, line, ben, accounts) {
    Object.assign(this, { someone, line, ben, accounts });
  }

  /** Returns the messages as they are after so many actions. */
  messages(count = this.actions.length) {
    return this.actions.slice(0, count).reduce((messages, action) => action(messages), []);
  }

  visible(count) {
    return this.messages(count).filter((message) => !message.isPrivate || ownerOf(message) === this.human);
  }

  /** Returns the messages that are on the screen, and that no waiting action has changed or deleted. */
  targets() {
    const kept = new Map(this.visible().map((message) => [message.text, message]));
    return this.hasList ? this.visible(this.done).slice(-NEWEST).flatMap(({ text }) => kept.get(text) ?? []) : [];
  }

  ownTargets() {
    return this.targets().filter((message) => !message.isBens && ownerOf(message) === this.human);
  }

  hasWritten() {
    return this.messages().some(({ human }) => human === this.human);
  }

  /** Returns a text that is no part of any other. */
  newText(isSecret) {
    this.texts += 1;
    const text = `${isSecret ? 'secret' : 'public'}${this.texts}x`;
    if (isSecret) {
      this.human.secrets.push(text);
    }
    return text;
  }

  /** Notes what the page has just been told to do. */
  async note(action) {
    this.actions.push(action);
    if (!this.outage) {
      await this.settle();
    } else if (this.outage === 'unanswered') {
      await eventually(() => assert.ok(this.line.lostAnswers));
    } else {
      await eventually(async () => assert.equal(await waitingAt(this.someone).count(), this.actions.length - this.done, 'each action is shown to wait'));
    }
  }

  /** Waits until all is done, and the page shows that. */
  async settle() {
    await hasSentAll(this.someone);
    this.done = this.actions.length;
    this.hasList = true;
    const expected = this.visible().slice(-NEWEST);
    await eventually(async () => {
      const all = await this.someone.place.locator('#messages .words').allTextContents();
      const shown = all.filter((text) => /^(secret|public)\d/.test(text));
      const known = this.visible().map(({ text }) => text);
      assert.deepEqual(shown.filter((text) => !known.includes(text)), [], 'the page shows no other messages');
      assert.deepEqual(expected.filter(({ text }) => !shown.includes(text)), [], 'the page shows the newest messages');
    });
  }

  async post(isPrivate, send) {
    const message = { text: this.newText(isPrivate), isPrivate, human: this.human };
    await send(message.text);
    this.draft = '';
    await this.note((messages) => [...messages, message]);
  }

  change({ text }, changes) {
    return this.note((messages) => messages.map((message) => (message.text === text ? { ...message, ...changes } : message)));
  }

  async benWrites(isPrivate) {
    const message = { text: this.newText(isPrivate), isPrivate, isBens: true, human: isPrivate ? this.human : null };
    await this.ben.says(message.text, { to: isPrivate ? this.human.user : 0 });
    await this.note((messages) => [...messages, message]);
  }

  async mend() {
    this.outage = '';
    await reconnect(this.someone, this.line);
    await this.settle();
  }

  async logIn(account, isAlong) {
    const guest = this.human;
    if (this.hasWritten()) {
      await logsInAfterWriting(this.someone, account.address, PASSWORD, isAlong);
    } else {
      await this.someone.logIn(account.address, PASSWORD);
    }
    console.log(isAlong ? 'the guest comes along' : 'the guest stays behind');
    this.human = account;
    if (isAlong) {
      guest.heir = account;
      account.secrets.push(...guest.secrets);
    } else {
      this.draft = '';
    }
    await this.settle();
    await hasForgotten(this.someone, isAlong ? [] : guest.secrets);
    await this.hasDraft();
  }

  async logOut() {
    const former = this.human;
    await logsOut(this.someone);
    // What waits is discarded. Without answers, the hub has done the oldest action, and has never heard of the others.
    this.actions = this.actions.slice(0, this.outage === 'unanswered' ? this.done + 1 : this.done);
    this.done = this.actions.length;
    this.line.lostAnswers = 0;
    this.human = newHuman();
    this.draft = '';
    this.hasList = this.outage !== 'total';
    if (!this.outage) {
      await this.settle();
    }
    await hasForgotten(this.someone, former.secrets);
  }

  async hasDraft() {
    assert.equal(await this.someone.place.locator('#message:enabled').inputValue(), this.draft);
  }
}

/** Each entry returns its step, or nothing if that is not possible now. */
const STEPS_BY_NAME = {
  post: (walk) => () => walk.post(false, (text) => walk.someone.say(text)),

  whisper(walk) {
    const bens = walk.targets().findLast(({ isBens }) => isBens);
    return bens && (() => walk.post(true, (text) => whispers(walk.someone, bens.text, text)));
  },

  edit: (walk) => walk.ownTargets().length && (async () => {
    const message = pick(walk.ownTargets());
    const text = walk.newText(message.isPrivate);
    await edits(walk.someone, message.text, text);
    await walk.change(message, { text });
  }),

  delete: (walk) => walk.ownTargets().length && (async () => {
    const { text } = pick(walk.ownTargets());
    await deletes(walk.someone, text);
    await walk.note((messages) => messages.filter((message) => message.text !== text));
  }),

  react(walk) {
    const free = walk.targets().filter(({ reactor }) => !reactor || reactor === walk.human);
    return free.length && (async () => {
      const message = pick(free);
      await reacts(walk.someone, message.text);
      await walk.change(message, { reactor: message.reactor ? null : walk.human });
    });
  },

  search: (walk) => walk.outage !== 'total' && (async () => {
    await walk.someone.looksFor(pick(['secret', 'public', walk.newText(true)]));
    await walk.someone.place.locator('#search-said').filter({ hasText: /found/i }).waitFor();
    await walk.someone.place.locator('#search-close').click();
  }),

  draft: (walk) => async () => {
    walk.draft = walk.newText(true);
    await walk.someone.fills(walk.draft);
  },

  hear: (walk) => !walk.outage && (() => walk.benWrites(walk.human.user > 0)),

  fail: (walk) => !walk.outage && (() => {
    walk.outage = pick(Object.keys(OUTAGES));
    console.log(`the outage is ${walk.outage}`);
    OUTAGES[walk.outage](walk.line);
  }),

  mend: (walk) => walk.outage && (() => walk.mend()),

  reload: (walk) => walk.outage !== 'total' && (async () => {
    await walk.someone.page.reload();
    await walk.someone.settled();
    await walk.hasDraft();
  }),

  logIn: (walk) => !walk.outage && !walk.human.address && (async () => {
    await walk.logIn(pick(walk.accounts), !walk.hasWritten() || pick([true, false]));
    await walk.benWrites(false);
  }),

  logOut: (walk) => walk.human.address && (() => walk.logOut()),
};

/** A walk chooses from these names. Changes of person are what it is about, so they are more likely. */
const NAMES = [...Object.keys(STEPS_BY_NAME), 'logIn', 'logIn', 'logOut'];

export default async (person, { forum, email }) => {
  const { api, account } = clientOf(hubs[0]);
  const accounts = [newHuman(email('ann')), newHuman(email('cleo'))];
  for (const human of accounts) {
    human.user = (await api(await account(human.address), 'me')).user_id;
  }
  const ben = await Program.arrive(hubs[0], forum);
  const someone = await person('whoever is at the browser');
  const walk = new Walk(someone, await Line.of(someone), ben, accounts);
  await someone.open();
  await walk.benWrites(false);

  for (let number = 1; number <= STEPS; number += 1) {
    const possible = NAMES.map((name) => ({ name, take: STEPS_BY_NAME[name](walk) })).filter(({ take }) => take);
    const { name, take } = pick(possible);
    console.log(`seed ${SEED}, step ${number}: ${name}`);
    await take();
  }
  await walk.mend();

  // Ben is a party to each private message. A post may stand before one of his, because it takes the place of its typing notice.
  const { user_id: bensUser } = await api(ben.headers['loop-session'], 'me');
  const atHub = await messagesFor(ben);
  const expected = walk.messages();
  assert.deepEqual(atHub.filter(({ author }) => author.id !== bensUser).map(({ text }) => text), expected.filter(({ isBens }) => !isBens).map(({ text }) => text));
  for (const { text, isPrivate, isBens, human, reactor } of expected) {
    const message = atHub.find((one) => one.text === text);
    assert.equal(Boolean(message.private), isPrivate, `whether ${text} is private`);
    assert.equal(message.reactions?.length ?? 0, reactor ? 1 : 0, `the reactions to ${text}`);
    if (!isBens && human.address) {
      assert.equal(message.author.id, human.user, `the author of ${text}`);
    }
  }
};

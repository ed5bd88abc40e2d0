// Forums of a group of hubs, for programs in Node (18 or newer) and in browsers. One file, with nothing to install or to build:
//
//   const forum = new Forum('my-site', ['https://hub1.example', 'https://hub2.example']);
//   await forum.post('Hello', { author: 'Ann' });
//   for await (const message of forum.messages()) console.log(message.author, message.text);
//
// It speaks the hubs' JSON API, which pages of all sites may call.

const ANSWERS_WITHIN = 20000; // milliseconds
const SILENT_FOR = 30000; // hubs send a heartbeat every ten seconds
const TELLS_FROM = 2000; // whoever waits longer is told why
const TOLD_MAX = 10000; // messages that are remembered as told
const TEXT_MAX = 4000; // characters; hubs refuse a longer text
const PAGE_MAX = 500;

const sleep = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

/** What a hub says no with. */
export class Refused extends Error {
  constructor(status, words, waitSeconds = 0, code = '') {
    super(words || `status ${status}`);
    Object.assign(this, { status, waitSeconds, code });
  }

  /** Whether another hub, or the same one later, may say yes. */
  get isForNow() {
    return this.status >= 500 || this.status === 408 || this.status === 429;
  }
}

/** The hubs have the message, but show it only when a moderator approves it. */
export class Held extends Refused {
  constructor() {
    super(202, 'the message is held until a moderator approves it: do not send it again', 0, 'HELD');
  }
}

async function refusalOf(answer) {
  const body = (await answer.text()).trim();
  const isProblem = answer.headers.get('content-type')?.startsWith('application/problem+json');
  const { detail, code } = isProblem ? JSON.parse(body) : { detail: body.slice(0, 300) };
  return new Refused(answer.status, detail, Number(answer.headers.get('retry-after')), code);
}

/** Hubs refuse a name in which something begins a tag, because AtomJump's pages insert names as HTML. */
const harmless = (name) => String(name).replace(/\p{Cc}/gu, '').replace(/<(?=[a-z!?/])/gi, '＜').trim().replace(/^Your Name$/, '');

/** A forum, through whichever hub is there. */
export class Forum {
  #name;
  #hubs;
  #token;
  #authorId;
  /** Settles when the first post has told who this user is. */
  #identified;
  #opening;
  #failures = 0;

  /**
   * `session`: the property of that name of an earlier object, to go on as the same user, or that of somebody who has logged in or given
   * the forum's password; else a new one. `token`: that of a site's bot, which needs no session.
   */
  constructor(name, hubs = [globalThis.location?.origin], { session = '', token = '' } = {}) {
    if (!Array.isArray(hubs) || !hubs.length || !hubs.every((hub) => /^https?:\/\//.test(hub))) {
      throw new TypeError('hubs must be a list of addresses that begin with https:// or http://');
    }
    this.#name = name;
    this.#hubs = hubs.map((hub) => new URL(hub).href.replace(/\/+$/, ''));
    // Such as a line break from a file: `fetch` would fail as if the hub were away.
    if (/[^ -~]/.test(token + session)) {
      throw new TypeError('token and session have only printable ASCII characters');
    }
    this.#token = token;
    this.session = session;
  }

  /**
   * Says something, at most 4,000 characters, and gives the message's number. It is tried until a hub has it, and written once: what this
   * session sends again with the same `id` within 15 minutes is the same message. An `id` has at most 64 characters, and serves one message.
   */
  async post(text, { author = '', id = `${Date.now()}-${Math.random()}`, to = 0, toStaff = false, replyTo = 0 } = {}) {
    const { length } = [...String(text)];
    if (length > TEXT_MAX) {
      throw new Refused(400, `the text has ${length} characters, and ${TEXT_MAX} of a message are kept: send the rest in another one`, 0, 'TOO_LONG');
    }
    const body = { text: String(text).replaceAll('\0', ''), name: harmless(author), idempotency_key: String(id), to, to_staff: toStaff, reply_to: replyTo };
    const sending = this.#ask('POST', 'messages', { body });
    if (!this.#authorId) {
      this.#identified = sending.then((sent) => sent.id && this.#ask('GET', `messages/${sent.id}`)).then((message) => {
        this.#authorId ||= message.author?.id;
      }, () => {});
    }
    const [sent] = await Promise.all([sending, this.#identified]);
    if (sent.held) {
      throw new Held();
    }
    return sent.id;
  }

  /** Replaces the text of a message of one's own. */
  async edit(id, text) {
    await this.#ask('PATCH', `messages/${id}`, { body: { text } });
  }

  /** Adds a reaction to a message, or takes it back. */
  async react(id, emoji, { remove = false } = {}) {
    await this.#ask(remove ? 'DELETE' : 'PUT', `messages/${id}/reactions/${encodeURIComponent(emoji)}`);
  }

  /** Deletes a message of one's own, or any of a forum that one moderates. One that is gone already is no error. */
  async hide(id) {
    await this.#ask('DELETE', `messages/${id}`).catch((error) => {
      if (error.code !== 'NOT_FOUND') {
        throw error;
      }
    });
  }

  /** Goes on as the user of an account, whose number it gives. */
  async logIn(email, password) {
    ({ session: this.session, user_id: this.#authorId } = await this.#ask('POST', 'login', { query: null, body: { email, password } }));
    return this.#authorId;
  }

  /** Gives the forum's own password. */
  async givePassword(password) {
    this.session = (await this.#ask('POST', 'login', { body: { forum_password: password } })).session;
  }

  /** The newest messages, or those before the message `before`, newest first. */
  async newest(count = 25, { before = '' } = {}) {
    const all = [];
    for (let older = before || ''; older !== undefined && all.length < count;) {
      const page = await this.#ask('GET', 'messages', { query: { limit: Math.min(count - all.length, PAGE_MAX), before: older } });
      all.push(...page.messages);
      older = page.older ?? undefined;
    }
    return all.map((message) => this.#messageOf(message));
  }

  /** What is said from now on, or after the message `after`: each message once and in order, also when hubs are lost. */
  async* messages({ after } = {}) {
    const told = new Set();
    let [last, cursor] = [after, ''];
    const isNew = ({ id }) => {
      if (told.has(id)) {
        return false;
      }
      told.add(last = id);
      return told.size <= TOLD_MAX || told.delete(told.values().next().value);
    };
    if (after === undefined || after === null) {
      const page = await this.#ask('GET', 'messages', { query: { limit: 25 } });
      [last, cursor] = [0, page.cursor];
      page.messages.reverse().forEach(isNew);
    }
    // What the events cannot tell is listed: all before the first one, and all that a reset has skipped.
    for (; ; cursor = '') {
      for (let next = cursor ? '' : String(last); next;) {
        const page = await this.#ask('GET', 'messages', { query: { after: next, limit: PAGE_MAX } });
        [cursor, next] = [cursor || page.cursor, page.newer];
        await this.#identified;
        yield* page.messages.reverse().filter(isNew).map((message) => this.#messageOf(message));
      }
      for await (const { type, message } of this.events({ cursor })) {
        if (type === 'reset') {
          break;
        }
        if (type === 'added' && isNew(message)) {
          yield message;
        }
      }
    }
  }

  /** All that changes, also edits and deletions: whoever keeps the last event's `cursor` goes on there another day. */
  async* events({ cursor = '' } = {}) {
    await this.#arrive();
    for (let last = cursor; ;) {
      try {
        for await (const event of this.#stream(last)) {
          last = event.cursor ?? last;
          await this.#identified;
          yield { ...event, cursor: last, message: event.message && this.#messageOf(event.message) };
        }
      } catch (error) {
        await this.#goOn(error);
      }
    }
  }

  /** Which are this user's own is known from its first `post` or `logIn` on. */
  #messageOf({ id, at, author, text, private: isPrivate, to = 0, reply_to: replyTo = 0, edited, reactions, mentions }) {
    return {
      id,
      author: author.mark ? `${author.name} ${author.mark}` : author.name,
      authorId: author.id,
      text,
      isPrivate,
      isOwn: author.id > 0 && author.id === this.#authorId,
      at,
      authorRole: author.role ?? '',
      to,
      replyTo,
      isEdited: edited,
      reactions: reactions.map(({ emoji, user_ids: userIds }) => ({ emoji, userIds })),
      mentions: mentions.map((person) => person.id),
    };
  }

  /** Calls that begin together get one session. */
  async #arrive() {
    if (!this.session && !this.#token) {
      this.#opening ??= this.#call('POST', 'sessions', { query: null }).finally(() => { this.#opening = undefined; });
      const { session } = await this.#opening;
      this.session ||= session;
    }
  }

  async #ask(...request) {
    await this.#arrive();
    return this.#call(...request);
  }

  async #call(method, route, options) {
    for (;;) {
      try {
        const value = await (await this.#fetch(method, route, { ...options, signal: AbortSignal.timeout(ANSWERS_WITHIN) })).json();
        this.#failures = 0;
        return value;
      } catch (error) {
        await this.#goOn(error);
      }
    }
  }

  /** `query`: beside the forum's name; `null`: the route is about no forum. */
  async #fetch(method, route, { query = {}, body, signal }) {
    const search = query ? `?${new URLSearchParams({ forum: this.#name, ...query })}` : '';
    const caller = this.#token ? { authorization: `Bearer ${this.#token}` } : this.session && { 'loop-session': this.session };
    const headers = { ...caller, ...(body && { 'content-type': 'application/json' }) };
    const answer = await fetch(`${this.#hubs[0]}/api/v1/${route}${search}`, { method, headers, body: body && JSON.stringify(body), signal, cache: 'no-store' });
    if (!answer.ok) {
      throw await refusalOf(answer);
    }
    return answer;
  }

  /** Waits, and turns to the next hub; or throws what will not come right: a no, or words that are no hub's. */
  async #goOn(error) {
    if (error instanceof SyntaxError || (error instanceof Refused && !error.isForNow)) {
      throw error;
    }
    this.#failures += 1;
    // Whoever asks too much is to wait, at each hub.
    const asked = error.status === 429 ? 1000 * error.waitSeconds : 0;
    const wait = Math.max(asked, Math.min(100 * 2 ** this.#failures, 10000));
    if (wait > TELLS_FROM) {
      console.warn(`${this.#hubs[0]}: ${error.cause?.code ?? error.message}; trying again in ${Math.round(wait / 1000)} s`);
    }
    await sleep(wait);
    this.#hubs.push(this.#hubs.shift());
  }

  /** The forum's events as a hub sends them, until it ends or falls silent. */
  async* #stream(cursor) {
    const over = new AbortController();
    let silence = setTimeout(() => over.abort(), ANSWERS_WITHIN);
    try {
      const answer = await this.#fetch('GET', 'events', { query: { cursor }, signal: over.signal });
      let text = '';
      for (const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader(); ;) {
        const { done, value } = await reader.read();
        if (done) {
          throw new Refused(503, 'the hub has ended it');
        }
        clearTimeout(silence);
        silence = setTimeout(() => over.abort(), SILENT_FOR);
        const lines = (text + value).split('\n');
        text = lines.pop();
        for (const line of lines.filter((one) => one.startsWith('data:'))) {
          this.#failures = 0;
          yield JSON.parse(line.slice('data:'.length));
        }
      }
    } finally {
      clearTimeout(silence);
      over.abort();
    }
  }
}

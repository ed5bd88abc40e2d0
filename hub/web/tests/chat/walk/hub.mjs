// Models a hub with one public forum, as far as the chat's state uses it. The stories in `sim-tests/e2e/browser` use real ones.

/** A hub recognises a repeated post for a little longer than the page relies on. */
const RECEIPT_MS = 660_000;
const REQUEST_MS = 20;

const refusal = (status, code) => ({ status, value: { code, detail: code } });

export class Hub {
  /** It is `up`, `down`, `busy`, or `lossy`. A lossy hub executes requests, and their answers are lost. */
  state = 'up';
  /** Each write that was executed is here, with its user. */
  executed = [];
  messages = [];
  /** By id, each has its `user` and whether it `hasEnded`. */
  sessions = new Map();
  /** By address, each has its `user` and the `guests` whom it has taken along. */
  accounts = new Map();
  /** The answer to a login is lost, and with it the session's new id. */
  losesLogins = false;
  /** Each of the next edits takes so many milliseconds longer to arrive. */
  editDelays = [];
  #receipts = new Map();
  #version = 0;
  #lastId = 0;

  constructor(clock, random) {
    this.clock = clock;
    this.random = random;
  }

  fetch = async (url, { method = 'GET', body, headers } = {}) => {
    const wait = (ms) => new Promise((resolve) => { this.clock.set(resolve, ms); });
    const { pathname, searchParams } = new URL(url, 'http://hub/');
    const fields = typeof body === 'string' ? JSON.parse(body) : Object.fromEntries(body ?? []);
    const request = { method, path: pathname.replace(/^\/(api\/v1\/)?/, ''), ...Object.fromEntries(searchParams), ...fields, ...Object.fromEntries(Array.isArray(headers) ? headers : Object.entries(headers ?? {})) };

    await wait(REQUEST_MS + (method === 'PATCH' ? this.editDelays.shift() ?? 0 : 0));
    const { state } = this;
    const answer = { down: () => null, busy: () => refusal(503, 'OVERLOADED') }[state] ?? (() => this.#answer(request));
    const { status = 200, value = {}, session } = answer() ?? {};
    const date = new Date(this.clock.now).toUTCString();
    await wait(this.random() * 300);
    if (state === 'down' || (session ? this.losesLogins : state === 'lossy')) {
      throw new TypeError('The connection has failed.');
    }
    const given = { 'content-type': status < 300 ? 'application/json' : 'application/problem+json', 'date': date, 'loop-session': session };
    return { status, ok: status < 300, headers: { get: (name) => given[name] ?? null }, text: async () => JSON.stringify(value) };
  };

  accountOf(user) {
    return [...this.accounts.values()].find((account) => account.user === user);
  }

  /** Returns a user's id, and those of their guests. */
  idsOf(user) {
    return [user, ...this.accountOf(user)?.guests ?? []];
  }

  endSessionsOf(user) {
    this.sessions.forEach((session) => session.user === user && Object.assign(session, { user: 0, hasEnded: true }));
  }

  erase(user) {
    const ids = this.idsOf(user);
    this.messages = this.messages.filter((message) => !ids.includes(message.author.id));
    this.accounts.delete(this.accountOf(user)?.email);
    this.endSessionsOf(user);
    this.#version += 1;
  }

  add(user, text, to) {
    const message = { id: ++this.#lastId, at: Math.floor(this.clock.now / 1000), author: { id: user, name: 'Somebody' }, text, private: Boolean(to), recipient: to };
    this.messages.push(message);
    this.#version += 1;
    return message;
  }

  #answer(request) {
    const id = request['loop-session'] ?? request.ses ?? request.key?.split('').reverse().join('');
    const session = this.sessions.get(id) ?? { user: 0 };
    const isWrite = request.method !== 'GET' && request.path.startsWith('messages');
    if ((request['loop-user'] && Number(request['loop-user']) !== session.user) || (isWrite && session.hasEnded)) {
      return refusal(401, 'SESSION_ENDED');
    }
    if (isWrite) {
      session.user ||= ++this.#lastId;
      this.sessions.set(id, session);
      return request.method === 'POST' ? this.#post(request, id, session.user) : this.#change(request, session.user);
    }

    const account = this.accountOf(session.user);
    switch (request.path) {
      case 'session': {
        const key = session.user ? id.split('').reverse().join('') : '';
        return { value: { user: session.user || null, email: account?.email ?? '', guests: account?.guests ?? [], ended: Boolean(session.hasEnded), logout_key: key, granted: true } };
      }
      case 'confirm.php':
        return this.#logIn(request, session);
      case 'logout.php':
        Object.assign(session, { user: 0, hasEnded: true });
        return {};
      case 'site':
        if (request.action.resume) {
          // The token of a mail's link is its guest's id.
          this.sessions.set(id, { user: Number(request.action.resume.token) });
        }
        return { value: { status: {} } };
      case 'messages':
        return this.#list(request, session.user);
      case 'events/poll':
        return { value: { cursor: request.cursor, events: Number(request.cursor) === this.#version ? [] : [{ type: 'reset' }] } };
      default:
        return refusal(404, 'NOT_FOUND');
    }
  }

  #list({ before, limit }, user) {
    const mayRead = (message) => !message.private || [message.author.id, message.recipient].some((one) => this.idsOf(user).includes(one));
    const earlier = this.messages.filter((message) => mayRead(message) && (!before || message.id < Number(before)));
    const messages = earlier.slice(-limit).reverse();
    return { value: { messages, older: earlier.length > limit ? String(messages.at(-1).id) : undefined, cursor: String(this.#version) } };
  }

  #post({ idempotency_key: number, text }, session, user) {
    const key = `${session} ${number}`;
    if (!(this.#receipts.get(key)?.until > this.clock.now)) {
      this.executed.push({ label: number, user });
      this.#receipts.set(key, { id: this.add(user, text).id, until: this.clock.now + RECEIPT_MS });
    }
    return { status: 201, value: { id: this.#receipts.get(key).id } };
  }

  #change({ method, path, text = '' }, user) {
    const [, id, , emoji] = path.split('/');
    const message = this.messages.find((one) => one.id === Number(id));
    if (message && !emoji && !this.idsOf(user).includes(message.author.id)) {
      return refusal(403, 'NOT_AUTHOR');
    }
    const label = `${method} ${path} ${text}`;
    // A change that is repeated at once has no further effect.
    if ((message || method === 'DELETE') && this.executed.at(-1)?.label !== label) {
      this.executed.push({ label, user });
    }
    if (!message) {
      return refusal(404, 'NOT_FOUND');
    }
    if (text) {
      message.text = text;
    } else if (!emoji) {
      this.messages = this.messages.filter((one) => one !== message);
    }
    this.#version += 1;
    return {};
  }

  #logIn({ 'email-opt': email, 'leave_guest': leavesGuest }, session) {
    const guest = leavesGuest === '1' ? 0 : session.user;
    const isNew = !this.accounts.has(email);
    if (isNew) {
      this.accounts.set(email, { email, user: guest || ++this.#lastId, guests: [] });
    } else if (guest) {
      this.accounts.get(email).guests.push(guest);
    }
    Object.assign(session, { user: 0, hasEnded: true });
    const id = `login${++this.#lastId}x`;
    this.sessions.set(id, { user: this.accounts.get(email).user });
    return { value: isNew ? 'NEW_USER,' : 'LOGGED_IN,', session: id };
  }
}

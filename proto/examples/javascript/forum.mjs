// Forums of a group of hubs, for programs in Node (18 or newer) and in browsers. One file, with nothing to install or to build:
//
//   const forum = new Forum('my-site', ['https://hub1.example', 'https://hub2.example']);
//   await forum.post('Hello', { author: 'Ann' });
//   for await (const message of forum.messages()) console.log(message.author, message.text);
//
// In a browser it works in pages that are served at a hub's own address, which is then the only one it asks.

const CS = '21633478'; // what AtomJump's form says; without it nothing is written
const ANSWERS_WITHIN = 20000; // milliseconds
const SILENT_FOR = 45000; // hubs give a sign of life every 15 seconds
const TELLS_FROM = 2000; // whoever waits longer is told why
const TOLD_MAX = 1000; // messages that are remembered as told
const TEXT_MAX = 4000; // characters; hubs refuse a longer text
const TYPING = '<i>Typing...</i>'; // the hubs' own markup: what people type has no tags
const SIGNS = { lt: '<', gt: '>', amp: '&', quot: '"', nbsp: ' ', '#39': "'" };

const sleep = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

/** What a hub says no with. */
export class Refused extends Error {
  constructor(status, words, waitSeconds = 0) {
    super(words || `status ${status}`);
    Object.assign(this, { status, waitSeconds });
  }

  /** Whether another hub, or the same one later, may say yes. */
  get isForNow() {
    return this.status >= 500 || this.status === 408 || this.status === 429;
  }
}

/** Markup as hubs make it of what somebody has typed, as text again. Of a picture, and of a link that was folded, the address. */
function plain(markup) {
  return markup
    .replace(/<a [^>]*href="([^"]*)"[^>]*>(?:Expand|(?:<img[^>]*>)+)<\/a>/g, '$1')
    .replace(/<\/?[a-z][^>]*>/g, '')
    .replace(/&(\w+|#39);/g, (sign, name) => SIGNS[name] ?? sign);
}

/** A message of a list; none while its author types. */
function messageOf({ id, text, whisper }) {
  const [link, user, name] = /^<a href='#' onclick='whisper\("[^"]*:(\d*)"[^>]*>(.*?)<\/a>:&nbsp;/.exec(text) ?? ['', '', ''];
  const words = text.slice(link.length);
  const message = { id: Number(id), author: plain(name), authorId: Number(user), text: plain(words), isPrivate: whisper === true };
  return words === TYPING ? [] : [message];
}

/** A forum, through whichever hub is there. */
export class Forum {
  #name;
  #hubs;
  #authorId;
  #failures = 0;

  /**
   * `session`: the property of that name of an earlier object, to go on as the same user, or that of somebody who has logged in or given
   * the forum's password; else a new one.
   */
  constructor(name, hubs = [globalThis.location?.origin], { session = '' } = {}) {
    if (!Array.isArray(hubs) || !hubs.length || !hubs.every((hub) => /^https?:\/\//.test(hub))) {
      throw new TypeError('hubs must be a list of addresses that begin with https:// or http://');
    }
    this.#name = name;
    this.#hubs = hubs.map((hub) => new URL(hub).href.replace(/\/+$/, ''));
    this.session = session;
  }

  /**
   * Says something, at most 4,000 characters, and gives the message's number. It is tried until a hub has it, and written once: what this
   * session sends again with the same `id` and text within 15 minutes is the same message.
   */
  async post(text, { author = '', id = `${Date.now()}-${Math.random()}` } = {}) {
    const { length } = [...String(text)];
    if (length > TEXT_MAX) {
      throw new Refused(400, `the text has ${length} characters, and ${TEXT_MAX} of a message are kept: send the rest in another one`);
    }
    await this.#arrive();
    // Without `remoteapp` the answer is empty. The name is encoded twice, as the page does it.
    const fields = { action: 'ssshout', remoteapp: 'true', cs: CS, typing: 'off', msg_id: id, message: text };
    const body = this.#fields({ ...fields, your_name: encodeURIComponent(author) });
    const answer = await this.#ask('index.php', { method: 'POST', body });
    if (!answer.sid) {
      throw new Refused(403, 'this forum has a password that this session has not given, or there is nothing to be seen in the text');
    }
    const number = Number(answer.sid);
    this.#authorId ??= answer.res.flatMap(messageOf).find((message) => message.id === number)?.authorId;
    return number;
  }

  /** The newest messages, or those before the message `before`, newest first. */
  async newest(count = 25, { before = '' } = {}) {
    await this.#arrive();
    const { res } = await this.#ask(`search-chat.php?${this.#fields({ records: count - 1, before })}`);
    return this.#messagesOf(res);
  }

  /**
   * What is said from now on, or after the message `after`: each message once and in order, also when hubs are lost. Whoever takes
   * longer than others need for a hundred messages misses some; gRPC misses none.
   */
  async* messages({ after } = {}) {
    await this.#arrive();
    const told = new Set();
    let last = '';
    // If that message is gone, those follow that began after it.
    const placeIn = (ids) => {
      const at = ids.indexOf(String(after ?? ids[0]));
      return at < 0 ? ids.findIndex((one) => Number(one) <= after) : at;
    };
    for (;;) {
      try {
        for await (const { id, data } of this.#events(last)) {
          const { ids, res } = JSON.parse(data);
          const news = new Map(this.#messagesOf(res).map((message) => [String(message.id), message]));
          // Behind what was told before are old ones, which come into the list again when others are deleted.
          const known = last ? ids.findLastIndex((one) => told.has(one)) : placeIn(ids);
          const old = known < 0 ? [] : ids.slice(known);
          old.filter((one) => news.has(one)).forEach((one) => told.add(one));
          for (const one of [...ids].reverse().filter((number) => news.has(number) && !told.has(number))) {
            told.add(one);
            yield news.get(one);
          }
          [...told].slice(0, -TOLD_MAX).forEach((one) => told.delete(one));
          last = id;
        }
      } catch (error) {
        await this.#goOn(error);
      }
    }
  }

  /** Those of a list. Which are this user's own is known from its first `post` on. */
  #messagesOf(list) {
    return list.flatMap(messageOf).map((message) => ({ ...message, isOwn: message.authorId > 0 && message.authorId === this.#authorId }));
  }

  #fields(more) {
    return new URLSearchParams({ passcode: this.#name, ses: this.session, lang: 'en', dated: '1', ...more });
  }

  async #arrive() {
    this.session ||= (await this.#ask(`search-chat.php?${this.#fields({ records: 0 })}`)).ses;
  }

  async #ask(path, options) {
    for (;;) {
      try {
        const answer = await this.#fetch(path, { signal: AbortSignal.timeout(ANSWERS_WITHIN), ...options });
        const value = JSON.parse((await answer.text()).trim().replace(/^\((.*)\)$/s, '$1'));
        this.#failures = 0;
        return value;
      } catch (error) {
        await this.#goOn(error);
      }
    }
  }

  async #fetch(path, options) {
    const answer = await fetch(`${this.#hubs[0]}/${path}`, { cache: 'no-store', ...options });
    if (!answer.ok) {
      throw new Refused(answer.status, (await answer.text()).trim().slice(0, 300), Number(answer.headers.get('retry-after')));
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

  /** The forum's changes as a hub sends them, until it ends or falls silent. */
  async* #events(last) {
    const over = new AbortController();
    let silence = setTimeout(() => over.abort(), ANSWERS_WITHIN);
    try {
      const headers = last ? { 'last-event-id': last } : {};
      const answer = await this.#fetch(`api/watch?${this.#fields({ records: 100 })}`, { headers, signal: over.signal });
      this.#failures = 0;
      let text = '';
      for (const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader(); ;) {
        const { done, value } = await reader.read();
        if (done) {
          throw new Refused(503, 'the hub has ended it');
        }
        clearTimeout(silence);
        silence = setTimeout(() => over.abort(), SILENT_FOR);
        const events = (text + value).split('\n\n');
        text = events.pop();
        for (const event of events) {
          const [, id, data] = /^id: (\d+)\ndata: (.*)$/.exec(event) ?? [];
          if (data) {
            yield { id, data };
          }
        }
      }
    } finally {
      clearTimeout(silence);
      over.abort();
    }
  }
}

// Simulates a browser whose tabs run the chat's state, without its views. The tabs share storage, cookies and a clock that the test moves.
import { readFileSync } from 'node:fs';

const STATE = new URL('../../../chat/state/', import.meta.url);
const words = readFileSync(new URL('../../../../../proto/atomjump/src/words/en.txt', import.meta.url), 'utf8');
const texts = Object.fromEntries([...words.matchAll(/^([\w-]+) = (.*)$/gm)].map(([, name, text]) => [name, text]));
const VARIABLES = JSON.stringify({ ajFeedback: { uniqueFeedbackId: 'f', myMachineUser: '' }, granted: true, texts });
const GLOBALS = ['window', 'document', 'fetch', 'clearTimeout', 'Date', 'Math', 'AbortSignal', 'performance'];

/**
 * Returns a function that compiles each module once, so that a run costs only its evaluation.
 * A `bug` replaces a piece of one module's source.
 */
export function compiler(bug) {
  const compiled = new Map();
  return (url) => {
    if (!compiled.has(url.href)) {
      let source = readFileSync(url, 'utf8');
      if (bug && url.href.endsWith(bug.file)) {
        if (!source.includes(bug.code)) {
          throw new Error(`${bug.file} does not have the code of its deliberate bug`);
        }
        source = source.replace(bug.code, bug.replacement);
      }
      const exported = [...source.matchAll(/^export (?:const|class|(?:async )?function) (\w+)/gm)].map(([, name]) => name);
      const body = source.replace(/^import (.*) from (.*);$/gm, 'const $1 = require($2);').replace(/^export /gm, '').replaceAll('import.meta', 'meta');
      compiled.set(url.href, new Function('require', 'meta', ...GLOBALS, `${body}\nreturn { ${exported} };`));
    }
    return compiled.get(url.href);
  };
}

export class Clock {
  now = 1_800_000_000_000;
  #timers = new Map();
  #lastId = 0;

  set(run, ms = 0) {
    this.#timers.set(++this.#lastId, { at: this.now + ms, run });
    return this.#lastId;
  }

  clear(id) {
    this.#timers.delete(id);
  }

  async advance(ms) {
    const end = this.now + ms;
    for (;;) {
      await new Promise((resolve) => { process.nextTick(resolve); });
      const [due] = [...this.#timers].filter(([, { at }]) => at <= end).sort(([, one], [, other]) => one.at - other.at);
      if (!due) {
        break;
      }
      this.#timers.delete(due[0]);
      this.now = due[1].at;
      due[1].run();
    }
    this.now = end;
  }
}

class Tab {
  isOpen = true;
  closed = new Promise((resolve) => { this.onClose = resolve; });
  /** These are the exports of the current run's modules. */
  run = {};

  constructor(browser) {
    const { clock, cookies } = browser;
    const whileOpen = (action) => (...values) => this.isOpen && action(...values);
    const storage = new Proxy(browser.storage, {
      get: (all, name) => ({ getItem: (key) => all[key] ?? null, setItem: (key, value) => browser.store(this, key, value), removeItem: (key) => browser.store(this, key) })[name],
    });
    const window = Object.assign(new EventTarget(), {
      location: new URL('http://hub/search-secure.php?uniqueFeedbackId=f'),
      history: { replaceState() {} },
      localStorage: storage,
      navigator: { locks: { request: (name, work) => browser.lock(this, name, work) }, serviceWorker: { getRegistrations: async () => [...browser.workers] } },
      caches: { delete: async (name) => browser.caches.delete(name) },
      setTimeout: (action, ms) => clock.set(whileOpen(action), ms),
      crypto: { getRandomValues: (numbers) => numbers.map(() => browser.random() * 2 ** 32) },
    });
    window.parent = window;

    const newBody = () => {
      const fields = { ses: { value: `page${Math.floor(browser.random() * 1e9)}` } };
      const form = { elements: { namedItem: (name) => (fields[name] ??= { value: '' }) } };
      return { form, cloneNode: newBody, replaceWith: (next) => { document.body = next; } };
    };
    const document = Object.assign(new EventTarget(), {
      visibilityState: 'visible',
      body: newBody(),
      getElementById: (id) => ({ 'page-variables': { textContent: VARIABLES }, 'shout-form': document.body.form })[id],
    });
    Object.defineProperty(document, 'cookie', {
      get: () => [...cookies].map((cookie) => cookie.join('=')).join('; '),
      set(line) {
        const [, name, value] = /^(\w+)=([^;]*)/.exec(line);
        cookies[value ? 'set' : 'delete'](name, value);
      },
    });

    this.browser = browser;
    this.window = window;
    this.globals = {
      window,
      document,
      fetch: (url, options) => new Promise((resolve, reject) => { browser.fetch(url, options).then(whileOpen(resolve), whileOpen(reject)); }),
      clearTimeout: (id) => clock.clear(id),
      // The browser's clock is wrong, as many are.
      Date: { now: () => clock.now + 7_200_000, parse: Date.parse },
      Math: Object.create(Math, { random: { value: browser.random } }),
      AbortSignal: {},
      performance: { getEntriesByType: () => [] },
    };
    this.#begin();
  }

  /** Evaluates the modules, and starts them in the order of `main.js`. */
  async #begin(kept) {
    const evaluated = new Map();
    const meta = { kept, restart: (next) => this.#begin(next) };
    const evaluate = (url) => {
      if (!evaluated.has(url.href)) {
        const require = (path) => evaluate(new URL(path, url));
        evaluated.set(url.href, this.browser.compile(url)(require, meta, ...GLOBALS.map((name) => this.globals[name])));
      }
      return evaluated.get(url.href);
    };
    const names = ['account', 'api', 'departure', 'drafts', 'feed', 'outbox', 'page', 'person', 'store', 'unread'];
    const run = Object.assign({}, ...names.map((name) => evaluate(new URL(`${name}.js`, STATE))));
    this.run = run;
    this.browser.onRun(run);

    run.sendLogouts();
    await run.account.checkPerson();
    run.draft = run.loadDraft();
    run.account.restore();
    run.outbox.start([]);
    run.unread.start();
    run.account.refresh();
    run.connection = evaluate(new URL('connection.js', STATE)).connection;
    run.connection.restored.on(() => run.account.standing || run.account.refresh());
    run.outbox.confirmed.on(() => run.account.user || run.account.refresh());
    run.isReady = true;
  }

  close() {
    this.run.outbox.leave();
    this.isOpen = false;
    this.onClose();
    this.browser.tabs = this.browser.tabs.filter((tab) => tab !== this);
  }
}

export class Browser {
  storage = {};
  cookies = new Map();
  tabs = [];
  workers = new Set();
  caches = new Set();
  #locks = new Map();

  /** `onRun` gets each run before it starts. */
  constructor({ clock, random, fetch, compile, onRun }) {
    Object.assign(this, { clock, random, fetch, compile, onRun });
  }

  open() {
    const tab = new Tab(this);
    this.tabs.push(tab);
    return tab;
  }

  /** Gives a Web Lock to one tab after another. A tab that is closed loses it. */
  lock(tab, name, work) {
    const done = Promise.resolve(this.#locks.get(name)).then(() => (tab.isOpen ? work() : new Promise(() => {})));
    this.#locks.set(name, Promise.all([this.#locks.get(name), Promise.race([done, tab.closed])]));
    return done;
  }

  /** Changes the storage, and tells the other tabs a moment later. */
  store(writer, key, value) {
    if (this.storage[key] === value) {
      return;
    }
    if (value === undefined) {
      delete this.storage[key];
    } else {
      this.storage[key] = value;
    }
    for (const tab of this.tabs.filter((other) => other !== writer)) {
      this.clock.set(() => tab.isOpen && tab.window.dispatchEvent(Object.assign(new Event('storage'), { key })), 5);
    }
  }
}

// As much of a browser as the chat's state needs: a page, storage, a clock that tests move, and a hub that tests play.
import { readFileSync } from 'node:fs';

const words = readFileSync(new URL('../../../../proto/atomjump/src/words/en.txt', import.meta.url), 'utf8');
const texts = Object.fromEntries([...words.matchAll(/^([\w-]+) = (.*)$/gm)].map(([, name, text]) => [name, text]));
const variables = { ajFeedback: { uniqueFeedbackId: 'f', myMachineUser: '' }, granted: true, isAssisted: true, texts };
const fields = {};
const form = { elements: { namedItem: (name) => (fields[name] ??= { value: '' }) } };

/** Lets promises settle. */
export const settle = () => new Promise((resolve) => { setImmediate(resolve); });

let now = 1_800_000_000_000;
const timers = new Map();
let lastTimer = 0;

export async function advance(ms) {
  const end = now + ms;
  for (await settle(); ; await settle()) {
    const [due] = [...timers].filter(([, { at }]) => at <= end).sort(([, one], [, other]) => one.at - other.at);
    if (!due) {
      break;
    }
    timers.delete(due[0]);
    now = due[1].at;
    due[1].run();
  }
  now = end;
}

export const hub = {
  requests: [],
  /** Returns `{ status, value, headers }`; nothing stands for a lost connection. */
  answer: () => undefined,
  streams: [],
  /** The origins whose pictures load. */
  reachable: [],
};

async function fetch(url, { body } = {}) {
  const { pathname, searchParams } = new URL(url, 'http://hub/');
  const request = { path: pathname.slice(1), ...Object.fromEntries(searchParams), ...Object.fromEntries(body ?? []) };
  hub.requests.push(request);
  const { status = 200, value = {}, headers = {} } = await hub.answer(request);
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return { status, ok: status === 200, headers: new Headers({ 'content-type': 'text/plain', ...headers }), text: async () => text };
}

class EventSource extends EventTarget {
  static CLOSED = 2;

  constructor(url) {
    super();
    hub.streams.push(Object.assign(this, { url, readyState: 0 }));
  }

  close() {
    this.readyState = EventSource.CLOSED;
  }

  refuse() {
    this.close();
    this.onerror();
  }
}

class Image {
  set src(url) {
    queueMicrotask(hub.reachable.includes(new URL(url).origin) ? this.onload : this.onerror);
  }
}

export const storage = Object.create({
  getItem(key) { return this[key] ?? null; },
  setItem(key, value) { this[key] = value; },
  removeItem(key) { delete this[key]; },
});

function setTimeout(run, ms = 0, ...values) {
  timers.set(++lastTimer, { at: now + ms, run: () => run(...values) });
  return lastTimer;
}

const location = Object.assign(new URL('http://hub/search-secure.php?uniqueFeedbackId=f'), { replace(url) { location.replaced = url; } });
const window = Object.assign(new EventTarget(), {
  location, setTimeout, localStorage: storage, history: { replaceState() {} }, crypto: (await import('node:crypto')).webcrypto,
});
window.parent = window;
const document = Object.assign(new EventTarget(), {
  visibilityState: 'visible',
  cookie: 'ses=first',
  getElementById: (id) => ({ 'page-variables': { textContent: JSON.stringify(variables) }, 'shout-form': form }[id] ?? { contains: () => true }),
});
Object.assign(globalThis, { window, document, fetch, EventSource, Image, setTimeout, clearTimeout: (id) => timers.delete(id) });
Date.now = () => now;

/** A message as hubs send it. */
export const sent = (id, text = `number ${id}`, more = {}) => (
  { id: String(id), at: 1000 + id, text: `<a href='#' onclick='whisper("1.2.3.4:${more.user ?? 7}", "Ben", true);'>Ben</a>: ${text}`, ...more }
);

/** Answers reads of the list as a hub with these messages does. */
export function listOf(messages, { before, records, inclusive = 0 }) {
  const end = before ? messages.findIndex(({ id }) => id === before) + Number(inclusive) : messages.length;
  return { value: { res: messages.slice(0, end).reverse().slice(0, Math.min(Number(records) + 1, 500)) } };
}

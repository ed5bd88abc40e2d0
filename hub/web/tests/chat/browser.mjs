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

/** A stream that stays silent until a test pushes events into it, or ends it. */
function openStream(request, signal) {
  const chunks = [];
  let wake = () => {};
  const give = (chunk) => {
    chunks.push(chunk);
    wake();
    return settle();
  };
  const write = (text) => give({ value: new TextEncoder().encode(text) });
  const push = (...events) => write(events.map((event) => `id: x\ndata: ${JSON.stringify(event)}\n\n`).join(''));
  hub.streams.push({ ...request, signal, write, push, end: () => give({ done: true }) });
  const read = async () => {
    if (!chunks.length) {
      await new Promise((resolve) => { wake = resolve; });
    }
    return chunks.shift();
  };
  return { ok: true, body: { getReader: () => ({ read }) } };
}

async function fetch(url, { method = 'GET', body, headers: given, signal } = {}) {
  const { pathname, searchParams } = new URL(url, 'http://hub/');
  const fields = typeof body === 'string' ? JSON.parse(body) : Object.fromEntries(body ?? []);
  const request = { method, path: pathname.replace(/^\/(api\/v1\/)?/, ''), ...Object.fromEntries(searchParams), ...fields, ...Object.fromEntries(new Headers(given)) };
  if (request.path === 'events') {
    return openStream(request, signal);
  }
  hub.requests.push(request);
  const { status = 200, value = {}, headers = {} } = await hub.answer(request);
  const [text, type] = typeof value === 'string' ? [value, 'text/plain'] : [JSON.stringify(value), status < 300 ? 'application/json' : 'application/problem+json'];
  return { status, ok: status < 300, headers: new Headers({ 'content-type': type, ...headers }), text: async () => text };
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
  body: { cloneNode: () => ({}), replaceWith() {}, querySelector: () => ({ contains: () => true }) },
  getElementById: (id) => ({ 'page-variables': { textContent: JSON.stringify(variables) }, 'texts': { textContent: JSON.stringify(texts) }, 'shout-form': form }[id] ?? { contains: () => true }),
});
Object.assign(globalThis, { window, document, localStorage: storage, fetch, Image, setTimeout, clearTimeout: (id) => timers.delete(id) });
Date.now = () => now;

/** A message as hubs send it. */
export const sent = (id, text = `number ${id}`, more = {}) => ({ id, at: 1000 + id, author: { id: 7, name: 'Ben' }, text, ...more });

/** A refusal of the API. */
export const problem = (status, code, detail = code) => ({ status, value: { code, detail } });

/** Answers a request for a page as a hub with these messages does. */
export function listOf(messages, { before, limit }, cursor = '0') {
  const earlier = messages.filter(({ id }) => !before || id < Number(before));
  const page = earlier.slice(-limit).reverse();
  return { value: { messages: page, older: earlier.length > limit ? String(page.at(-1).id) : undefined, cursor } };
}

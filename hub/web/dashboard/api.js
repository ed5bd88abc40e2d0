// Talks to the hub: single requests, repeated ones, and the stream of summaries.
// All paths are relative, because a proxy may show the dashboard in a folder.

/** @typedef {import('./types.js').Summary} Summary */

const READ_TIMEOUT_MS = 10_000;
/** The slowest order is a test mail, for which the hub waits up to 25 seconds. */
const ORDER_TIMEOUT_MS = 40_000;
/** A proxy answers with these statuses when it has had no answer from the hub. */
const PROXY_FAILURES = [502, 504];
const RECONNECT_MS = 1000;
/** The hub sends a summary at least every five seconds. */
const SILENCE_MAX_MS = 12_000;

/** The hub has answered with an error. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} text
   */
  constructor(status, text) {
    super(text || `The hub answers with status ${status}.`);
    this.status = status;
  }
}

/**
 * @param {string} path
 * @param {RequestInit} [options]
 */
async function send(path, options) {
  const answer = await fetch(path, { signal: AbortSignal.timeout(READ_TIMEOUT_MS), ...options }).catch((cause) => {
    throw new Error('The hub does not answer.', { cause });
  });
  if (!answer.ok) throw new Refusal(answer.status, (await answer.text()).trim());
  return answer;
}

/**
 * @param {string} path
 * @param {RequestInit} [options]
 */
export async function ask(path, options) {
  return (await send(path, options)).json();
}

/**
 * Orders a file, and waits for as long as the hub takes to make it.
 * @param {string} path
 */
export async function orderFile(path) {
  const answer = await send(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}', signal: null });
  return answer.blob().catch((cause) => {
    throw new Error('The download has broken off. Try again.', { cause });
  });
}

/**
 * @param {string} path
 * @param {object} body
 */
export function order(path, body) {
  const headers = { 'content-type': 'application/json' };
  return ask(path, { method: 'POST', headers, body: JSON.stringify(body), signal: AbortSignal.timeout(ORDER_TIMEOUT_MS) });
}

/**
 * Orders a site. The hub goes on when its answer is lost, and only that answer has the password of the owner's new account.
 * @param {object} site
 */
export async function orderSite(site) {
  try {
    return await order('api/site', site);
  } catch (cause) {
    if (cause instanceof Refusal && !PROXY_FAILURES.includes(cause.status)) throw cause;
    const advice = 'Look under “Sites” before you try again. If it is there, “Reset a password” gives its owner’s new account a password that you can pass on.';
    throw new Error(`The hub has not answered, but it may have created the site. ${advice}`, { cause });
  }
}

/**
 * Data that a screen loads again and again while it is visible.
 * @template T
 */
export class Poll {
  #source;
  #dueAt = 0;
  #requests = 0;

  /**
   * @param {object} source
   * @param {number} source.everyMs
   * @param {number} [source.pauseFactor] After a slow answer, the pause is this many times as long as the answer took.
   * @param {() => Promise<T>} source.load
   * @param {(value: T) => unknown} source.show
   * @param {(error: unknown) => void} [source.fail] Without this, the last value stays on the screen.
   */
  constructor(source) {
    this.#source = source;
  }

  /** Loads at once. An answer that is still on its way will be ignored. */
  async refresh() {
    const { everyMs, pauseFactor = 0, load, show, fail } = this.#source;
    const request = ++this.#requests;
    const startedAt = performance.now();
    this.#dueAt = Infinity;

    const [result] = await Promise.allSettled([load()]);
    if (request !== this.#requests) return;

    this.#dueAt = startedAt + everyMs;
    if (result.status === 'rejected') {
      fail?.(result.reason);
      return;
    }
    this.#dueAt += (performance.now() - startedAt) * pauseFactor;
    show(result.value);
  }

  refreshIfDue() {
    if (performance.now() >= this.#dueAt) this.refresh();
  }
}

/**
 * Reports each new summary for as long as the page is visible.
 * @param {(summary: Summary) => void} onSummary
 * @param {(error: unknown) => void} onLost
 */
export function followSummaries(onSummary, onLost) {
  /** @type {EventSource | null} */
  let stream = null;
  let timer = 0;

  function disconnect() {
    stream?.close();
    clearTimeout(timer);
  }

  // A stream does not say why it ended. A request finds out whether the hub is gone, or only has too many open pages.
  async function reconnect() {
    const ended = stream;
    disconnect();
    await ask('api/summary').then(onSummary, onLost);
    if (stream === ended) timer = window.setTimeout(connect, RECONNECT_MS);
  }

  function expectMessage() {
    clearTimeout(timer);
    timer = window.setTimeout(() => {
      onLost(new Error('The hub is silent.'));
      reconnect();
    }, SILENCE_MAX_MS);
  }

  function connect() {
    disconnect();
    if (document.hidden) return;

    stream = new EventSource('api/live');
    stream.onerror = reconnect;
    stream.onmessage = ({ data }) => {
      expectMessage();
      onSummary(JSON.parse(data));
    };
    expectMessage();
  }

  document.addEventListener('visibilitychange', connect);
  connect();
}

// The HTTP clients of the benchmarks. Both fail at an answer that is not a success.
import assert from 'node:assert/strict';
import { connect } from 'node:net';

/**
 * @typedef {object} Expectations
 * @property {number} [connections] So many requests are under way at once.
 * @property {number} [bytesMin] A shorter body is an error.
 * @property {() => void} [onSlowDown] If given, a request is sent again when the hub refuses it with `Retry-After`.
 */

export const CONNECTIONS = 32;
const ANSWER_MS_MAX = 60_000;

/** @param {number} visitor */
export const sessionOf = (visitor) => `abcdefghij012345${String(visitor).padStart(10, '0')}`;

/**
 * Calls the JSON API.
 * @param {number} port
 * @param {string} session
 * @param {string} route
 * @param {object} [body]
 */
export async function call(port, session, route, body) {
  const answer = await fetch(`http://127.0.0.1:${port}/api/v1/${route}`, {
    method: body ? 'POST' : 'GET',
    headers: { accept: 'application/json', 'content-type': 'application/json', 'loop-session': session },
    body: JSON.stringify(body),
  });
  const text = await answer.text();
  assert.ok(answer.ok, `${answer.status} for ${route}: ${text}`);
  return JSON.parse(text);
}

/**
 * Writes out a call of the JSON API for `sendAll`.
 * @param {string} session
 * @param {string} route
 * @param {object} [body]
 */
export function request(session, route, body) {
  const head = `/api/v1/${route} HTTP/1.1\r\nhost: localhost\r\nloop-session: ${session}\r\n`;
  if (!body) return `GET ${head}\r\n`;
  const json = JSON.stringify(body);
  return `POST ${head}content-type: application/json\r\ncontent-length: ${Buffer.byteLength(json)}\r\n\r\n${json}`;
}

/**
 * Sends requests over one connection, each when the last one is answered.
 * @param {number} port
 * @param {() => string | undefined} next
 * @param {Expectations} expectations
 * @returns {Promise<number[]>}
 */
const sendInTurn = (port, next, { bytesMin = 0, onSlowDown }) => new Promise((resolve, reject) => {
  /** @type {number[]} */
  const waits = [];
  const buffer = Buffer.alloc(1 << 16);
  let sent = '';
  let sentAt = 0;
  let answer = '';

  const sendNext = () => {
    sent = next() ?? '';
    sentAt = performance.now();
    if (sent) {
      socket.write(sent);
    } else {
      socket.end();
      resolve(waits);
    }
  };

  /** @param {number} bodyBytes */
  const onAnswer = (bodyBytes) => {
    const waitedMs = performance.now() - sentAt;
    if (/^HTTP\/1.1 20[01]/.test(answer) && bodyBytes >= bytesMin) {
      waits.push(waitedMs);
      sendNext();
      return;
    }
    const retry = /^HTTP\/1.1 (?:429|503).*retry-after: (\d+)/is.exec(answer);
    if (retry && onSlowDown && waitedMs < 3 * ANSWER_MS_MAX) {
      onSlowDown();
      setTimeout(() => socket.write(sent), 1000 * Number(retry[1]));
    } else {
      socket.destroy(new Error(`unexpected answer: ${answer}`));
    }
  };

  /** @param {number} length */
  const callback = (length) => {
    answer += buffer.toString('latin1', 0, length);
    const headEnd = answer.indexOf('\r\n\r\n');
    const bodyBytes = Number(/content-length: (\d+)/i.exec(answer)?.[1]);
    if (headEnd >= 0 && answer.length >= headEnd + 4 + bodyBytes) {
      onAnswer(bodyBytes);
      answer = '';
    }
    return true;
  };

  const socket = connect({ port, host: '127.0.0.1', onread: { buffer, callback } }, sendNext);
  socket.on('error', reject);
  socket.on('close', () => reject(new Error('the hub has closed a connection')));
  socket.setTimeout(ANSWER_MS_MAX, () => socket.destroy(new Error(`no complete answer: ${answer}`)));
});

/**
 * Sends requests over several connections, and returns the milliseconds of each. It speaks HTTP itself, because Node's client would take
 * half a processor.
 * @param {number[]} ports
 * @param {() => string | undefined} next Returns the next request, or nothing to end a connection.
 * @param {Expectations} expectations
 */
export async function sendAll(ports, next, expectations = {}) {
  const length = expectations.connections ?? CONNECTIONS;
  const connections = Array.from({ length }, (_, at) => sendInTurn(ports[at % ports.length], next, expectations));
  return (await Promise.all(connections)).flat();
}

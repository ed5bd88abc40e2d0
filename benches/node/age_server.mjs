// A standalone server and its writers, for benchmarks whose arguments are `PROGRAMS [MESSAGES] [HUB FLAGS…]`.
import { forumOf, textOf } from './age_messages.mjs';
import { sendAll } from './client.mjs';
import { startStandalone } from './processes.mjs';

const PER_VISITOR = Number(process.env.PER_VISITOR ?? 10);

const [programs, , ...flags] = process.argv.slice(2);

/**
 * @param {string} data
 * @param {string[]} more
 */
export const startHub = (data, ...more) => startStandalone(programs, data, ...flags, ...more);

/**
 * @param {string} forum
 * @param {number} visitor
 * @param {number} number
 * @param {string} text
 */
export const post = (forum, visitor, number, text) => `/index.php?action=ssshout&typing=off&cs=21633478&remoteapp=true&passcode=${forum}`
  + `&ses=${String(visitor).padStart(26, 'v')}&your_name=Visitor${visitor}&msg_id=${number}&message=${text}`;

/**
 * A hundred visitors at a time take turns.
 * @param {number} number
 */
function nthPost(number) {
  const visitor = Math.floor(number / (100 * PER_VISITOR)) * 100 + (number % 100);
  return post(forumOf(visitor), visitor, number, textOf(number).replaceAll(' ', '+'));
}

/**
 * Posts the messages of these numbers. A writer waits if the hub tells it to.
 * @param {number} port
 * @param {number} first
 * @param {number} end
 */
export function postAll(port, first, end) {
  let next = first;
  const nextRequest = () => (next < end ? `GET ${nthPost(next++)} HTTP/1.1\r\nhost: localhost\r\n\r\n` : undefined);
  return sendAll([port], nextRequest, { onSlowDown() {} });
}

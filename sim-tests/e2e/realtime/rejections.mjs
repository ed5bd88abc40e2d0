// @ts-check
// The `error` event, as Socket.IO clients of every generation receive it.
import assert from 'node:assert/strict';
import { Client, GENERATIONS, until } from './clients.mjs';

/**
 * Sends what a hub rejects, and then a message that must still arrive.
 * @param {string} version
 * @param {string} transport
 */
async function rejectedBy(version, transport) {
  const name = `rejected ${version} ${transport}`;
  const client = await new Client(1, { version, transport }).as(name);
  /** @type {[string, number | undefined][]} */
  const errors = [];
  client.socket.on('error', (/** @type {{code: string, limit?: number}} */ error) => errors.push([error.code, error.limit]));
  client.say(name, name, 'x'.repeat(33_000));
  client.say(name, name, 'deep', { more: JSON.parse('['.repeat(40) + ']'.repeat(40)) });
  client.socket.emit('identify', 'n'.repeat(257));
  client.say(name, name, 'binary', { file: Buffer.from([0, 200, 255]) });
  await until(`${client.what} has four errors`, () => errors.length >= 4, () => JSON.stringify(errors));
  const expected = [['message_too_long', 32_768], ['message_too_deep', 32], ['name_too_long', 256], ['binary_unsupported', undefined]];
  assert.deepEqual(errors, expected, client.what);
  client.say(name, name, 'still connected');
  await client.gets('still connected');
  client.close();
}

export async function rejections() {
  for (const version of Object.keys(GENERATIONS)) {
    await rejectedBy(version, 'websocket');
    await rejectedBy(version, 'polling');
  }
  console.log('rejected packets are answered');
}

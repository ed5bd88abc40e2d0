// Small clients of a hub's interfaces, for one request at a time. Each fails at an answer that is not a success.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { connect } from 'node:http2';

/** @typedef {{ method?: string, session?: string, body?: object | Buffer, headers?: Record<string, string> }} Options */

const agent = new Agent({ keepAlive: true });

/**
 * Sends an HTTP request, and returns the body of its answer. `fetch` would take longer than most of the hub's answers.
 * @param {number} port
 * @param {string} path
 * @param {Options} options An object as the body is sent as JSON.
 * @returns {Promise<Buffer>}
 */
export function http(port, path, { body, method = body ? 'POST' : 'GET', session, headers } = {}) {
  const isJson = body && !Buffer.isBuffer(body);
  const all = {
    'user-agent': 'Mozilla/5.0',
    ...(session && { 'loop-session': session }),
    ...(isJson && { 'content-type': 'application/json' }),
    ...headers,
  };
  return new Promise((resolve, reject) => {
    const sent = request({ agent, host: '127.0.0.1', port, path, method, headers: all }, (answer) => {
      /** @type {Buffer[]} */
      const chunks = [];
      answer.on('data', (chunk) => chunks.push(chunk)).on('error', reject).on('end', () => {
        const bytes = Buffer.concat(chunks);
        if (Number(answer.statusCode) < 300) resolve(bytes);
        else reject(new Error(`${answer.statusCode} for ${path}: ${bytes}`));
      });
    });
    sent.on('error', reject).end(isJson ? JSON.stringify(body) : body);
  });
}

/**
 * Connects to `ForumService`.
 * @param {number} port
 */
export function grpcClient(port) {
  const connection = connect(`http://127.0.0.1:${port}`);
  return {
    /**
     * Returns the encoded reply.
     * @param {string} method
     * @param {string} session
     * @param {[number, string][]} fields Each has the number of a field, and a text of less than 128 bytes.
     */
    async call(method, session, ...fields) {
      const message = Buffer.concat(fields.flatMap(([number, text]) => [Buffer.of((number << 3) | 2, Buffer.byteLength(text)), Buffer.from(text)]));
      const prefix = Buffer.alloc(5);
      prefix.writeUInt32BE(message.length, 1);

      const head = { ':method': 'POST', ':path': `/loop.p2p.v1.ForumService/${method}`, 'content-type': 'application/grpc' };
      const stream = connection.request({ ...head, 'loop-session': session });
      // A refusal has its status in the headers, and a reply has it in the trailers.
      const status = {};
      stream.on('response', (headers) => Object.assign(status, headers)).on('trailers', (trailers) => Object.assign(status, trailers));
      stream.end(Buffer.concat([prefix, message]));
      const reply = Buffer.concat(await stream.toArray());
      assert.partialDeepStrictEqual(status, { 'grpc-status': '0' });
      return reply;
    },
    close: () => connection.close(),
  };
}

/**
 * Connects to Socket.IO's open mode under a name.
 * @param {number} port
 * @param {string} name
 */
export async function socketIoClient(port, name) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/socket.io/?EIO=4&transport=websocket`);
  const packets = new EventTarget();
  socket.addEventListener('message', ({ data }) => {
    // Engine.IO's packet 2 is a ping.
    if (data === '2') socket.send('3');
    packets.dispatchEvent(new CustomEvent(data.match(/^\d{1,2}/)[0], { detail: data }));
  });

  // Packet 0 opens the connection, 40 joins it, 42 is an event, and 43 acknowledges one.
  await once(packets, '0');
  socket.send('40');
  await once(packets, '40');
  socket.send(`42${JSON.stringify(['identify', name])}`);
  await once(packets, '42');
  return {
    /** @param {string} to */
    async send(to) {
      socket.send(`421${JSON.stringify(['im', { from: name, to, text: 'Hello' }])}`);
      const [{ detail }] = await once(packets, '43');
      assert.match(detail, /"delivered":true/);
    },
    close: () => socket.close(),
  };
}

// A device as p2p-academics' own code asks one (electron/main.js there): a connection for each question, and an answer by callback. Where
// that looks into its database, this asks a hub. Each paper comes twice: as that client fetches it, whose version is 4.2, and to a newer one
// over a WebSocket. Prints what it gets as JSON.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { constants, createHash, generateKeyPairSync, privateDecrypt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';

const require = createRequire(new URL('../../../../sim-tests/e2e/realtime/', import.meta.url));
const [original, newer] = ['socket.io-client-4.2', 'socket.io-client-4'].map((name) => require(name).io);

const [hub, owner] = process.argv.slice(2);
const directory = async (query) => (await fetch(`http://${hub}/devices${query}`)).json();
const { serverUID, address } = (await directory('')).devices.find(({ name }) => name === owner);
const { resources } = await directory(`?serverUID=${serverUID}`);

const ask = (event, args, io = original, more = {}) => new Promise((resolve, reject) => {
  const path = `/socket.io/sockets/${serverUID}`;
  const socket = io(`http://${address}`, { reconnectionDelayMax: 10000, path, ...more });
  socket.on('connect_error', reject);
  socket.emit(event, args, resolve);
});

const { publicKey, privateKey } = generateKeyPairSync('rsa', {
  modulusLength: 2048,
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});

const hashes = (...by) => Promise.all(resources.map(async ({ fileid }) => {
  const { status, buffer } = await ask('request-resource', { fileid }, ...by);
  return status === 'ok' ? createHash('sha256').update(buffer).digest('hex') : status;
}));

// The example in the guide, with this test's hub and Socket.IO client. It must end by itself.
const guide = readFileSync(new URL('../../../../docs/extras/devices.md', import.meta.url), 'utf8');
const client = JSON.stringify(require.resolve('socket.io-client-4'));
const example = guide.match(/^```js\n(.*?)^```/ms)[1].replace('127.0.0.1:8080', hub).replace("'socket.io-client'", client);
const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', example]);
assert.match(stdout, /^ok <Buffer /);

const [found, overWebSocket, missing, sealed] = await Promise.all([
  hashes(),
  hashes(newer, { transports: ['websocket'] }),
  ask('request-resource', { fileid: '7'.repeat(40) }),
  ask('request-user-profile', { publicKey }),
]);
const told = privateDecrypt({ key: privateKey, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' }, sealed);
console.log(JSON.stringify({ found, overWebSocket, missing, told: JSON.parse(told) }));
process.exit(0);

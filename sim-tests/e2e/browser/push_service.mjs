// A push service on loopback that also holds the browsers' keys. `jose` verifies each push's token, and `http_ece` decrypts it.
// `node push_service.mjs PORT` runs it by itself.
//
//     PUT /NAME      subscribes with the site's key in the body, and answers as `subscribe_push` takes it
//     POST /NAME     takes a push
//     GET /NAME      the pushes so far; one that a service would refuse is `{ error }`
//     PATCH /NAME    sets the status with which pushes are answered from now on
import assert from 'node:assert/strict';
import { createECDH, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import ece from 'http_ece';
import { importJWK, jwtVerify } from 'jose';

const subscriptions = new Map();

async function open({ key, privateKey, authSecret }, headers, body) {
  const [, token, sender] = /^vapid t=(\S+), k=(\S+)$/.exec(headers.authorization);
  assert.equal(sender, key, 'the key of the subscription');
  const [x, y] = [1, 33].map((at) => Buffer.from(key, 'base64url').toString('base64url', at, at + 32));
  const verifier = await importJWK({ kty: 'EC', crv: 'P-256', x, y }, 'ES256');
  const { payload } = await jwtVerify(token, verifier, { audience: `http://${headers.host}`, requiredClaims: ['exp'] });
  assert.ok(payload.exp < Date.now() / 1000 + 86_400 && body.length <= 4096);
  assert.match(`${headers['content-encoding']} ${headers.ttl} ${headers.topic ?? 'none'}`, /^aes128gcm \d+ [\w-]{1,32}$/);
  const notice = JSON.parse(ece.decrypt(body, { version: 'aes128gcm', privateKey, authSecret }));
  return { notice, urgency: headers.urgency, topic: headers.topic, ttl: Number(headers.ttl) };
}

async function answer({ method, url, headers }, body) {
  const known = subscriptions.get(url);
  if (method === 'PUT') {
    const [privateKey, authSecret] = [createECDH('prime256v1'), randomBytes(16).toString('base64url')];
    subscriptions.set(url, { key: String(body), privateKey, authSecret, status: 201, pushes: [] });
    return [200, { endpoint: `http://${headers.host}${url}`, p256dh: privateKey.generateKeys('base64url'), auth: authSecret }];
  }
  if (known && method === 'POST') {
    const push = await open(known, headers, body).catch((error) => ({ error: String(error) }));
    known.pushes.push({ ...push, status: known.status });
    return [push.error ? 403 : known.status, null];
  }
  if (known && method === 'PATCH') {
    known.status = Number(body);
  }
  return known ? [200, known.pushes] : [404, null];
}

export async function listen(port) {
  const server = createServer(async (request, response) => {
    const [status, value] = await answer(request, await buffer(request));
    response.writeHead(status).end(JSON.stringify(value));
  }).listen(port, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

if (process.argv[1].endsWith('push_service.mjs')) {
  await listen(Number(process.argv[2]));
}

// A push service with one browser, whose keys never change because recorded subscriptions have them.
// `node push_receiver.mjs URL` listens there. A POST delivers a push, and a GET shows the subscription and the pushes so far.
import assert from 'node:assert/strict';
import { createDecipheriv, createECDH, createPublicKey, hkdfSync, verify } from 'node:crypto';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';

const TAG_BYTES = 16;

const url = new URL(process.argv[2]);
const auth = Buffer.alloc(16, 1);
const browser = createECDH('prime256v1');
browser.setPrivateKey(Buffer.alloc(32, 2));

const subscription = { endpoint: url.href, p256dh: browser.getPublicKey('base64url'), auth: auth.toString('base64url') };
/** @type {object[]} */
const pushes = [];

/** Verifies the signature of a token (RFC 8292), and returns the public key that has made it. */
function signerOf(authorization = '') {
  const [, signed, signature, sender] = /^vapid t=(\S+)\.(\S+), k=(\S+)$/.exec(authorization) ?? [];
  const point = Buffer.from(sender, 'base64url');
  const x = point.toString('base64url', 1, 33);
  const y = point.toString('base64url', 33);
  const key = createPublicKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', x, y } });

  assert.ok(verify('sha256', Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' }, Buffer.from(signature, 'base64url')));
  return sender;
}

/**
 * Decrypts a push (RFC 8291), and returns its JSON.
 * @param {Buffer} body
 */
function decrypt(body) {
  const salt = body.subarray(0, 16);
  const sender = body.subarray(21, 86);
  const sealed = body.subarray(86, -TAG_BYTES);

  const info = Buffer.concat([Buffer.from('WebPush: info\0'), browser.getPublicKey(), sender]);
  const secret = Buffer.from(hkdfSync('sha256', browser.computeSecret(sender), auth, info, 32));
  const key = Buffer.from(hkdfSync('sha256', secret, salt, 'Content-Encoding: aes128gcm\0', 16));
  const nonce = Buffer.from(hkdfSync('sha256', secret, salt, 'Content-Encoding: nonce\0', 12));

  const cipher = createDecipheriv('aes-128-gcm', key, nonce);
  cipher.setAuthTag(body.subarray(-TAG_BYTES));
  const padded = Buffer.concat([cipher.update(sealed), cipher.final()]);
  // The padding begins with the byte 2.
  return JSON.parse(padded.toString('utf8', 0, padded.lastIndexOf(2)));
}

const server = createServer(async (request, response) => {
  if (request.method !== 'POST') {
    response.end(JSON.stringify({ subscription, pushes }));
    return;
  }
  try {
    const key = signerOf(request.headers.authorization);
    const notice = decrypt(await buffer(request));
    pushes.push({ key, body: notice.body });
  } catch (error) {
    pushes.push({ error: String(error) });
  }
  response.writeHead(201).end();
});
server.listen(Number(url.port), url.hostname, () => console.log('listening'));

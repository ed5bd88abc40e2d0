// When a page goes on through another hub: `moving.js` in a page that is made up.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import vm from 'node:vm';

const CODE = readFileSync(new URL('../front/chat/moving.js', import.meta.url), 'utf8');
const HUBS = ['https://one.example', 'https://two.example'];

/** Where a page of the first hub is that has had no answer for long, once there is a line. `isBack`: the hub answers then. */
async function endsAt(isBack) {
  let isGood = false;
  let at = HUBS[0];
  const chat = {
    connection: { isGood: () => isGood, trouble: () => (isGood ? 0 : 20_000), isMoving() {}, onReturn() {} },
    feed: { read: async () => { isGood = isBack; } },
    get: async () => ({ value: HUBS }),
    session: () => 'ann',
    withoutFolder: (path) => path,
    store: { get: () => null, getOfForum: () => null },
    composer: { draft: () => null },
    outbox: { pack: () => [] },
    pictures: { pack: async () => [] },
  };
  class Image {
    set src(_) {
      setImmediate(() => this.onload());
    }
  }
  const location = { protocol: 'https:', pathname: '/search-secure.php', search: '?lang=de', hash: '', replace: (url) => { at = url; } };
  const timers = { setTimeout: (act, pause) => setTimeout(act, pause).unref() };
  vm.runInNewContext(CODE, { window: { loopChat: chat, location }, Image, URL, ...timers });
  await chat.moving.start();
  await new Promise(setImmediate);
  await chat.moving.consider();
  await new Promise(setImmediate);
  return at;
}

assert.equal(await endsAt(true), HUBS[0], 'only the line was gone');
assert.match(await endsAt(false), /^https:\/\/two\.example\/search-secure\.php\?lang=de#goes-on=/);

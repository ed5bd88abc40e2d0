// What the chat page remembers of the pictures that hubs have named: `assist.js` in a page that is made up.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import vm from 'node:vm';

const CODE = readFileSync(new URL('../front/chat/assist.js', import.meta.url), 'utf8');
const nothing = () => {};

const asked = [];
let observed = nothing;
const chat = {
  withoutFolder: (path) => path,
  page: { forum: 'f', isAssisted: true },
  byId: () => ({ contains: () => true }),
  get: async (script, fields) => {
    asked.push(Object.fromEntries(fields).paths);
    return { value: Object.fromEntries(asked.at(-1).split(',').map((path) => [path, { hash: path, size: 1 }])) };
  },
};
const window = { loopChat: chat, isSecureContext: true, RTCPeerConnection: class {} };
const IntersectionObserver = class {
  observe(image) {
    observed(image);
  }
};
const document = { baseURI: 'http://hub/', createElement: () => ({}), head: { append: nothing } };
vm.runInNewContext(CODE, { window, document, IntersectionObserver, URL, setTimeout });

const pathOf = (number) => `/images/${number}.jpg`;
/** Until it may come from others. */
const shows = (number) => new Promise((resolve) => {
  observed = resolve;
  chat.showPicture({}, new URL(pathOf(number), document.baseURI));
});

// A page that is open for days is told of one picture after the other; the first one is in each answer.
for (let number = 1; number <= 3000; number += 1) {
  chat.namePictures(Object.fromEntries([0, number].map((one) => [pathOf(one), { hash: `${one}`, size: 1 }])));
}
await shows(0);
await shows(3000);
assert.deepEqual(asked, [], 'these are known');
await shows(1);
assert.deepEqual(asked, [pathOf(1)]);

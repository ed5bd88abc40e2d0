// What somebody is told who writes more than a hub keeps: `composer.js` in a page that is made up.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import vm from 'node:vm';

const CODE = readFileSync(new URL('../front/chat/composer.js', import.meta.url), 'utf8');
const nothing = () => {};

const newElement = () => ({
  value: '', dataset: { limit: '4000' }, textContent: '', style: {}, classList: { toggle: nothing }, focus: nothing,
  addEventListener(event, act) { this[event] = act; },
});
const elements = new Map();
const byId = (id) => elements.get(id) ?? elements.set(id, newElement()).get(id);
const chat = {
  byId,
  form: newElement(),
  page: { hasOwners: false },
  text: (name, value) => `${name}:${value}`,
  pictures: { urls: () => [], isBusy: () => false },
  outbox: { isFull: () => false },
  store: { setOfForum: nothing },
  typing: { typed: nothing },
};
let rests = nothing;
const setTimeout = (act) => { rests = act; };
vm.runInNewContext(CODE, { window: { loopChat: chat }, setTimeout, clearTimeout: nothing });

const [entry, send, told] = ['message', 'send', 'too-long'].map(byId);
const types = (text) => {
  entry.value = text;
  entry.input();
};

types('😀'.repeat(4000));
rests();
assert.deepEqual([send.disabled, told.textContent], [false, '']);

// A line break is sent as two characters.
types('x\n'.repeat(1400));
assert.deepEqual([send.disabled, told.textContent], [true, ''], 'nobody is talked to while they type');
rests();
assert.equal(told.textContent, 'too-long:198');

types(entry.value.slice(132));
rests();
assert.deepEqual([send.disabled, told.textContent], [false, '']);

// A picture leaves less room, which is found out when the message is to go.
types('x'.repeat(4000));
rests();
chat.pictures.urls = () => ['http://hub.example/images/im/upl1-1.jpg'];
chat.form.submit({ preventDefault: nothing });
assert.match(told.textContent, /^too-long:\d+$/);

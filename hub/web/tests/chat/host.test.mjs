// What the chat tells the widget around it.
import assert from 'node:assert/strict';
import test from 'node:test';
import { advance, hub, sent } from './browser.mjs';

const told = [];
window.parent = { postMessage: (news) => told.push(news) };
const { connectWidget } = await import('../../chat/state/host.js');
const { outbox } = await import('../../chat/state/outbox.js');
const { stream } = await import('../../chat/state/stream.js');

test('a first message is the visitor’s own although it is pushed before it is confirmed', async () => {
  connectWidget();
  hub.answer = ({ path }) => (path === 'session' ? { value: { user: 7 } } : new Promise(() => {}));
  outbox.add({ number: '1', sid: '', words: 'hi', fields: [['message', 'hi']] });
  stream.pushed.emit([{ type: 'added', message: sent(1, 'hi', { author: { id: 8 } }) }]);
  stream.pushed.emit([{ type: 'added', message: sent(2, 'hi') }]);
  await advance(0);
  assert.deepEqual(told.filter(({ message }) => message).map(({ message }) => [message.id, message.isOwn]), [[1, false], [2, true]]);
});

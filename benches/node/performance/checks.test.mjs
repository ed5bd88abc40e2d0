// Shows against a mock server that a benchmark fails at errors and at lost messages.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';

import { Ledger } from './ledger.mjs';
import { withGenerated } from './pages.mjs';
import { checkBudget, render } from './report.mjs';

/** Starts a server with one forum, which answers its first posts with these statuses and does not store them. */
async function startMock(context, ...statuses) {
  const messages = [];
  const server = createServer(async (request, response) => {
    if (request.method === 'POST') {
      const { text } = await json(request);
      response.statusCode = statuses.shift() ?? 201;
      if (response.statusCode === 201) messages.push({ text, private: false });
    }
    response.setHeader('retry-after', '0').end(JSON.stringify({ messages }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => server.close().closeAllConnections());
  return { port: server.address().port, messages, ledger: new Ledger(() => ({ forum: 'tea', visitor: 1 })) };
}

for (const [fault, spoil, complaint] of [
  ['lost', (messages) => messages.pop(), /has 2 messages/],
  ['doubled', (messages) => messages.push(messages[0]), /has 4 messages/],
  ['replaced', (messages) => messages.fill(messages[0]), /other texts/],
]) {
  test(`a ${fault} message fails the run`, async (context) => {
    const { port, messages, ledger } = await startMock(context);
    await ledger.fill([port], 3);
    await ledger.verify(port);
    spoil(messages);
    await assert.rejects(ledger.verify(port), complaint);
  });
}

for (const [status, expectations] of [[202, {}], [503, {}], [500, { onSlowDown() {} }], [200, { bytesMin: 100 }]]) {
  test(`an unexpected answer with status ${status} fails the run`, async (context) => {
    const { port, ledger } = await startMock(context, status);
    await assert.rejects(ledger.fill([port], 1, expectations), /unexpected answer/);
  });
}

test('a post that is told to wait is counted and sent again', async (context) => {
  const { port, ledger } = await startMock(context, 503, 429);
  const onSlowDown = context.mock.fn();
  await ledger.fill([port], 3, { onSlowDown });
  await ledger.verify(port);
  assert.equal(onSlowDown.mock.callCount(), 2);
});

test('a peak above the memory budget fails the run, in a step or in a task', () => {
  const growth = (stepMib, taskMib) => ({ steps: [{ peakMib: stepMib }, { peakMib: 100 }], tasks: { backup: { peakMib: taskMib } } });
  checkBudget(growth(256, 256), 256);
  assert.throws(() => checkBudget(growth(257, 100), 256), /used 257 MiB/);
  assert.throws(() => checkBudget(growth(100, 257), 256), /used 257 MiB/);
});

test('pages have a place for their figures, and get no missing one', () => {
  assert.match(withGenerated('README.md', 'a new figure'), /a new figure/);
  assert.throws(() => render('{{rate}}', {}), /no value/);
  assert.throws(() => render('{{rate}}', { rate: 'NaN' }), /no value/);
});

// The chat promises that volunteers cannot read private messages only once a hub has said so.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { hub } from './browser.mjs';

const { site } = await import('../../chat/state/site.js');

test('private text counts as exposed until the hub says that it is encrypted', async () => {
  for (const [server, canRead, privacy, isExposed] of [
    ['has no volunteers', false, { new_messages: true }, false],
    ['is of an earlier release', true, '<!doctype html>', true],
    ['is being upgraded', true, { new_messages: true }, true],
    ['gives volunteers only the images', true, { new_messages: false }, false],
  ]) {
    hub.answer = ({ path }) => ({ value: path === 'site' ? { status: { volunteers_can_read: canRead } } : privacy });
    await site.refresh();
    assert.equal(site.isTextExposed(), isExposed, `the server ${server}`);
  }
});

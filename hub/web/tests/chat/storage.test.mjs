// What release eed0c6ca has stored for a user of single sign-on becomes theirs, and nobody else's.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import './browser.mjs';

test('drafts and waiting messages move to the person whose session has written them', async () => {
  const waiting = (ses) => ({ fields: [['ses', ses]] });
  const before = {
    'session': 'own', 'session/site': 'carlas', 'subject/site': 'carla', 'user': ['own', 6],
    'site/chat/draft': { text: 'hers' }, 'site/chat/waiting/1': waiting('carlas'), 'site/chat/waiting/2': waiting('own'), 'other/draft': { text: 'elsewhere' },
  };
  Object.entries(before).forEach(([name, value]) => window.localStorage.setItem(`loop-chat/${name}`, JSON.stringify(value)));
  await import('../../chat/state/storage.js');
  assert.deepEqual(Object.keys(window.localStorage).filter((key) => /draft|waiting/.test(key)).sort(), [
    'loop-chat/other/draft', 'loop-chat/site/chat/waiting/2', 'loop-person/carla/site/chat/draft', 'loop-person/carla/site/chat/waiting/1',
  ]);
});

// Saves a whole site as one JSON file.

import { saveFile } from '../chat/view/dom.js';
import { ask, collect, fetchSettings } from './api.js';
import { text } from './texts.js';

/** @param {import('./api.js').Site} site */
export async function exportSite(site) {
  const list = async (/** @type {string} */ name, more = {}) => (await collect(site.id, (offset) => ({ [`list_${name}`]: { offset, ...more } }), name)).items;
  /** @type {Map<string, object[]>} */
  const forums = new Map();
  for (let next = {}; next;) {
    const part = (await ask(site.id, { export_site: next })).export;
    for (const { name, messages } of part.forums) {
      forums.set(name, (forums.get(name) ?? []).concat(messages));
    }
    ({ next } = part);
  }
  // Keys and webhooks are passwords, and a file is passed on.
  const { id, desk, settings, support, staff, bots } = site;
  const all = {
    id, desk, settings, support, staff, bots,
    all_settings: await fetchSettings(id),
    forums: [...forums].map(([name, messages]) => ({ name, messages })),
    conversations: [...await list('conversations'), ...await list('conversations', { done: true })],
    inbox: await list('inbox'),
    bans: await list('bans'),
    log: await list('log'),
  };
  saveFile(`site-${id}.json`, 'application/json', JSON.stringify(all, null, 1));
  return text('downloaded', all.forums.reduce((sum, { messages }) => sum + messages.length, 0));
}

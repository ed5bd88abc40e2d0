// Fetches exports, which hubs send in parts, and saves that of a whole site as one JSON file.

import { sleep } from '../chat/state/lifetime.js';
import { saveFile } from '../chat/view/dom.js';
import { ask, collect, fetchSettings, RequestError } from './api.js';
import { text } from './texts.js';

/**
 * @typedef {{ name: string, at_s: number, user_id: number, text: string, note: boolean }} Exported This is `SiteMessage` of `sites.proto`.
 */

/**
 * Asks for one part, and waits as often as the rate limits demand. A long export would otherwise fail, however often it is begun.
 * @param {string} site
 * @param {object} action
 */
async function askPatiently(site, action) {
  for (;;) {
    try {
      return await ask(site, action);
    } catch (error) {
      if (!(error instanceof RequestError) || error.status !== 429) {
        throw error;
      }
      await sleep(1000 * Math.max(error.waitSeconds, 1));
    }
  }
}

/**
 * Asks for all parts of an export. Returns its forums, and the `data` of its first part.
 * @param {string} site
 * @param {(from: object) => object} action It returns the action that asks for the part from this position on.
 */
export async function fetchExport(site, action) {
  /** @type {Map<string, Exported[]>} */
  const forums = new Map();
  let data = null;
  for (let next = {}; next;) {
    const reply = await askPatiently(site, action(next));
    for (const { name, messages } of reply.export.forums) {
      forums.set(name, (forums.get(name) ?? []).concat(messages));
    }
    data ??= reply.data;
    ({ next } = reply.export);
  }
  return { data, forums: [...forums].map(([name, messages]) => ({ name, messages })) };
}

/** @param {import('./api.js').Site} site */
export async function exportSite(site) {
  const list = async (/** @type {string} */ name, more = {}) => (await collect(site.id, (offset) => ({ [`list_${name}`]: { offset, ...more } }), name)).items;
  const { forums } = await fetchExport(site.id, (from) => ({ export_site: from }));
  // Keys and webhooks are passwords, and a file is passed on.
  const { id, desk, settings, support, staff, bots } = site;
  const all = {
    id, desk, settings, support, staff, bots,
    all_settings: await fetchSettings(id),
    forums,
    conversations: [...await list('conversations'), ...await list('conversations', { done: true })],
    inbox: await list('inbox'),
    bans: await list('bans'),
    log: await list('log'),
  };
  saveFile(`site-${id}.json`, 'application/json', JSON.stringify(all, null, 1));
  return text('downloaded', all.forums.reduce((sum, { messages }) => sum + messages.length, 0));
}

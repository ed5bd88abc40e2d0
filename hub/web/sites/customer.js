// What the team can do with a conversation as a whole: download it, and export or erase its customer's data.

import { linkAt } from '../chat/core/links.js';
import { store } from '../chat/state/store.js';
import { isolated, saveFile } from '../chat/view/dom.js';
import { ask } from './api.js';
import { button, danger } from './dom.js';
import { fetchExport } from './export.js';
import { nameOf } from './messages.js';
import { language, text } from './texts.js';

/**
 * @typedef {import('./api.js').Site} Site
 * @typedef {import('./conversation.js').Conversation} Conversation
 */

/** A copy is read elsewhere and later, so its times name their zone. */
const times = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'long' });

/**
 * Puts a document's file name before its URL, and leaves any other word as it is.
 * @param {string} word
 */
function withFileName(word) {
  const link = linkAt(word);
  return link?.kind === 'link' && link.path ? `${link.label}: ${word}` : word;
}

/**
 * Returns a message as a paragraph. Its lines are indented, so that no text can pass for somebody else's message.
 * @param {import('./export.js').Exported} message
 */
function paragraphOf(message) {
  const heading = [times.format(1000 * message.at_s), nameOf(message), message.note && text('note')];
  const lines = message.text.replace(/\S+/g, withFileName).split(/\r\n|[\n\v\f\r\x85\u2028\u2029]/);
  return [heading.filter(Boolean).join(' · '), ...lines.map((line) => `    ${line}`)].join('\n');
}

/**
 * @param {Site} site
 * @param {Conversation} conversation
 * @param {boolean} withNotes
 */
async function download(site, conversation, withNotes) {
  const { id, user_id: user } = conversation;
  const { forums } = await fetchExport(site.id, (from) => ({ download_conversation: { id, from, with_notes: withNotes } }));
  const messages = forums.flatMap((forum) => forum.messages).sort((one, other) => one.at_s - other.at_s);
  const paragraphs = [`${site.settings.name} · ${nameOf(conversation)}`, ...messages.map(paragraphOf)];
  saveFile(`conversation-${user}${withNotes ? '-with-notes' : ''}.txt`, 'text/plain', `${paragraphs.join('\n\n')}\n`);
  return text('downloaded', messages.length);
}

/**
 * @param {Site} site
 * @param {Conversation} conversation
 */
async function exportData(site, { id, user_id: user }) {
  const { data, forums } = await fetchExport(site.id, (from) => ({ export_customer: { id, from } }));
  const messages = forums.flatMap((forum) => forum.messages);
  const all = { site: site.settings.name, user_id: user, name: data.name, email: data.email, records: data.sites, messages };
  saveFile(`customer-${user}.json`, 'application/json', JSON.stringify(all, null, 1));
  return text('downloaded', messages.length);
}

/**
 * Returns the buttons for a conversation's menu.
 * @param {Site} site
 * @param {Conversation} conversation
 * @param {() => Promise<void>} close It leaves the conversation.
 */
export function customerButtons(site, conversation, close) {
  const erase = async () => {
    const { pending } = await ask(site.id, { erase_customer: { id: conversation.id } });
    await close();
    // An unsent answer or note is about the customer too.
    store.names(/\/draft(\/\d+)?$/).filter((name) => name.startsWith(`${conversation.forum}/`)).forEach((name) => store.set(name, null));
    return text(pending ? 'customer-erasing' : 'customer-erased');
  };
  return [
    button(text('download-conversation'), () => download(site, conversation, false)),
    ...(site.desk ? [button(text('download-with-notes'), () => download(site, conversation, true))] : []),
    button(text('export-customer'), () => exportData(site, conversation)),
    danger(text('erase-customer'), () => text('erase-customer-question', isolated(nameOf(conversation))), erase),
  ];
}

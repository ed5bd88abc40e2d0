// Keeps what is being written. Each page has its own draft, so that no page overwrites or removes another's.

import { keepVisitor } from './api.js';
import { personStore } from './storage.js';
import { uniqueNumber } from './store.js';

/**
 * @typedef {object} Draft Earlier pages have stored the first three fields, under the name `draft`.
 * @property {string} text
 * @property {{ address: string, name: string } | null} whisperTo
 * @property {string[]} pictures Their addresses.
 * @property {{ id: number, name: string, excerpt: string, isPrivate: boolean } | null} [replyTo]
 * @property {{ message: import('../core/timeline.js').Place, text: string, pictures: string[] }} [edit] The rest waits while a message is edited.
 * @property {Record<string, string>} [aside] These words wait for other recipients, as `readdress` explains.
 * @property {number} [savedAt]
 */

let name = 'draft';
/** What was stored under that name when this page last looked. */
let seen = '';
/** @type {Draft | null} */
let found = null;

/** @param {Draft | null} draft */
const contentOf = (draft) => JSON.stringify({ ...draft, savedAt: 0 });

/**
 * The draft that was saved last, which this page goes on with.
 * @returns {Draft | null}
 */
export function loadDraft() {
  const age = (/** @type {string} */ key) => -(personStore.get(key)?.savedAt ?? 0);
  name = personStore.names(/^draft(\/\d+)?$/).sort((one, other) => age(one) - age(other))[0] ?? name;
  found = personStore.get(name);
  seen = contentOf(found);
  return found;
}

/** Returns the draft that was stored when this run began. */
export const foundDraft = () => found;

/**
 * Returns the text that was typed in this run, with its recipient.
 * @param {Draft | null} draft
 * @returns {Draft | null}
 */
export function withoutFound(draft) {
  const text = draft?.text.replace(found?.text ?? '', '');
  return draft && text ? { text, whisperTo: draft.whisperTo, pictures: [] } : null;
}

/** @param {Draft | null} draft */
export function saveDraft(draft) {
  if (contentOf(draft) === seen) {
    return;
  }
  keepVisitor();
  if (contentOf(personStore.get(name)) !== seen) {
    name = `draft/${uniqueNumber()}`;
  }
  personStore.set(name, draft && { ...draft, savedAt: Date.now() });
  seen = contentOf(draft);
}

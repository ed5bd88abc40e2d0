// Offers a site's team its saved replies when one of them types a slash at the beginning of a word.

import { shortened } from '../core/text.js';
import { readOfSite } from '../state/api.js';
import { isPreview } from '../state/inbox.js';
import { text } from '../state/page.js';
import { site } from '../state/site.js';
import { h, inputById } from './dom.js';
import { addSuggestions, suggest } from './suggestions.js';

/** @typedef {{ shortcut: string, text: string }} SavedReply */

const OFFERED_MAX = 6;
/** A colleague may have changed the replies, so a slash loads them again if they are older than this. */
const FRESH_MS = 10_000;

/** @type {SavedReply[]} */
let replies = [];
let loadedAt = 0;

async function load() {
  loadedAt = Date.now();
  const loaded = (await readOfSite('settings', site.status.site)).value?.saved_replies ?? replies;
  if (JSON.stringify(loaded) !== JSON.stringify(replies)) {
    replies = loaded;
    const entry = inputById('message');
    entry.placeholder = text(replies.length ? 'write-or-insert' : 'write');
    if (document.activeElement === entry) {
      suggest();
    }
  }
}

/**
 * Returns the replies whose shortcut begins with these letters, and then those that have them in their text.
 * @param {string} letters
 */
function matches(letters) {
  const byShortcut = replies.filter(({ shortcut }) => shortcut.startsWith(letters));
  const byText = replies.filter((reply) => reply.text.toLowerCase().includes(letters));
  return [...new Set([...byShortcut, ...byText])].slice(0, OFFERED_MAX);
}

/** @param {SavedReply} reply */
const suggestionOf = (reply) => ({
  shown: [h('b', { dir: 'auto' }, `/${reply.shortcut}`), h('span', { className: 'saved', dir: 'auto' }, shortened(reply.text, 100))],
  inserted: reply.text,
});

export function startSavedReplies() {
  const isOfTeam = () => Boolean(site.status.site) && site.isStaff() && !isPreview;
  site.changed.on(() => isOfTeam() && !loadedAt && load());
  addSuggestions((typed) => {
    const begun = isOfTeam() && /(?:^|\s)(\/[^\s/]*)$/u.exec(typed)?.[1];
    if (begun && Date.now() - loadedAt > FRESH_MS) {
      load();
    }
    const found = begun ? matches(begun.slice(1).toLowerCase()).map(suggestionOf) : [];
    // Enter would send a mistyped shortcut to the visitor. With this in the list, the first Enter only closes it.
    if (replies.length && begun === typed && !found.length) {
      found.push({ shown: [h('span', {}, text('no-saved-reply'))], inserted: typed });
    }
    return { start: typed.length - (begun || '').length, label: text('saved-replies'), found };
  });
}

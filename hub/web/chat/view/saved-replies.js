// Offers a site's team its saved replies when one of them types a slash at the beginning of a word.

import { repliesFor, withNames } from '../core/replies.js';
import { shortened } from '../core/text.js';
import { account } from '../state/account.js';
import { readOfSite } from '../state/api.js';
import { isPreview, ownFrame } from '../state/inbox.js';
import { text } from '../state/page.js';
import { site } from '../state/site.js';
import { composer } from './composer.js';
import { h, inputById } from './dom.js';
import { addSuggestions, suggest } from './suggestions.js';

/** @typedef {import('../core/replies.js').SavedReply} SavedReply */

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

/** @param {SavedReply} reply */
function suggestionOf(reply) {
  // Outside the inbox, the customer is the person to whom the message goes.
  const draft = composer.draft();
  const shown = ownFrame?.dataset.name ?? (draft?.whisperTo ?? draft?.replyTo)?.name ?? '';
  // The page shows made-up names in its own language.
  const customer = shown.replace(/^\S+(?= \d+$)/, (word) => (word === text('nobody') ? 'Anon' : word));
  const inserted = withNames(reply.text, { customer, me: account.self().shown });
  return { shown: [h('b', { dir: 'auto' }, `/${reply.shortcut}`), h('span', { className: 'saved', dir: 'auto' }, shortened(inserted, 100))], inserted };
}

export function startSavedReplies() {
  const isOfTeam = () => Boolean(site.status.site) && site.isStaff() && !isPreview;
  site.changed.on(() => isOfTeam() && !loadedAt && load());
  addSuggestions((typed) => {
    const begun = (isOfTeam() && /(?:^|\s)(\/[^\s/]*)$/u.exec(typed)?.[1]) || '';
    if (begun && Date.now() - loadedAt > FRESH_MS) {
      load();
    }
    const isAlone = Boolean(begun) && begun === typed.trimStart();
    const { fitting, isMeant } = repliesFor(begun ? replies : [], begun.slice(1).toLowerCase(), isAlone);
    const found = fitting.map(suggestionOf);
    // Enter would send a mistyped shortcut to the visitor. With this in the list, the first Enter only closes it.
    if (replies.length && isAlone && !found.length) {
      found.push({ shown: [h('span', {}, text('no-saved-reply'))], inserted: begun });
    }
    return { start: typed.length - begun.length, label: text('saved-replies'), found, isGuess: !isMeant };
  });
}

// The message field, with what belongs to the message: its recipient, the message that it answers or replaces, and its pictures.
//
// All of that is kept as a draft, so that what was meant for one person is not sent to all after a reload.

import { handleOf } from '../core/people.js';
import { compose, decompose, lengthOf, readdress } from '../core/text.js';
import { account } from '../state/account.js';
import { loadDraft, saveDraft } from '../state/drafts.js';
import { timeline } from '../state/feed.js';
import { inbox } from '../state/inbox.js';
import { later, listen } from '../state/lifetime.js';
import { outbox } from '../state/outbox.js';
import { field, form, formFields, page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { typing } from '../state/typing.js';
import { attachments } from './attachments.js';
import { offerColleague } from './colleagues.js';
import { body, byId, inputById, isolated, isTouch, say } from './dom.js';
import { excerptOf } from './list.js';
import { nameOf } from './message.js';
import { catchUp } from './reading.js';
import { closeSuggestions, suggestionKey } from './suggestions.js';

/**
 * @typedef {import('../state/drafts.js').Draft} Draft
 * @typedef {import('../core/timeline.js').Message} Message
 * @typedef {{ message: import('../core/timeline.js').Place, draft: Draft | null }} Editing The draft waits while a message is edited.
 */

/** From so many characters before the limit on, they are counted. */
const FEW_LEFT = 60;
const RESTED_MS = 300;
/** @type {Draft} */
const EMPTY = { text: '', whisperTo: null, pictures: [] };

const entry = inputById('message');
const send = inputById('send');
const notice = byId('composer-said');
const limit = Number(entry.dataset.limit);
/** Whoever is written to under the site's own address is whoever subscribes to the forum. */
const owners = { address: page.site || 'site', name: text('owners') };

/** @type {Draft['whisperTo']} */
let whisperTo = null;
/** @type {Draft['replyTo']} */
let replyTo = null;
/** @type {Editing | null} */
let editing = null;
/** @type {NonNullable<Draft['aside']>} */
let aside = {};
/** Enter was pressed while a picture was on its way. */
let isQueued = false;
/** Until single sign-on has answered, a message would be sent as somebody else. */
let hasSession = false;
let timer = 0;

/**
 * Drafts keep a recipient as one of AtomJump's addresses.
 * @param {import('../core/people.js').Person} person
 */
export const recipientOf = (person) => ({ address: `:${person.user}`, name: nameOf(person) });

const words = () => compose(entry.value, attachments.urls());
/** The field takes any length, so that nothing pasted is cut. */
const room = () => limit - lengthOf(words());

const isInCodeBlock = () => /^```/m.test(entry.value) && entry.value.split('```').length % 2 === 0;

/** @returns {Draft | null} */
function draft() {
  const pictures = attachments.urls();
  const isBegun = entry.value || whisperTo || replyTo || pictures.length || Object.values(aside).some(Boolean);
  const own = isBegun ? { text: entry.value, whisperTo, pictures, replyTo, aside: { ...aside } } : null;
  return editing ? { ...EMPTY, ...editing.draft, edit: { message: editing.message, text: entry.value, pictures } } : own;
}

function rested() {
  saveDraft(draft());
  // Not with each key: nobody would hear it to its end.
  byId('too-long').textContent = room() < 0 ? text('too-long', -room()) : '';
}

function changed() {
  say(byId('left'), room() < FEW_LEFT ? String(room()) : '', room() < 0);
  // The list must not grow while the field is measured: the browser would scroll it, which looks like the reader's doing.
  const box = /** @type {HTMLElement} */ (entry.parentElement);
  box.style.minHeight = `${box.offsetHeight}px`;
  entry.style.height = 'auto';
  entry.style.height = `${entry.scrollHeight + entry.offsetHeight - entry.clientHeight}px`;
  box.style.minHeight = '';
  send.disabled = attachments.isBusy() || room() < 0;
  clearTimeout(timer);
  timer = later(rested, RESTED_MS);
}

/**
 * @param {HTMLElement} control
 * @param {string} label
 */
const setLabel = (control, label) => Object.assign(control, { title: label, ariaLabel: label });

function showVolunteers() {
  byId('volunteers').hidden = !((whisperTo || site.isAtDesk()) && site.status.volunteers_can_read);
  byId('volunteers-text').textContent = text('volunteers-read');
}

/** Shows who will read the message, and the button that changes this. */
function showAudience() {
  const takesNotes = site.takesNotes();
  const isNote = takesNotes && Boolean(editing ? timeline.byId.get(editing.message.id)?.isNote : whisperTo);
  const reachesOwners = !site.status.desk && !inbox.conversation && (page.hasOwners || (site.status.site && !site.isStaff()));
  body.classList.toggle('whispering', isNote || Boolean(whisperTo));
  entry.placeholder = text(isNote ? 'write-note' : 'write');
  byId('whisper-text').textContent = isNote ? text('note') : whisperTo ? text('private-to', whisperTo.name) : '';
  byId('whisper-banner').hidden = !whisperTo;
  setLabel(byId('whisper-cancel'), text(takesNotes ? 'write-answer' : 'go-public'));
  byId('to-owners').textContent = text(takesNotes ? 'write-note' : 'only-to-owners');
  byId('audience').hidden = Boolean(whisperTo || replyTo || editing) || !(takesNotes || reachesOwners);
}

function showContext() {
  const answered = replyTo?.name.replace(/^Anon(?= \d)/, text('nobody'));
  field('whisper_to').value = whisperTo?.address ?? '';
  showAudience();
  showVolunteers();
  byId('context').hidden = !(replyTo || editing);
  byId('context-text').textContent = editing ? text('editing') : `${text('replying-to', isolated(answered))}: ${isolated(replyTo?.excerpt)}`;
  setLabel(send, text(editing ? 'save' : whisperTo ? 'send-privately' : 'send'));
  offerColleague(whisperTo);
  changed();
}

/** @param {Draft | null} kept */
function show(kept) {
  const { edit: begun, ...waiting } = kept ?? EMPTY;
  entry.value = (begun ?? waiting).text;
  [whisperTo, replyTo] = begun ? [null, null] : [waiting.whisperTo, waiting.replyTo];
  [editing, isQueued] = [begun ? { message: begun.message, draft: waiting } : null, false];
  attachments.set((begun ?? waiting).pictures);
  showContext();
}

function commit() {
  closeSuggestions();
  rested();
  isQueued = hasSession && attachments.isBusy();
  if (!hasSession) {
    say(notice, text('connecting'));
  } else if (isQueued) {
    say(notice, text('sends-after-upload'));
  } else if (room() < 0) {
    say(notice, text('too-long', -room()), true);
  } else if (!words().trim()) {
    // There is nothing to send.
  } else if (outbox.isFull()) {
    say(notice, text('outbox-full'), true);
  } else if (editing) {
    outbox.change({ id: editing.message.id, text: words() }, words());
    say(notice, '');
    show(editing.draft);
    saveDraft(draft());
  } else {
    // The recipient is fixed now, and must not change while the message is on its way.
    const { number, sid } = typing.finish();
    const reply = replyTo && { reply_to: String(replyTo.id), reply_name: replyTo.name };
    const answer = inbox.isPrivate ? { whisper_to: `:${inbox.visitor}` } : null;
    const fields = formFields({ typing: 'off', msg_id: number, message: words(), ...reply, ...answer });
    outbox.add({ number, sid, words: words(), isPrivate: Boolean(whisperTo), recipient: whisperTo?.name, fields });
    say(notice, '');
    // Words that were begun for everybody have gone with this message.
    delete aside[''];
    show({ ...EMPTY, whisperTo });
    saveDraft(draft());
    catchUp();
  }
}

/** @param {Draft['whisperTo']} recipient */
function changeRecipient(recipient) {
  const next = readdress(words(), aside, whisperTo?.address, recipient?.address);
  // Others must not learn of a private message by a reply to it.
  replyTo = replyTo?.isPrivate ? null : replyTo;
  if (whisperTo || next !== words()) {
    say(notice, attachments.isBusy() ? text('picture-lost') : '', true);
    show({ ...decompose(next), whisperTo: recipient, replyTo });
  }
}

/** Ends an edit or a reply. */
function cancel() {
  if (editing) {
    show(editing.draft);
  } else {
    // A picture that is on its way stays, but the changed message waits for another Enter.
    replyTo = null;
    isQueued = false;
    say(notice, '');
    showContext();
  }
  entry.focus();
}

export const composer = {
  draft,
  save: () => saveDraft(draft()),

  /** @param {Draft | null | undefined} brought From the page of another hub. */
  start(brought) {
    const stored = loadDraft();
    // The page comes with its field disabled, because text that is typed before this script has arrived could not be kept or sent.
    entry.disabled = false;
    aside = { ...(brought ?? stored)?.aside };
    show(brought ?? stored);
  },

  allowSending() {
    hasSession = true;
    say(notice, '');
  },

  refuseSending() {
    entry.disabled = true;
  },

  /**
   * From here on messages are for one person, or with `null` for all.
   * @param {Draft['whisperTo']} recipient
   */
  whisper(recipient) {
    if (editing) {
      cancel();
    }
    typing.pause();
    // At a desk and in an inbox, all of the team read every message. Only a note is kept from the visitor.
    const isNote = site.takesNotes() && recipient?.address === owners.address;
    const isShared = site.isAtDesk() || site.takesNotes() || inbox.conversation;
    const next = isShared && !isNote ? null : recipient;
    if (next?.address !== whisperTo?.address) {
      changeRecipient(next);
    }
    whisperTo = next;
    showContext();
    composer.save();
    entry.focus();
  },

  /** @param {Message} message */
  reply(message) {
    const { author } = message;
    // The answer to a private message is private. In a conversation, it goes to the whole team.
    const isTeams = message.isNote || (site.status.has_conversation && (author.isBot || site.roleOf(author.user)));
    composer.whisper(message.isPrivate ? (isTeams ? owners : recipientOf(author)) : (editing?.draft ?? { whisperTo }).whisperTo);
    replyTo = { id: message.id, name: handleOf(author), excerpt: excerptOf(message), isPrivate: message.isPrivate };
    showContext();
  },

  /** @param {Message} message */
  edit(message) {
    if (attachments.isBusy()) {
      say(notice, text('uploading'));
      return;
    }
    typing.pause();
    show({ ...EMPTY, ...draft(), edit: { message: { id: message.id, at: message.at }, ...decompose(message.text) } });
    entry.focus();
    entry.setSelectionRange(entry.value.length, entry.value.length);
  },

  /**
   * Sends a deletion or a reaction.
   * @param {Message} message
   * @param {{ emoji?: string, isOn?: boolean }} [reaction]
   */
  change(message, reaction) {
    if (outbox.isFull()) {
      say(notice, text('outbox-full'), true);
    } else {
      outbox.change({ id: message.id, ...reaction }, excerptOf(message));
    }
  },

  /** @param {string} sentence An error that belongs to no other place. */
  complain: (sentence) => say(notice, sentence, true),
};

form.addEventListener('submit', (event) => {
  event.preventDefault();
  commit();
  entry.focus();
});
entry.addEventListener('input', () => {
  // Everybody sees a notice, so a private message has none.
  if (hasSession && entry.value && !editing && !whisperTo && !inbox.isPrivate) {
    typing.continue();
  } else {
    typing.pause();
  }
  if (notice.classList.contains('refusal')) {
    say(notice, '');
  }
  changed();
});
entry.addEventListener('keydown', (event) => {
  const own = event.key === 'ArrowUp' && !entry.value && timeline.messages.findLast(account.mayChange);
  if (suggestionKey(event)) {
    // The list of suggestions has taken it.
  } else if (event.key === 'Enter' && !event.shiftKey && (!(isTouch() || isInCodeBlock()) || event.ctrlKey || event.metaKey)) {
    commit();
  } else if (event.key === 'Escape' && (editing || replyTo)) {
    cancel();
  } else if (own) {
    composer.edit(own);
  } else {
    return;
  }
  event.preventDefault();
});
entry.enterKeyHint = isTouch() ? 'enter' : 'send';

// Spreadsheets and word processors add a picture of the copied text; file managers add the names of the copied files.
entry.addEventListener('paste', (event) => {
  const files = [...event.clipboardData?.files ?? []];
  const pasted = event.clipboardData?.getData('text/plain').trim() ?? '';
  const isOfFiles = pasted.split(/[\r\n]+/).every((line) => files.some(({ name }) => line.endsWith(name)));
  if (files.length && (!pasted || isOfFiles)) {
    event.preventDefault();
    attachments.add(files);
  }
});
for (const type of /** @type {const} */ (['dragover', 'drop'])) {
  listen(document, type, (event) => {
    if (event.dataTransfer?.types.includes('Files')) {
      event.preventDefault();
      attachments.add(type === 'drop' && form.offsetParent ? event.dataTransfer.files : []);
    }
  });
}
const chooser = inputById('picture-file');
byId('picture-add').addEventListener('click', () => chooser.click());
chooser.addEventListener('change', () => {
  attachments.add([...chooser.files ?? []]);
  chooser.value = '';
});

attachments.changed.on(() => {
  changed();
  if (isQueued && !attachments.isBusy()) {
    commit();
  }
});
attachments.noted.on((sentence) => say(notice, sentence));
attachments.refused.on((sentence) => {
  // The message is not sent without its picture.
  isQueued = false;
  say(notice, sentence, true);
});

// A refused change stands at the end of the list, which may be out of view.
let refusedChange = '';
outbox.changed.on(() => {
  const refusal = outbox.unsent().findLast((action) => action.change && action.refusal)?.refusal ?? '';
  if (refusal !== refusedChange) {
    refusedChange = refusal;
    say(notice, refusal, true);
  }
});

byId('to-owners').addEventListener('click', () => composer.whisper(owners));
byId('whisper-cancel').addEventListener('click', () => composer.whisper(null));
byId('context-cancel').addEventListener('click', cancel);

let audience = '';
site.changed.on(() => {
  showVolunteers();
  if (audience !== `${site.status.site} ${site.status.role}`) {
    audience = `${site.status.site} ${site.status.role}`;
    chooser.accept = site.status.desk ? 'image/*,application/pdf' : 'image/*';
    setLabel(byId('picture-add'), text(site.status.desk ? 'add-file' : 'add-picture'));
    showContext();
  }
});

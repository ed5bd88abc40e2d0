// The inbox: the conversations with visitors, open, done or found by a search, and what waits for a moderator.

import { h } from '../chat/view/dom.js';
import { pushAddress } from './address.js';
import { collect, isRefusal } from './api.js';
import { conversationView, toggleDone } from './conversation.js';
import { attempt, button, hint, onSubmit } from './dom.js';
import { isPlainKey, LIST_STEPS, moveByKeys, setTabStop } from './keys.js';
import { moderationView } from './moderation.js';
import { outbox } from './outbox.js';
import { createRows } from './rows.js';
import { text } from './texts.js';

/** @typedef {import('./conversation.js').Wanted} Wanted */

const FOLDERS = /** @type {const} */ (['open', 'done', 'moderation']);
/** Conversations in a page of a search. */
const FOUND_STEP = 20;
/** This is the state of an entry in the browser's history that has the list before it. */
const ABOVE_LIST = 'above-list';

/** @param {string} place */
const conversationAt = (place) => (/^[0-9a-f]{32}$/.test(place) ? { id: place } : null);

/**
 * A read that the hub has not answered is repeated when it is back, and until then the page says that it is offline.
 * @param {unknown} error
 */
const passRefusal = (error) => (isRefusal(error) ? Promise.reject(error) : undefined);

export class Inbox {
  /** What was searched for; empty: the folder is shown. */
  sought = '';
  pages = 1;
  looks = 0;
  /** @type {ReturnType<typeof conversationView> | null} */
  current = null;

  rows = createRows((conversation) => this.select(conversation));
  note = Object.assign(hint(''), { role: 'status' });
  words = h('input', { type: 'search', dir: 'auto', maxLength: 100, enterKeyHint: 'search', placeholder: text('find'), ariaLabel: text('find') });
  more = Object.assign(button(text('find-more'), () => this.showMore()), { hidden: true });
  buttons = FOLDERS.map((name) => button('', () => this.openFolder(name)));
  folders = moveByKeys(h('div', { role: 'toolbar', ariaLabel: text('inbox') }, ...this.buttons));
  side = h('div', { className: 'side' }, this.note, this.rows.element, this.more);
  unchosen = h('div', { className: 'conversation unchosen' }, hint(text('choose')), h('p', { className: 'hint keys' }, text('keys')));

  /**
   * @param {import('./api.js').Site} site
   * @param {string} place A conversation's id or a folder's name, from a link.
   * @param {string[]} pictures These were on their way to that conversation when the page left another hub.
   */
  constructor(site, place, pictures) {
    const find = async () => (this.mayLeave() ? this.showList(this.folder, this.words.value.trim()) : undefined);
    const search = onSubmit(h('form', { role: 'search' }, this.words), find);
    this.words.oninput = () => !this.words.value && this.sought && attempt(find);

    this.site = site;
    /** @type {typeof FOLDERS[number]} */
    this.folder = FOLDERS.find((name) => name === place) ?? 'open';
    this.moderation = moderationView(site.id, () => this.reload());
    this.element = h('div', { className: 'inbox' }, h('div', { className: 'filters' }, this.folders, search), this.side, this.unchosen);
    this.place(conversationAt(place) && { id: place, pictures });
  }

  /** Asks first if the open conversation has something on its way that the outbox cannot keep. */
  mayLeave() {
    return !this.current?.chat()?.isBusy() || window.confirm(text('unsent-question'));
  }

  /** @param {Wanted | null} chosen */
  place(chosen) {
    const isModerating = this.folder === 'moderation' && !this.sought && !chosen;
    const pressed = this.buttons[FOLDERS.indexOf(this.folder)];
    this.current = chosen && conversationView(this.site, chosen, { refresh: () => this.reload(), close: () => this.close(), drop: () => this.show(null) });
    window.history.replaceState(chosen && window.history.state, '', `#${this.address()}`);

    this.buttons.forEach((one) => { one.ariaPressed = String(one === pressed && !this.sought); });
    setTabStop(this.folders, pressed);
    this.element.classList.toggle('reading', Boolean(chosen));
    this.side.hidden = isModerating;
    this.element.lastElementChild?.replaceWith(isModerating ? this.moderation.element : this.current?.element ?? this.unchosen);
    this.drawRows();
    outbox.wake();
  }

  /**
   * Opens a conversation so that the browser's Back button leads to the list.
   * @param {Wanted} chosen
   */
  async select(chosen) {
    if (this.mayLeave()) {
      if (!this.current) {
        window.history.pushState(ABOVE_LIST, '');
      }
      await this.show(chosen);
    }
  }

  /** @param {Wanted | null} chosen */
  async show(chosen) {
    this.place(chosen);
    const { current } = this;
    if (!current) {
      this.rows.focus();
    }
    await this.reload().catch(passRefusal);
    current?.focus();
  }

  async close() {
    if (window.history.state === ABOVE_LIST) {
      // The state goes first, so that a second press does not lead out of the inbox.
      window.history.replaceState(null, '');
      window.history.back();
    } else if (this.mayLeave()) {
      await this.show(null);
    }
  }

  /**
   * Goes where the address now leads, after a link or a step in the browser's history.
   * @param {string} place
   */
  async follow(place) {
    const folder = FOLDERS.find((name) => name === place) ?? this.folder;
    if (!this.mayLeave()) {
      window.history.pushState(ABOVE_LIST, '', `#${this.address()}`);
    } else if (folder === this.folder) {
      await this.show(conversationAt(place));
    } else {
      await this.showList(folder, '');
    }
  }

  /** Returns the address of what is shown. */
  address() {
    return `${this.site.id}/${this.current?.id ?? this.folder}`;
  }

  /** @param {typeof FOLDERS[number]} folder */
  async openFolder(folder) {
    if (this.mayLeave()) {
      pushAddress(`${this.site.id}/${folder}`);
      await this.showList(folder, '');
    }
  }

  /**
   * @param {typeof FOLDERS[number]} folder
   * @param {string} sought
   */
  async showList(folder, sought) {
    Object.assign(this, { folder, sought, pages: 1 });
    this.words.value = sought;
    this.rows.draw(undefined, []);
    this.place(null);
    await this.reload();
  }

  showMore() {
    this.pages += 1;
    return this.reload();
  }

  /** @param {import('./conversation.js').Conversation[]} [conversations] */
  drawRows(conversations) {
    this.rows.draw(this.current?.id, conversations);
  }

  async reloadList() {
    const { site, sought, folder, pages } = this;
    const look = ++this.looks;
    const { items, reply } = await (sought
      ? collect(site.id, (offset) => ({ search_conversations: { q: sought, offset } }), 'conversations', { pages, step: FOUND_STEP })
      : collect(site.id, (offset) => ({ list_conversations: { done: folder === 'done', offset } }), 'conversations', { pages }));
    if (look === this.looks) {
      this.more.hidden = !reply.more;
      const none = items.length ? '' : text(sought ? 'nothing-found' : `${folder}-empty`);
      this.note.textContent = reply.unsearched ? `${none} ${text('unsearched')}` : none;
      this.drawRows(items);
    }
  }

  /** @returns {Promise<void>} */
  async reload() {
    // The visitor of the current conversation may have been erased, or banned by a colleague.
    const conversation = this.current?.refresh().catch(passRefusal).catch((error) => attempt(() => Promise.reject(error)));
    await Promise.all([conversation, this.side.hidden ? this.moderation.refresh() : this.reloadList()]);
  }

  /** A search is not repeated with each event: it may be through thousands of conversations. */
  async refresh() {
    await (this.sought ? this.current?.refresh() : this.reload());
  }

  /** @param {import('./api.js').Counts} counts */
  showCounts(counts) {
    FOLDERS.forEach((name, at) => { this.buttons[at].textContent = `${text(`folder-${name}`)} (${counts[name]})`; });
  }

  /** @param {KeyboardEvent} event */
  takeKey(event) {
    const { key, target } = event;
    const focused = this.rows.focused();
    const isInField = target instanceof Element && target.closest('input, textarea, select, .menu[open]');
    if (!isPlainKey(event) || (isInField && !(target === this.words && key === 'ArrowDown'))) {
      return;
    }

    if (key === '/') {
      this.words.focus();
    } else if (key === 'Escape' && this.current) {
      attempt(() => this.close());
    } else if (key === 'e' && focused && !event.repeat) {
      attempt(() => toggleDone(this.site.id, focused).then(() => this.reload()));
    } else if (LIST_STEPS[key] && !this.side.hidden) {
      this.rows.focus();
    } else {
      return;
    }
    event.preventDefault();
  }
}

// The saved replies, which all of a site's team share and edit.

import { h, isolated } from '../chat/view/dom.js';
import { changeSettings, fetchSettings } from './api.js';
import { card, danger, field, hint, line, onSubmit, submit, unsavedMark } from './dom.js';
import { text } from './texts.js';
import { markEdited } from './unsaved.js';

/** @typedef {{ shortcut: string, text: string }} SavedReply */

/** @param {string} value */
const textField = (value) => h('textarea', { rows: 3, dir: 'auto', required: true, value });

/** @type {import('./api.js').Panel} */
export async function replies(site, redraw) {
  /** @returns {Promise<SavedReply[]>} */
  const load = async () => (await fetchSettings(site.id)).saved_replies;

  /** @param {SavedReply} reply */
  async function save(reply) {
    // Hubs take a blank text for a removal.
    if (!reply.text.trim()) {
      throw new Error(text('reply-empty'));
    }
    await changeSettings(site.id, { saved_replies: [reply] }).then(redraw);
    return text('saved');
  }

  /** @param {SavedReply} reply */
  function editForm({ shortcut, text: words }) {
    const area = textField(words);
    const remove = danger(text('remove'), () => text('remove-reply-question', isolated(`/${shortcut}`)), async () => {
      await changeSettings(site.id, { saved_replies: [{ shortcut, text: '' }] });
      markEdited(form, false);
      await redraw();
    });
    const actions = line(h('button', { className: 'plain' }, text('save')), remove, unsavedMark());
    const form = h('form', { name: `reply/${shortcut}` }, h('label', {}, h('bdi', {}, `/${shortcut}`), area), actions);
    return onSubmit(form, async () => {
      const isContested = (await load()).some((reply) => reply.shortcut === shortcut && reply.text !== words);
      return isContested && !window.confirm(text('replace-question', isolated(`/${shortcut}`))) ? '' : save({ shortcut, text: area.value });
    });
  }

  const [name, area] = [h('input', { required: true, dir: 'auto', autocomplete: 'off', autocapitalize: 'none' }), textField('')];
  const add = onSubmit(h('form', { name: 'new-reply' }, field('shortcut', name), field('reply-text', area), submit('add-reply')), async () => {
    const shortcut = name.value.trim().replace(/^\/+/, '').toLowerCase();
    const isTaken = (await load()).some((reply) => reply.shortcut === shortcut);
    return isTaken && !window.confirm(text('replace-reply-question', isolated(`/${shortcut}`))) ? '' : save({ shortcut, text: area.value });
  });
  const all = await load();
  return [card('new-reply', hint(text('replies-hint')), add, hint(text('names-hint'))), ...(all.length ? [card('saved-replies', ...all.map(editForm))] : [])];
}

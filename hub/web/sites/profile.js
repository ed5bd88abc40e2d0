// A person's own account: the name under which they answer, which is the same in every chat, and their password.

import { cleanName } from '../chat/core/people.js';
import { store } from '../chat/state/store.js';
import { h } from '../chat/view/dom.js';
import { currentSession, script } from './api.js';
import { noteOwnPassword } from './choices.js';
import { closeDialog, openDialog } from './dialog.js';
import { field, line, onSubmit, submit } from './dom.js';
import { person, sendPassword } from './person.js';
import { language, text } from './texts.js';

/** @typedef {import('./person.js').Profile} Profile */

/** Has the open chats of this browser ask what their visitor is called. The time makes the stored value a new one. */
const tellChats = () => store.set('user', [currentSession(), person.user, Date.now()]);

/**
 * @param {Profile} profile
 * @param {() => Promise<void>} saved
 */
export function nameForm({ email, name }, saved) {
  const input = h('input', { required: true, value: name, maxLength: 100, dir: 'auto', autocomplete: 'name', placeholder: text('your-name'), ariaLabel: text('your-name') });
  return onSubmit(h('form', { name: 'own-name' }, line(input, h('button', {}, text('save')))), async () => {
    const answer = await script('confirm.php', { 'email_modified': 'false', 'email-opt': email, 'your-name-opt': cleanName(input.value), 'lang': language });
    if (!answer.includes('LOGGED_IN')) {
      throw new Error(text('refused'));
    }
    tellChats();
    await saved();
  });
}

/**
 * @param {Profile} profile
 * @param {string} handedOver This is the current password if the dashboard has passed it on, and otherwise empty.
 * @param {() => Promise<void>} saved
 */
export function passwordForm({ email }, handedOver, saved) {
  const current = h('input', { type: 'password', required: true, autocomplete: 'current-password', value: handedOver });
  const next = h('input', { type: 'password', required: true, minLength: 8, autocomplete: 'new-password' });
  // Password managers need the account's name in the form.
  const account = h('input', { autocomplete: 'username', value: email, hidden: true });
  const form = h('form', { name: 'password' }, account, field('old-password', current), field('new-password', next), submit('change-password'));
  return onSubmit(form, async () => {
    const answer = await sendPassword({ 'email_modified': 'false', 'email-opt': email, 'pd': current.value, 'newpd': next.value });
    if (!answer.includes('LOGGED_IN')) {
      throw new Error(text('wrong-password'));
    }
    noteOwnPassword(email);
    await saved();
    return text('saved');
  });
}

/**
 * @param {Profile} profile
 * @param {string} handedOver This is the current password if the dashboard has passed it on, and otherwise empty.
 * @param {() => Promise<void>} saved
 */
export function openPasswordDialog(profile, handedOver, saved) {
  openDialog(text('password-menu'), passwordForm(profile, handedOver, () => {
    closeDialog();
    return saved();
  }));
}

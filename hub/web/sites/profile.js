// A person's own account: the name under which they answer, which is the same in every chat, and their password.

import { cleanName, isMadeUp } from '../chat/core/people.js';
import { h } from '../chat/view/dom.js';
import { script, tellChats } from './api.js';
import { field, line, onSubmit, submit } from './dom.js';
import { store, stored } from './storage.js';
import { language, text } from './texts.js';

/** @typedef {{ user: number, email: string, name: string }} Profile An empty address: nobody is logged in. An empty name: they have given none. */

/** @returns {Promise<Profile>} */
export async function fetchProfile() {
  const { user, email, name } = JSON.parse(await script('session', {}));
  return { user: Number(user), email, name: isMadeUp(name) ? '' : name };
}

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

/** @param {string} email Hubs do not know who has chosen a password, so only this browser remembers it. */
const ownPasswordKey = (email) => `loop-sites/own-password/${email.toLowerCase()}`;

/** @param {string} email */
export const hasOwnPassword = (email) => Boolean(stored(ownPasswordKey(email)));

/** @param {string} email */
export const noteOwnPassword = (email) => store(ownPasswordKey(email), true);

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
    const answer = await script('confirm.php', { 'email_modified': 'false', 'email-opt': email, 'pd': current.value, 'newpd': next.value, 'lang': language });
    if (!answer.includes('LOGGED_IN')) {
      throw new Error(text('wrong-password'));
    }
    noteOwnPassword(email);
    tellChats();
    await saved();
    return text('saved');
  });
}

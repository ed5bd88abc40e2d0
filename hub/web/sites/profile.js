// The name under which somebody answers. It is saved with their account, so it is the same in every chat and on every device.

import { cleanName, isMadeUp } from '../chat/core/people.js';
import { h } from '../chat/view/dom.js';
import { script, tellChats } from './api.js';
import { line, onSubmit } from './dom.js';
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
  return onSubmit(h('form', {}, line(input, h('button', {}, text('save')))), async () => {
    const answer = await script('confirm.php', { 'email_modified': 'false', 'email-opt': email, 'your-name-opt': cleanName(input.value), 'lang': language });
    if (!answer.includes('LOGGED_IN')) {
      throw new Error(text('refused'));
    }
    tellChats();
    await saved();
  });
}

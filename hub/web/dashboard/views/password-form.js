// Gives an account a new password.
import { h, inputById } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { copyField, onSubmit, showResult } from '../widgets.js';

export function preparePasswordForm() {
  onSubmit('password-form', async (form) => {
    const email = inputById('password-email').value.trim();
    const { password } = await order('api/password', { email });
    showResult(form, { title: 'The account has a new password', close: 'I have passed it on', isSecret: true }, [
      h('p', {}, 'The hub shows it only once. ', h('bdi', {}, email), ' must log in again on every device.'),
      copyField('Password', password),
    ]);
  });
}

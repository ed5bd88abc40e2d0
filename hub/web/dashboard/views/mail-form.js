// Sends a test mail, or explains how to configure mail.
import { byId, inputById } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { remember } from '../memory.js';
import { publicUrl } from '../state.js';
import { copyField, onSubmit, redraw, setText } from '../widgets.js';
import { isolated } from '../words.js';

/** @param {import('../types.js').Summary} summary */
export function renderMailForm({ outbox }) {
  byId('mail-form').hidden = !outbox?.sends_mail;
  byId('mail-off').hidden = Boolean(outbox?.sends_mail);
  const lines = [
    'smtp-url = "smtp://user:password@mail.example.org:587"',
    'mail-from = "My site <chat@example.org>"',
    `public-url = "${publicUrl()}"`,
  ].join('\n');
  redraw(byId('mail-lines'), lines, () => [copyField('Lines to add', lines)]);
}

onSubmit('mail-form', async () => {
  const to = inputById('mail-to').value.trim();
  setText('mail-said', 'Sending. This can take half a minute …');
  try {
    await order('api/mail', { to });
  } finally {
    setText('mail-said', '');
  }
  setText('mail-said', `The mail server has accepted a mail to ${isolated(to)}. Check that it arrives, and look in the spam folder too.`);
  remember('mail');
});

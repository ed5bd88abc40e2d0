// Changes the cluster's mail settings, and sends a test mail.
import { byId, inputById } from '../../chat/view/dom.js';
import { ask, order, Poll } from '../api.js';
import { remember } from '../memory.js';
import { publicUrl } from '../state.js';
import { attempt, onSubmit, setText } from '../widgets.js';
import { isolated } from '../words.js';

/** @typedef {Record<'smtp-url' | 'mail-from' | 'public-url', string | null>} MailSettings */

/** The hub shows a password as three stars, and one that a restore has lost as three question marks. */
const SMTP_URL = /^(?<scheme>smtps?):\/\/(?:(?<user>[^:]*)(?<password>:.*)?@)?(?<host>.*?)(?::(?<port>\d+))?\/?$/i;

/** This is the server that is in force, as `typedUrl` writes it without a password. */
let storedUrl = '';
/** A poll must not overwrite what the operator has typed. */
let isEdited = false;

/** @param {string} name */
const field = (name) => inputById(`smtp-${name}`);

/** @param {string} password */
function typedUrl(password) {
  const user = encodeURIComponent(field('user').value.trim());
  const login = user && `${user}${password && `:${encodeURIComponent(password)}`}@`;
  const port = field('port').value && `:${field('port').value}`;
  return `${field('scheme').value}://${login}${field('host').value.trim()}${port}`;
}

/** @param {MailSettings} settings */
function showSettings(settings) {
  const isPasswordLost = Boolean(settings['smtp-url']?.includes(':???@'));
  const isOn = Boolean(settings['smtp-url']) && !isPasswordLost;
  byId('mail-form').hidden = !isOn;
  byId('smtp-off').hidden = !settings['smtp-url'];
  setText('smtp-state', isOn ? 'All hubs send mail with these settings.' : 'This server sends no mail. Enter the settings from your mail provider.');
  if (isPasswordLost) setText('smtp-state', 'This server sends no mail, because backups do not have the mail password. Enter it again.');
  if (isEdited) return;

  const { scheme = 'smtp', user = '', password, host = '', port = '' } = settings['smtp-url']?.match(SMTP_URL)?.groups ?? {};
  field('scheme').value = scheme.toLowerCase();
  field('host').value = host;
  field('port').value = port;
  field('user').value = new URLSearchParams(`user=${user.replace(/[+&]/g, encodeURIComponent)}`).get('user') ?? '';
  field('password').value = '';
  field('password').placeholder = password && isOn ? 'Unchanged' : '';
  field('from').value = settings['mail-from'] ?? '';
  field('public').value = settings['public-url'] ?? publicUrl();
  storedUrl = isOn ? typedUrl('') : '';
}

export const mailPoll = new Poll({ everyMs: 10_000, load: () => ask('api/mail/settings'), show: showSettings });

byId('smtp-form').addEventListener('input', () => {
  isEdited = true;
});

/** @param {Partial<MailSettings>} changes */
async function save(changes) {
  await order('api/mail/settings', changes);
  isEdited = false;
  setText('mail-said', '');
  await mailPoll.refresh();
}

onSubmit('smtp-form', async () => {
  const password = field('password').value;
  const url = typedUrl(password);
  const hasUser = field('user').value.trim() !== '';
  if (password && !hasUser) throw new Error('Enter the user name for this password.');
  // The stored password is never sent to another server, or for another user.
  if (url !== storedUrl && hasUser && !password) throw new Error('Enter the password for this user and server.');

  const server = url === storedUrl ? {} : { 'smtp-url': url };
  await save({ ...server, 'mail-from': field('from').value, 'public-url': field('public').value });
  setText('mail-said', 'The settings are saved. Send a test mail to check them.');
  byId('mail-to').focus();
});

byId('smtp-off').onclick = () => attempt(async () => {
  if (!confirm('Stop sending mail? People then get no notifications, and cannot reset their passwords.')) return;
  await save({ 'smtp-url': null, 'mail-from': null });
  field('host').focus();
});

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

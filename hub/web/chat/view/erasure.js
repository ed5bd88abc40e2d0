// The settings about deleting: a person's own data, and for how long a forum's owner keeps messages.

import { account } from '../state/account.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { byId, inputById, saveFile } from './dom.js';

/** @typedef {Promise<[error: string, success?: string]>} Outcome */

const DAY_SECONDS = 86_400;

const [days, decay, consent, withMessages] = ['retention', 'decay', 'expiry', 'erase-messages'].map(inputById);
let decaysAt = 0;

// A slip of the finger must not delete a forum's history.
[days, decay].forEach((input) => input.addEventListener('input', () => {
  Object.assign(consent, { checked: false, required: Number(days.value) > 0 || decay.checked });
  byId('expiry-wish').hidden = !consent.required;
}));

export function showErasure() {
  const hasAccount = Boolean(account.standing?.email);
  byId('my-data').hidden = !account.user;
  byId('erase-wish').hidden = !hasAccount;
  byId('erase-title').textContent = text(hasAccount ? 'erase-account' : 'erase-written');
}

export async function showRetention() {
  const info = account.standing?.owner && (await site.ask({ show_retention: {} })).reply?.retention;
  byId('retention-form').hidden = !info;
  if (info) {
    const { seconds, decays_at_s: confirmed } = info.retention;
    decaysAt = confirmed || info.proposed_decay_s;
    days.value = days.value === days.defaultValue ? String(seconds / DAY_SECONDS || '') : days.value;
    days.defaultValue = days.value;
    days.placeholder = String(info.site_seconds / DAY_SECONDS || text('for-good'));
    decay.checked = confirmed > 0;
    byId('decay-wish').hidden = !decaysAt;
    byId('decay-date').textContent = text('decay', new Date(decaysAt * 1000).toLocaleString(page.language));
  }
}

/** @returns {Outcome} */
export async function saveRetention() {
  const retention = { seconds: Math.ceil(Number(days.value) * DAY_SECONDS), decays_at_s: decay.checked ? decaysAt : 0 };
  return [(await site.ask({ set_retention: retention })).error];
}

/** @returns {Outcome} */
export async function exportData() {
  let all;
  for (let next = {}; next;) {
    const { reply, error } = await site.ask({ export_data: next });
    if (error) {
      return [error];
    }
    all?.forums.push(...reply.data.forums);
    all ??= reply.data;
    next = reply.data.next;
  }
  saveFile('my-data.json', 'application/json', JSON.stringify({ ...all, next: undefined }, null, 2));
  return ['', text('done')];
}

/** @returns {Outcome} */
export async function eraseSelf() {
  const { reply, error } = await site.ask({ erase_self: { keep_messages: Boolean(account.standing?.email) && !withMessages.checked } });
  if (error) {
    return [error];
  }
  account.logOut({ said: text(reply.pending ? 'still-deleting' : 'erased'), isInSettings: true });
  return [''];
}

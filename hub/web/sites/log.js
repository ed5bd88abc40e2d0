// A site's log in words. Hubs store the name of each action with a detail in English, and this page reads both.

import { h, isolated } from '../chat/view/dom.js';
import { parseChanges } from './changes.js';
import { card, hint, paged } from './dom.js';
import { labelOfSetting, valueInWords } from './fields.js';
import { hasText, lasting, text, textWith, when } from './texts.js';

/**
 * @typedef {{ at_s: number, actor: string, action: string, detail: string }} LogEntry This is `SiteEvent` of `sites.proto`.
 * @typedef {[RegExp, (...groups: string[]) => (string | false)[]]} Form It has the pattern of a detail, and makes the facts of one that fits.
 */

const SETTINGS_ACTIONS = ['configure', 'set_support', 'set_slow_mode', 'erase_image'];
/** @type {Record<string, number>} */
const UNIT_SECONDS = { days: 86_400, hours: 3600, minutes: 60, seconds: 1 };
/** @type {Record<string, string>} Hubs write these words in place of an e-mail address. */
const STAND_INS = { 'operator': 'log-operator', 'hub': 'log-hub', '(removed account)': 'log-removed-account' };

/** @param {string} logged It is an e-mail address, `Ann (user 7)`, or only `(user 7)` if the person has no name or was erased. */
function personInWords(logged) {
  if (Object.hasOwn(STAND_INS, logged)) {
    return text(STAND_INS[logged]);
  }
  const [, name, user] = /^(.*?) ?\(user (\d+)\)$/s.exec(logged) ?? /^()user (\d+)$/.exec(logged) ?? [];
  if (!user) {
    return isolated(logged);
  }
  return name ? `${isolated(name)} (${text('log-user', user)})` : text('log-user', user);
}

/**
 * @param {string} label This is the name of a text.
 * @param {string} logged
 */
const flagInWords = (label, logged) => `${text(label)}: ${text(logged === 'true' ? 'log-on' : 'log-off')}`;

/** @type {Form} */
const PERSON = [/^(.+)$/s, (who) => [personInWords(who)]];
/** @type {Form} */
const PERSON_IN_FORUM = [/^(?:held message of )?(.*\(user \d+\)|user \d+) in (.+)$/s, (who, forum) => [personInWords(who), isolated(forum)]];
/** @type {Form} */
const MESSAGE_IN_FORUM = [/^(\d+) in (.+)$/s, (id, forum) => [text('log-message', id), isolated(forum)]];
/** @type {Form} */
const WEBHOOK = [/^(\d+)$/, (id) => [text('log-webhook', id)]];
/** @type {Form} */
const BAN = [/^(.*) for (?:good|(\d+) (days|hours|minutes|seconds))(, with their address)?$/s, (who, count, unit, address) => [
  personInWords(who),
  count ? lasting(Number(count) * UNIT_SECONDS[unit]) : text('for-good'),
  Boolean(address) && text('with-address'),
]];

/** @type {Record<string, Form[]>} The first form that fits counts. Any other detail is a name, which is shown as it is. */
const FORMS = {
  ban: [BAN],
  mute: [BAN],
  unban: [PERSON],
  delete_messages: [[/^(.*), and (\d+) more users$/s, (who, count) => [personInWords(who), text('log-more-users', count)]], PERSON],
  delete_message: [MESSAGE_IN_FORUM],
  pin: [MESSAGE_IN_FORUM],
  unpin: [MESSAGE_IN_FORUM],
  approve: [PERSON_IN_FORUM],
  dismiss: [
    PERSON_IN_FORUM,
    [/^report of message (\d+)$/, (id) => [text('was-reported'), text('log-message', id)]],
    [/^private message$/, () => [text('private-message')]],
  ],
  dismiss_held: [[/^(\d+) messages$/, (count) => [`${text('messages')}: ${count}`]]],
  erase_conversation: [PERSON],
  export_conversation: [PERSON],
  add_subscriber: [PERSON_IN_FORUM],
  remove_subscriber: [PERSON_IN_FORUM],
  add_moderator: [PERSON],
  remove_moderator: [PERSON],
  transfer: [PERSON],
  create_bot: [[/^(.*), which may (read|write|moderate)$/s, (name, right) => [isolated(name), text(`right-${right}`)]]],
  remove_webhook: [WEBHOOK],
  resume_webhook: [WEBHOOK],
  switch_off_webhook: [WEBHOOK],
  resend_failed: [WEBHOOK],
  discard_failed: [WEBHOOK],
  set_confinement: [[/^(.*?) ?confined: (\w+); members_only: (\w+)$/s, (forum, isConfined, isForMembers) => [
    forum && isolated(forum),
    flagInWords('confine', isConfined),
    flagInWords('members-only', isForMembers),
  ]]],
  set_retention: [[/^(.*?) ?seconds: (\d+); decays_at_s: (\d+)$/s, (forum, seconds, decay) => [
    forum && isolated(forum),
    seconds === '0' ? text('log-kept') : text('log-deleted-after', lasting(Number(seconds))),
    decay !== '0' && text('decay', when(Number(decay))),
  ]]],
};

/** @param {import('./changes.js').Change} change */
function changeInWords({ name, before, after }) {
  const setting = labelOfSetting(name);
  const now = valueInWords(name, after);
  if (before === undefined) {
    return `${setting}: ${now}`;
  }
  const old = valueInWords(name, before);
  // The log does not tell two pictures apart, nor two long lists of one length.
  return old === now ? text('log-replaced', setting) : textWith('log-change', { setting, old, new: now });
}

/**
 * Returns the lines below an entry's heading.
 * @param {LogEntry} entry
 */
function detailInWords({ action, detail }) {
  const changes = SETTINGS_ACTIONS.includes(action) && parseChanges(detail);
  if (changes) {
    return changes.map(changeInWords);
  }
  for (const [pattern, factsOf] of FORMS[action] ?? []) {
    const match = pattern.exec(detail);
    if (match) {
      return [factsOf(...match.slice(1)).filter(Boolean).join(' · ')];
    }
  }
  return detail ? [isolated(detail)] : [];
}

/** @param {LogEntry} entry */
function renderEntry(entry) {
  const name = `did-${SETTINGS_ACTIONS.includes(entry.action) ? 'configure' : entry.action.replaceAll('_', '-')}`;
  // During an upgrade, another hub may log an action that this page does not know.
  const heading = hasText(name) ? h('b', {}, text(name)) : h('code', {}, entry.action);
  const lines = detailInWords(entry).map((words) => h('div', { className: 'text' }, words));
  return [hint(`${when(entry.at_s)} · ${personInWords(entry.actor)}`), heading, ...lines];
}

/** @type {import('./api.js').Panel} */
export async function log(site) {
  return [card('', hint(text('log-hint')), ...await paged(site.id, 'log', text('log-empty'), renderEntry))];
}

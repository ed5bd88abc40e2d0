// The one list of the settings that this page edits, and the form that saves only what was changed in it.

import { h, isolated } from '../chat/view/dom.js';
import { changeSettings, fetchSettings } from './api.js';
import { closedDates } from './closed-dates.js';
import { choice, color, flag, list, number, oneLine, paragraph } from './controls.js';
import { hint, onSubmit, submit } from './dom.js';
import { lasting, text } from './texts.js';
import { markEdited } from './unsaved.js';
import { week } from './week.js';
import { zoneNames } from './zones.js';

/** @typedef {import('./api.js').AllSettings} AllSettings */

/** Hubs wait a minute if no time is set. */
const delay = choice(() => [10, 30, 0, 120, 300, 900, 3600], (seconds) => lasting(seconds || 60));
const zones = () => ['', ...zoneNames()];

/** @type {Record<string, [import('./controls.js').Kind, string, string?]>} Each has its control, and the texts of its label and its hint. */
const FIELDS = {
  name: [oneLine({ required: true }), 'name', 'rename-hint'],
  origins: [list(/[\s,]+/, 'code'), 'origins', 'origins-hint'],
  slow_mode_s: [number(86_400), 'slow-seconds'],
  accounts_only: [flag(), 'accounts-only'],
  hold_first: [flag(), 'hold-first'],
  hold_links: [flag(), 'hold-links'],
  hold_words: [list(/[\n,;，；、､،؛]/), 'hold-words', 'hold-words-hint'],
  only_team_opens_forums: [flag(), 'team-opens-forums'],
  allow_floods: [flag(true), 'limit-floods'],
  privacy_url: [oneLine({ type: 'url', dir: 'ltr' }), 'privacy-url', 'privacy-url-hint'],
  mail: [flag(), 'site-mail'],
  mail_delay_s: [delay, 'delay', 'delay-hint'],
  greeting: [paragraph('desk-greeting'), 'greeting'],
  away_notice: [paragraph('desk-away'), 'away-notice', 'away-hint'],
  color: [color, 'color'],
  theme: [choice(() => ['page', 'auto', 'light', 'dark'], (theme) => text(`theme-${theme}`)), 'theme'],
  position: [choice(() => ['bottom-right', 'bottom-left', 'top-right', 'top-left'], (corner) => text(corner)), 'place'],
  button_text: [oneLine(), 'button-text', 'button-text-hint'],
  time_zone: [choice(zones, (zone) => zone.replaceAll('_', ' ')), 'time-zone'],
  hours: [week, 'open-days'],
  closed_dates: [closedDates, 'closed-dates', 'closed-dates-hint'],
};

/** @type {Record<string, string>} The log has these labels for the settings that have no control, or whose label needs its card's heading. */
const LOG_LABELS = { logo: 'logo', saved_replies: 'saved-replies', hours: 'hours' };

/** @param {string} name */
export function labelOfSetting(name) {
  const label = LOG_LABELS[name] ?? FIELDS[name]?.[1];
  return label ? text(label) : name;
}

/**
 * Returns a value from the log as its control would name it.
 * @param {string} name
 * @param {import('./changes.js').Value} value
 */
export function valueInWords(name, value) {
  if (typeof value === 'object' && !Array.isArray(value)) {
    return 'entries' in value ? text('log-entries', value.entries) : text('log-picture');
  }
  const [kind, label] = FIELDS[name] ?? [];
  const asTyped = (/** @type {unknown} */ one) => (typeof one === 'string' ? text('log-quoted', isolated(one)) : String(one));
  const describe = kind?.(label).describe ?? asTyped;
  return [value].flat().filter((one) => one !== '').map((one) => describe(one)).join(', ') || text('log-nothing');
}

/**
 * Returns a form for some settings. Its parts are their names, and any elements that stand between them.
 * @param {string} site
 * @param {AllSettings} stored
 * @param {(string | HTMLElement)[]} parts
 * @param {() => Promise<void>} [afterSaving]
 */
export function settingsForm(site, stored, parts, afterSaving) {
  const names = parts.filter((part) => typeof part === 'string');
  const controls = Object.fromEntries(names.map((name) => [name, FIELDS[name][0](FIELDS[name][1])]));
  const typed = () => Object.fromEntries(names.map((name) => [name, controls[name].get()]));
  names.forEach((name) => controls[name].set(stored[name]));

  /** A control that still has this value was not changed here, whatever a colleague has stored since. */
  const saved = typed();
  const isChanged = (/** @type {string} */ name, before = saved) => JSON.stringify(controls[name].get()) !== JSON.stringify(before[name]);
  const noteEdits = () => markEdited(form, names.some((name) => isChanged(name)));

  /** These are the stored values on which the edits are based. */
  let base = stored;

  /** @param {string[]} changed */
  async function mayReplace(changed) {
    const current = await fetchSettings(site);
    const contested = changed.filter((name) => JSON.stringify(current[name]) !== JSON.stringify(base[name]));
    return !contested.length || window.confirm(text('replace-question', contested.map((name) => text(FIELDS[name][1])).join(', ')));
  }

  async function save() {
    const sent = typed();
    const changed = names.filter((name) => isChanged(name));
    const doubts = changed.map((name) => controls[name].doubt?.(base[name])).filter(Boolean);
    if (!doubts.every((question) => window.confirm(question)) || !await mayReplace(changed)) {
      return '';
    }
    const now = await changeSettings(site, Object.fromEntries(changed.map((name) => [name, sent[name]])));
    base = now;
    for (const name of names) {
      // What was typed while the request was on its way stays in its control.
      const isUntouched = !isChanged(name, sent);
      if (isUntouched) {
        controls[name].set(now[name]);
      }
      saved[name] = isUntouched ? controls[name].get() : sent[name];
    }
    noteEdits();
    await afterSaving?.();
    return text('saved');
  }

  const render = (/** @type {string} */ name) => [controls[name].element, ...(FIELDS[name][2] ? [hint(text(FIELDS[name][2]))] : [])];
  const form = onSubmit(h('form', { name: names.join() }, ...parts.flatMap((part) => (typeof part === 'string' ? render(part) : part)), submit()), save);
  form.addEventListener('input', noteEdits);
  return { form, controls, typed };
}

// What a site's owner sets up: its rules, a desk's texts, retention, keys, and its export and removal.

import { h, isolated } from '../chat/view/dom.js';
import { ask, fetchSettings } from './api.js';
import { confinementForm } from './confinement.js';
import { button, card, danger, field, hint, line, onSubmit, unsavedMark } from './dom.js';
import { exportSite } from './export.js';
import { settingsForm } from './fields.js';
import { text } from './texts.js';
import { ownZone } from './zones.js';

/**
 * @typedef {import('./api.js').Site} Site
 * @typedef {import('./api.js').AllSettings} AllSettings
 */

const DAY_SECONDS = 86_400;

/**
 * Shows what the rules would do with a message, before they are saved.
 * @param {Site} site
 * @param {() => object} typed The settings as they are in the form.
 */
function sentenceTrial(site, typed) {
  const [input, outcome] = [h('input', { ariaLabel: text('try-label'), placeholder: text('try-label'), dir: 'auto' }), h('p', { role: 'status', id: 'tried' })];
  const control = button(text('try'), async () => {
    const { reason, word } = (await ask(site.id, { try_text: { text: input.value, settings: typed() } })).verdict;
    outcome.textContent = reason === 'word' ? text('tried-word', word) : text(reason ? 'held-link' : 'tried-fine');
  });
  // Enter would save the form around it.
  input.onkeydown = (event) => {
    if (event.key === 'Enter' && !event.isComposing) {
      event.preventDefault();
      control.click();
    }
  };
  return [line(input, control), outcome];
}

/**
 * @param {Site} site
 * @param {AllSettings} stored
 * @param {() => Promise<void>} redraw The site's name stands in the navigation.
 */
function rulesForm(site, stored, redraw) {
  const trial = () => sentenceTrial(site, () => ({ hold_links: typed().hold_links, hold_words: typed().hold_words.values }));
  // At a desk, each visitor opens a forum, and what is written to the team is never held for its words.
  const holding = site.desk ? [] : ['only_team_opens_forums', 'hold_first', 'hold_links', 'hold_words', ...trial()];
  const parts = ['name', 'origins', 'slow_mode_s', 'accounts_only', ...holding, 'allow_floods', 'privacy_url'];
  const { form, typed } = settingsForm(site.id, stored, parts, async () => (typed().name === site.settings.name ? undefined : redraw()));
  return form;
}

/**
 * @param {Site} site
 * @param {AllSettings} stored
 */
function hoursForm(site, stored) {
  const { form, controls } = settingsForm(site.id, stored, [hint(text('hours-hint')), 'hours', 'closed_dates', 'time_zone']);
  // The owner's own zone is the likely one.
  const suggestZone = () => controls.time_zone.get() || controls.time_zone.set(ownZone());
  controls.hours.element.addEventListener('input', suggestZone);
  controls.closed_dates.element.addEventListener('input', suggestZone);
  return form;
}

/** @param {Site} site */
async function retentionForm(site) {
  const { seconds } = (await ask(site.id, { show_retention: {} })).retention.retention;
  const days = h('input', { type: 'number', min: '0', max: '36500', step: 'any', placeholder: text('never'), value: String(seconds / DAY_SECONDS || '') });
  return onSubmit(h('form', { name: 'retention' }, field('retention', days), line(h('button', { className: 'danger' }, text('apply')), unsavedMark())), async () => {
    const retention = { seconds: Math.ceil(Number(days.value) * DAY_SECONDS) };
    const { messages, at_least: isMore, inbox_items: items } = (await ask(site.id, { preview_retention: retention })).erased;
    const question = [text('retention-question', days.value), text('retention-messages', `${isMore ? '≥ ' : ''}${messages}`), text('retention-items', items)];
    if (retention.seconds && !window.confirm(question.join(' '))) {
      return '';
    }
    await ask(site.id, { set_retention: retention });
    return text('saved');
  });
}

/**
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
function removeButton(site, redraw) {
  const kind = site.desk ? 'desk' : 'site';
  const name = isolated(site.settings.name);
  return danger(text('remove-site'), () => text(`remove-${kind}-question`, name), async () => {
    await ask(site.id, { [`remove_${kind}`]: {} });
    await redraw();
    return text(`${kind}-removed`, name);
  });
}

/** @type {import('./api.js').Panel} */
export async function settings(site, redraw) {
  const act = (/** @type {object} */ action) => ask(site.id, action).then(redraw);
  const keys = site.keys.map((key, at) => h('p', {}, `${text(at ? 'older-key' : 'key')} `, h('code', {}, key)));
  const change = site.keys.length > 1
    ? danger(text('retire-key'), () => text('retire-key-question'), () => act({ retire_key: {} }))
    : button(text('rotate-key'), () => act({ rotate_key: {} }));
  const stored = await fetchSettings(site.id);
  const deskCards = () => [card('kind-desk', settingsForm(site.id, stored, ['greeting', 'away_notice']).form), card('hours', hoursForm(site, stored))];
  return [
    ...(site.desk ? deskCards() : []),
    card('rules', rulesForm(site, stored, redraw)),
    card('who-reads', await confinementForm(site)),
    card('retention-title', await retentionForm(site)),
    card('sign-on', hint(text('sign-on-hint')), h('details', {}, h('summary', {}, text('show-key')), ...keys), line(change)),
    card('export-title', hint(text('export-hint')), line(button(text('export'), () => exportSite(site)), removeButton(site, redraw))),
  ];
}

// What a site's owner sets up: its rules, a desk's texts, retention, keys, and its export and removal.

import { h, isolated } from '../chat/view/dom.js';
import { ask } from './api.js';
import { confinementForm } from './confinement.js';
import { button, card, checkbox, danger, field, hint, line, onSubmit, submit } from './dom.js';
import { exportSite } from './export.js';
import { text } from './texts.js';

/** @typedef {import('./api.js').Site} Site */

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

/** @param {Site} site */
function rulesForm(site) {
  const { settings } = site;
  const fields = {
    name: h('input', { required: true, maxLength: 100, value: settings.name }),
    origins: h('textarea', { rows: 2, className: 'code', value: settings.origins.join('\n') }),
    slowMode: h('input', { type: 'number', min: '0', max: '86400', value: String(settings.slow_mode_s) }),
    words: h('textarea', { rows: 3, value: settings.hold_words.join('\n') }),
    privacy: h('input', { type: 'url', dir: 'ltr', value: settings.privacy_url ?? '' }),
  };
  const [accounts, first, links, limit] = [settings.accounts_only, settings.hold_first, settings.hold_links, !settings.allow_floods].map(checkbox);
  const typed = () => ({
    name: fields.name.value, origins: fields.origins.value.split(/[\s,]+/), slow_mode_s: Number(fields.slowMode.value), accounts_only: accounts.checked,
    hold_first: first.checked, hold_links: links.checked, hold_words: fields.words.value.split(/[\n,;，；、､،؛]/).map((word) => word.trim()), allow_floods: !limit.checked,
    privacy_url: fields.privacy.value,
  });
  // What is written to the team is never held for its words.
  const holding = site.desk ? [] : [field('hold-first', first), field('hold-links', links), field('hold-words', fields.words), hint(text('hold-words-hint')), ...sentenceTrial(site, typed)];
  const form = h('form', {},
    field('name', fields.name), field('origins', fields.origins), hint(text('origins-hint')),
    field('slow-seconds', fields.slowMode), field('accounts-only', accounts), ...holding, field('limit-floods', limit),
    field('privacy-url', fields.privacy), hint(text('privacy-url-hint')), submit());
  return onSubmit(form, async () => {
    const { sites: [saved] } = await ask(site.id, { configure: typed() });
    fields.origins.value = saved.settings.origins.join('\n');
    return text('saved');
  });
}

/** @param {Site} site */
function deskForm({ id, support }) {
  const area = (/** @type {string} */ value, /** @type {string} */ builtIn) => h('textarea', { rows: 3, dir: 'auto', value, placeholder: text(builtIn) });
  const [greeting, away] = [area(support.greeting, 'desk-greeting'), area(support.away_notice, 'desk-away')];
  return onSubmit(h('form', {}, field('greeting', greeting), field('away-notice', away), hint(text('away-hint')), submit()), async () => {
    await ask(id, { set_support: { ...support, greeting: greeting.value, away_notice: away.value } });
    return text('saved');
  });
}

/** @param {Site} site */
async function retentionForm(site) {
  const { seconds } = (await ask(site.id, { show_retention: {} })).retention.retention;
  const days = h('input', { type: 'number', min: '0', max: '36500', step: 'any', placeholder: text('never'), value: String(seconds / DAY_SECONDS || '') });
  return onSubmit(h('form', {}, field('retention', days), h('p', {}, h('button', { className: 'danger' }, text('apply')))), async () => {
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

/** @type {import('./api.js').Panel} */
export async function settings(site, redraw) {
  const act = (/** @type {object} */ action) => ask(site.id, action).then(redraw);
  const keys = site.keys.map((key, at) => h('p', {}, `${text(at ? 'older-key' : 'key')} `, h('code', {}, key)));
  const change = site.keys.length > 1
    ? danger(text('retire-key'), () => text('retire-key-question'), () => act({ retire_key: {} }))
    : button(text('rotate-key'), () => act({ rotate_key: {} }));
  const remove = danger(text('remove-site'), () => text('remove-site-question', isolated(site.settings.name)), () => act({ remove_site: {} }));
  return [
    ...(site.desk ? [card('kind-desk', deskForm(site))] : []),
    card('rules', rulesForm(site)),
    card('who-reads', await confinementForm(site)),
    card('retention-title', await retentionForm(site)),
    card('sign-on', hint(text('sign-on-hint')), h('details', {}, h('summary', {}, text('show-key')), ...keys), line(change)),
    card('export-title', hint(text('export-hint')), line(button(text('export'), () => exportSite(site)), remove)),
  ];
}

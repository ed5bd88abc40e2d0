// What a site's owner sets up: the line to embed, the rules, keys and bots.

import { ask, chatAddress } from './api.js';
import { confinementForm } from './confinement.js';
import { button, h, hint, line, onSubmit } from './dom.js';

/**
 * @typedef {import('./api.js').Site} Site
 * @typedef {import('./lists.js').Panel} Panel
 */

const DAY_SECONDS = 86_400;
/** @type {Record<string, string>} */
const RIGHTS = { read: 'Read', write: 'Read and write', moderate: 'Read, write and moderate' };

/** @type {Panel} */
export async function embed(site) {
  const text = h('textarea', { id: 'line', rows: 4, readOnly: true, ariaLabel: 'Your line', value: site.embed });
  const perPage = h('input', { type: 'checkbox', onchange: () => { text.value = perPage.checked ? site.embed.replace(' async>', ' data-per-page="normalized" async>') : site.embed; } });
  const copy = button('Copy', async () => {
    text.select();
    await navigator.clipboard?.writeText(text.value);
    return navigator.clipboard ? 'Copied.' : 'The line is selected: copy it now.';
  });
  return [
    h('p', {}, 'Put this line into your page, anywhere before </body>.'),
    text,
    h('label', {}, perPage, 'A forum of its own for each page'),
    hint('If your pages have a line with data-per-page already, keep it: it names their forums in its own way.'),
    line(copy, h('a', { href: chatAddress(`${site.id}/chat`), target: '_blank' }, 'Open the chat')),
    hint(`Every forum whose name begins with ${site.id}/ is this site's. Browsers keep sites apart, so to moderate on your own page, log in there once, under Settings.`),
  ];
}

/**
 * Shows what the rules would do with a message, before they are saved.
 * @param {Site} site
 * @param {() => object} typed The settings as they are in the form.
 */
function sentenceTrial(site, typed) {
  const [input, outcome] = [h('input', { ariaLabel: 'A sentence to try', placeholder: 'Try a sentence', dir: 'auto' }), h('p', { role: 'status', id: 'tried' })];
  const control = button('Try', async () => {
    const { reason, word } = (await ask(site.id, { try_text: { text: input.value, settings: typed() } })).verdict;
    outcome.textContent = reason === 'word' ? `Held: it has “${word}”.` : reason ? 'Held: it has a link.' : 'Its words and links are not held.';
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
    origins: h('textarea', { rows: 2, value: settings.origins.join('\n') }),
    slowMode: h('input', { type: 'number', min: '0', max: '86400', value: String(settings.slow_mode_s) }),
    words: h('textarea', { rows: 3, value: settings.hold_words.join('\n') }),
    privacy: h('input', { type: 'url', value: settings.privacy_url ?? '' }),
  };
  const box = (/** @type {boolean} */ checked) => h('input', { type: 'checkbox', checked });
  const [accounts, first, links, limit] = [settings.accounts_only, settings.hold_first, settings.hold_links, !settings.allow_floods].map(box);
  const typed = () => ({
    name: fields.name.value, origins: fields.origins.value.split(/[\s,]+/), slow_mode_s: Number(fields.slowMode.value), accounts_only: accounts.checked,
    hold_first: first.checked, hold_links: links.checked, hold_words: fields.words.value.split(/[\n,]/), allow_floods: !limit.checked,
    privacy_url: fields.privacy.value,
  });
  const form = h('form', {},
    h('label', {}, 'Name', fields.name),
    h('label', {}, 'Pages that may show the chat', fields.origins),
    hint('One address on each line, such as https://example.org or https://*.example.org. Empty: all pages.'),
    h('label', {}, 'Slow mode: seconds between two messages of a visitor', fields.slowMode),
    h('label', {}, accounts, 'Only people with an account write'),
    h('label', {}, first, 'Hold a visitor’s messages until one is approved'),
    h('label', {}, links, 'Hold messages with links or pictures'),
    h('label', {}, 'Hold messages with these words', fields.words),
    hint('One word or phrase on each line.'),
    ...sentenceTrial(site, typed),
    h('label', {}, limit, 'Slow down floods of new visitors'),
    h('label', {}, 'Address of your privacy notice', fields.privacy),
    hint('The chat links to it. Empty: to this server’s.'),
    h('p', {}, h('button', {}, 'Save')));
  return onSubmit(form, async () => {
    const { sites: [saved] } = await ask(site.id, { configure: typed() });
    fields.origins.value = saved.settings.origins.join('\n');
    return 'Saved.';
  });
}

/** @param {Site} site */
async function retentionForm(site) {
  const { seconds } = (await ask(site.id, { show_retention: {} })).retention.retention;
  const days = h('input', { type: 'number', min: '0', max: '36500', step: 'any', placeholder: 'Never', value: String(seconds / DAY_SECONDS || '') });
  const form = h('form', {}, h('label', {}, 'Delete messages after so many days', days), h('p', {}, h('button', {}, 'Apply')));
  return onSubmit(form, async () => {
    const retention = { seconds: Math.ceil(Number(days.value) * DAY_SECONDS) };
    const { messages, at_least: isMore, inbox_items: items } = (await ask(site.id, { preview_retention: retention })).erased;
    const now = `Messages that go now: ${isMore ? 'at least ' : ''}${messages}. Items of the inbox: ${items}.`;
    if (!retention.seconds || window.confirm(`Delete all messages older than ${days.value} days, in all forums of the site, from now on? ${now} This cannot be undone.`)) {
      await ask(site.id, { set_retention: retention });
      return 'Saved.';
    }
    return '';
  });
}

/** @type {Panel} */
export async function bots(site, redraw) {
  const name = h('input', { required: true, maxLength: 100, autocomplete: 'off' });
  const right = h('select', {}, ...Object.entries(RIGHTS).map(([value, label]) => new Option(label, value, value === 'write', value === 'write')));
  const list = h('ul', {});
  const made = h('div', {});
  const add = (/** @type {Site['bots'][number]} */ bot) => list.append(h('li', {}, h('b', { dir: 'auto' }, bot.name), hint(RIGHTS[bot.right]), button('Revoke', async () => {
    if (window.confirm(`Revoke the token of ${bot.name}? Programs that use it stop working. Its messages stay.`)) {
      await ask(site.id, { revoke_bot: { user_id: bot.user_id } }).then(redraw);
    }
  })));
  site.bots.forEach(add);
  const form = h('form', {}, h('label', {}, 'Name of the bot', name), h('label', {}, 'It may', right), h('p', {}, h('button', {}, 'Make a token')));
  onSubmit(form, async () => {
    const { token, sites: [saved] } = await ask(site.id, { create_bot: { name: name.value, right: right.value } });
    // Drawing the panel again would take the token away.
    list.replaceChildren();
    saved.bots.forEach(add);
    const field = h('textarea', { id: 'token', rows: 2, readOnly: true, value: token });
    made.replaceChildren(h('label', {}, `The token of ${name.value}`, field), hint('Copy it now: it is not shown again. Keep it as secret as a password.'));
    field.select();
    name.value = '';
  });
  return [hint('A bot is a program that reads or writes in all forums of the site. It sends its token as Authorization: Bearer TOKEN.'), list, form, made];
}

/** @type {Panel} */
export async function settings(site, redraw) {
  const act = (/** @type {object} */ action) => ask(site.id, action).then(redraw);
  const keys = site.keys.map((key, at) => h('p', {}, at ? 'Older key: ' : 'Key: ', h('code', {}, key)));
  const remove = button('Remove the site', async () => {
    if (window.confirm('Remove the site with its settings, bans, held messages and keys? Its forums stay yours, and keep its retention and confinement. This cannot be undone.')) {
      await act({ remove_site: {} });
    }
  });
  return [
    rulesForm(site),
    h('h2', {}, 'Who can read'),
    await confinementForm(site),
    h('h2', {}, 'Retention'),
    await retentionForm(site),
    h('h2', {}, 'Single sign-on'),
    hint('Your server signs a JWT (HS256) with sub, name and exp, and puts it into the line as data-token. Keep the key on your server.'),
    h('details', {}, h('summary', {}, 'Show the key'), ...keys),
    line(site.keys.length > 1 ? button('Retire the older key', () => act({ retire_key: {} })) : button('Make a new key', () => act({ rotate_key: {} }))),
    h('h2', {}, 'Remove'),
    remove,
  ];
}

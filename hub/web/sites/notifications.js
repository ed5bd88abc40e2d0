// How the team hears of messages: on their devices, by mail, and by webhooks.

import { sleep } from '../chat/state/lifetime.js';
import { h, isolated } from '../chat/view/dom.js';
import { ask, fetchSettings } from './api.js';
import { attempt, button, card, checkbox, danger, field, hint, line, onSubmit, submit } from './dom.js';
import { settingsForm } from './fields.js';
import { canPush, forgetDevice, rings, showPush, subscribe, turnOn } from './push.js';
import { language, text, when } from './texts.js';

/**
 * @typedef {import('./api.js').Site} Site
 * @typedef {import('./api.js').Delivery} Delivery
 * @typedef {import('./push.js').Device} Device
 */

const TOPICS = ['private', 'held', 'reports', 'public'];
/** A test's outcome is asked for each second, until its receiver has had its time. */
const TEST_POLLS = 25;

/**
 * @param {string[]} names
 * @param {import('./api.js').Topics | null} chosen
 */
function topicFields(names, chosen) {
  const boxes = names.map((name) => checkbox(Boolean(chosen?.[name])));
  const fields = h('fieldset', {}, h('legend', {}, text('topics')), ...names.map((name, at) => field(`topic-${name}`, boxes[at])));
  return { fields, typed: () => Object.fromEntries(names.map((name, at) => [name, boxes[at].checked])) };
}

/** @param {...(Node | string)} children */
const warning = (...children) => [h('div', { className: 'warning line' }, ...children)];

/**
 * Why the person at this page would hear of nothing by mail; none if they would.
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
export function mailWarnings(site, redraw) {
  if (!site.sendsMail) {
    return warning(text('no-mail-server'));
  }
  if (site.mail.refused && site.mail.topics) {
    const retry = button(text('try-again'), () => ask(site.id, { set_topics: site.mail.topics }).then(redraw));
    return warning(text('contact-refused', isolated(site.mail.email)), retry);
  }
  if (!site.mail.confirmed) {
    return warning(text('confirm-first', isolated(site.mail.email)), button(text('confirm-again'), async () => {
      await ask(site.id, { leave_address: { language } });
      return text('check-email');
    }));
  }
  return site.mail.topics ? [] : warning(text('mail-off'));
}

/**
 * Whether a webhook has given events up, or keeps them because its receiver does not take them.
 * @param {Site} site
 */
async function hasWebhookTrouble(site) {
  const logs = await Promise.all(site.webhooks.filter(({ waiting }) => waiting).map(({ id }) => ask(site.id, { list_deliveries: { id } })));
  return site.webhooks.some(({ off, failed }) => off || failed) || logs.some(({ deliveries }) => deliveries[0]?.delivered === false);
}

/**
 * What the inbox says of notifications that have stopped arriving. The checklist has those that were never set up.
 * Whoever gets them on this device needs no mail.
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
export const warnings = async (site, redraw) => [
  ...(site.mail.refused && site.mail.topics && !rings(site.device) ? mailWarnings(site, redraw) : []),
  ...(site.device?.last?.delivered === false ? warning(text('push-trouble')) : []),
  ...(await hasWebhookTrouble(site) ? warning(text('webhook-trouble')) : []),
];

/** @param {Delivery} attempted */
const describe = ({ at_s: at, type, outcome }) => [`${when(at)} · ${type} · `, h('bdi', {}, outcome)];

/**
 * Sends a test, and waits for its outcome.
 * @param {() => Promise<unknown>} send
 * @param {() => Promise<Delivery | null | undefined>} newest The newest attempt that may be the test.
 * @param {string} success Names the text for it.
 */
const testButton = (send, newest, success) => button(text('test'), async () => {
  const before = await newest();
  await send();
  for (let polls = 0; polls < TEST_POLLS; polls += 1) {
    await sleep(1000);
    const tried = await newest();
    if (tried && JSON.stringify(tried) !== JSON.stringify(before)) {
      return tried.delivered ? text(success) : Promise.reject(new Error(text('test-failed', tried.outcome)));
    }
  }
  return text('test-pending');
});

/**
 * @param {Site} site
 * @param {Device} device
 * @param {boolean} isOwn Whether it is this browser.
 * @param {() => Promise<void>} redraw
 */
function renderDevice(site, { id, name, since_s: since, last }, isOwn, redraw) {
  const newest = async () => {
    const device = (await showPush(site.id)).devices.find((one) => one.id === id);
    return device ? device.last : redraw().then(() => Promise.reject(new Error(text('push-ended'))));
  };
  const test = testButton(() => ask(site.id, { test_push: { id } }), newest, 'push-taken');
  const remove = button(text('remove'), () => ask(site.id, { unsubscribe_push: { id } }).then(redraw));
  return h('li', {},
    h('b', {}, h('bdi', {}, isOwn ? text('guest-leave-title') : name || text('nobody'))),
    hint(text('push-since', when(since))),
    ...(last?.delivered === false ? [h('p', { className: 'deliveries failed' }, ...describe(last))] : []),
    line(test, ...(isOwn ? [] : [remove])));
}

/**
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
async function devicesCard(site, redraw) {
  const { devices, own } = await showPush(site.id);
  const isOn = Object.assign(checkbox(Boolean(own)), { role: 'switch' });
  isOn.onchange = () => attempt(async () => {
    isOn.disabled = true;
    try {
      await (own ? ask(site.id, { unsubscribe_push: { id: own.id } }).then(() => forgetDevice((one) => one === site.id)) : turnOn(site.id));
    } finally {
      Object.assign(isOn, { checked: Boolean(own), disabled: false });
    }
    await redraw();
    return text('saved');
  });
  const topics = topicFields([...TOPICS, 'replies'], own?.topics ?? null);
  topics.fields.onchange = () => attempt(() => subscribe(site.id, topics.typed()).then(() => text('saved')));
  // Safari on an iPhone or iPad has this property, and has no push until the page is installed.
  const lack = isSecureContext && 'standalone' in navigator ? 'push-install' : 'push-lacking';
  return card('push', hint(text('push-hint')), canPush ? field('push-on', isOn) : h('p', {}, text(lack)), ...(own ? [topics.fields] : []),
    h('ul', {}, ...devices.map((device) => renderDevice(site, device, device === own, redraw))));
}

/**
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
function replyToForm({ id, reply_to: replyTo }, redraw) {
  const address = h('input', { inputMode: 'email', dir: 'ltr', autocapitalize: 'none', autocomplete: 'email', value: replyTo?.email ?? '' });
  const state = replyTo && (replyTo.refused ? 'contact-refused' : replyTo.confirmed ? 'reply-to-confirmed' : 'reply-to-pending');
  const said = state ? h('p', { className: replyTo.refused ? 'failed' : '' }, text(state, isolated(replyTo.email))) : '';
  return onSubmit(h('form', { name: 'reply-to' }, field('reply-to', address), hint(text('reply-to-hint')), said, submit('set')), async () => {
    await ask(id, { set_reply_to: { email: address.value, language } }).then(redraw);
    return text('saved');
  });
}

/**
 * @param {Site} site
 * @param {import('./api.js').Webhook} hook
 * @param {() => Promise<void>} redraw
 */
async function renderWebhook(site, { id, url, topics, format, secret, waiting, failed, off }, redraw) {
  const log = h('ul', { className: 'deliveries' });
  const load = async () => {
    /** @type {{ deliveries: Delivery[] }} */
    const { deliveries } = await ask(site.id, { list_deliveries: { id } });
    const render = (/** @type {Delivery} */ one) => h('li', { className: one.delivered ? '' : 'failed' }, ...describe(one));
    log.replaceChildren(...(deliveries.length ? deliveries.map(render) : [h('li', {}, text('deliveries-empty'))]));
    return deliveries;
  };
  const newestTest = async () => (await load()).find(({ type }) => type === 'test');
  const test = testButton(() => ask(site.id, { test_webhook: { id } }), newestTest, 'test-delivered');
  const [newest] = await load();
  const act = (/** @type {string} */ action) => ask(site.id, { [action]: { id } }).then(redraw);
  const remove = danger(text('remove'), () => text('remove-webhook-question'), () => act('remove_webhook'));
  const discard = danger(text('discard'), () => text('discard-failed-question'), () => act('discard_failed'));
  return h('li', {},
    h('b', { dir: 'ltr' }, url),
    hint([text(`format-${format}`), ...TOPICS.filter((name) => topics[name]).map((name) => text(`topic-${name}`)), text('events-waiting', waiting)].join(' · ')),
    ...(off ? warning(text('webhook-off'), button(text('webhook-on'), () => act('resume_webhook'))) : []),
    ...(failed ? warning(text('events-failed', failed), ...(off ? [] : [button(text('resend'), () => act('resend_failed'))]), discard) : []),
    h('details', {}, h('summary', {}, text('show-secret')), h('code', {}, secret)),
    h('details', { open: newest?.delivered === false }, h('summary', {}, text('deliveries')), log),
    line(test, remove));
}

/**
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
async function webhooksCard(site, redraw) {
  const url = h('input', { type: 'url', required: true, dir: 'ltr', placeholder: 'https://' });
  const format = h('select', {}, ...['json', 'text'].map((value) => new Option(text(`format-${value}`), value)));
  const topics = topicFields(TOPICS, { private: true, held: true, reports: true });
  const form = onSubmit(h('form', { name: 'webhook' }, field('webhook-url', url), field('format', format), topics.fields, submit('add-webhook')), () => (
    ask(site.id, { create_webhook: { url: url.value, format: format.value, topics: topics.typed() } }).then(redraw)
  ));
  const hooks = await Promise.all(site.webhooks.map((hook) => renderWebhook(site, hook, redraw)));
  return card('webhooks', hint(text('webhooks-hint')), h('ul', {}, ...hooks), form);
}

/** @type {import('./api.js').Panel} */
export async function notifications(site, redraw) {
  const topics = topicFields([...TOPICS, 'replies'], site.mail.topics);
  const own = onSubmit(h('form', { name: 'topics' }, hint(text('own-mail-hint', isolated(site.mail.email))), topics.fields, submit()), async () => {
    await ask(site.id, { set_topics: topics.typed() }).then(redraw);
    return text('saved');
  });
  const mailForm = async () => settingsForm(site.id, await fetchSettings(site.id), ['mail', 'mail_delay_s'], redraw).form;
  const replyTo = site.sendsMail ? [replyToForm(site, redraw)] : [];
  const owners = site.role === 'owner' ? [card('site-mail-title', await mailForm(), ...replyTo), await webhooksCard(site, redraw)] : [];
  // Hubs refuse all about push until each of them is upgraded.
  const devices = await devicesCard(site, redraw).catch((error) => card('push', hint(error.message)));
  return [...mailWarnings(site, redraw), devices, card('own-mail', own), ...owners];
}

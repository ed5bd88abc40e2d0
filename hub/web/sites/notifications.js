// How the team hears of messages: by mail, and by webhooks.

import { h, isolated } from '../chat/view/dom.js';
import { ask } from './api.js';
import { button, card, checkbox, danger, field, hint, line, onSubmit, submit } from './dom.js';
import { language, lasting, text, when } from './texts.js';

/**
 * @typedef {import('./api.js').Site} Site
 * @typedef {{ at_s: number, id: string, type: string, delivered: boolean, outcome: string }} Delivery
 */

const TOPICS = ['private', 'held', 'reports', 'public'];
const DELAYS_S = [10, 30, 60, 120, 300, 900, 3600];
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

/**
 * Why the person at this page would hear of nothing by mail; none if they would.
 * @param {Site} site
 */
export function mailWarnings(site) {
  const warning = (/** @type {(Node | string)[]} */ ...children) => [h('div', { className: 'warning line' }, ...children)];
  if (!site.sendsMail) {
    return warning(text('no-mail-server'));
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
 * @param {Site} site
 * @param {() => Promise<void>} redraw
 */
function siteMailForm(site, redraw) {
  const [isOn, delayS] = [checkbox(site.support.mail), site.support.mail_delay_s || 60];
  const offered = [...new Set([delayS, ...DELAYS_S])].sort((one, other) => one - other);
  const delay = h('select', {}, ...offered.map((seconds) => new Option(lasting(seconds), String(seconds), seconds === delayS, seconds === delayS)));
  return onSubmit(h('form', {}, field('site-mail', isOn), field('delay', delay), hint(text('delay-hint')), submit()), async () => {
    await ask(site.id, { set_support: { ...site.support, mail: isOn.checked, mail_delay_s: Number(delay.value) } }).then(redraw);
    return text('saved');
  });
}

/**
 * @param {Site} site
 * @param {import('./api.js').Webhook} hook
 * @param {() => Promise<void>} redraw
 */
async function renderWebhook(site, { id, url, topics, format, secret, waiting }, redraw) {
  const log = h('ul', { className: 'deliveries' });
  const load = async () => {
    /** @type {{ deliveries: Delivery[] }} */
    const { deliveries } = await ask(site.id, { list_deliveries: { id } });
    const render = (/** @type {Delivery} */ one) => h('li', { className: one.delivered ? '' : 'failed' }, `${when(one.at_s)} · ${one.type} · `, h('bdi', {}, one.outcome));
    log.replaceChildren(...(deliveries.length ? deliveries.map(render) : [h('li', {}, text('deliveries-empty'))]));
    return deliveries;
  };
  const newestTest = async () => (await load()).find(({ type }) => type === 'test');
  const test = button(text('test'), async () => {
    const before = await newestTest();
    await ask(site.id, { test_webhook: { id } });
    for (let polls = 0; polls < TEST_POLLS; polls += 1) {
      await new Promise((resolve) => { setTimeout(resolve, 1000); });
      const tried = await newestTest();
      if (tried && tried.id !== before?.id) {
        return tried.delivered ? text('test-delivered') : Promise.reject(new Error(text('test-failed', tried.outcome)));
      }
    }
    return text('test-pending');
  });
  const [newest] = await load();
  const remove = danger(text('remove'), () => text('remove-webhook-question'), () => ask(site.id, { remove_webhook: { id } }).then(redraw));
  return h('li', {},
    h('b', { dir: 'ltr' }, url),
    hint([text(`format-${format}`), ...TOPICS.filter((name) => topics[name]).map((name) => text(`topic-${name}`)), text('events-waiting', waiting)].join(' · ')),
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
  const form = onSubmit(h('form', {}, field('webhook-url', url), field('format', format), topics.fields, submit('add-webhook')), () => (
    ask(site.id, { create_webhook: { url: url.value, format: format.value, topics: topics.typed() } }).then(redraw)
  ));
  const hooks = await Promise.all(site.webhooks.map((hook) => renderWebhook(site, hook, redraw)));
  return card('webhooks', hint(text('webhooks-hint')), h('ul', {}, ...hooks), form);
}

/** @type {import('./api.js').Panel} */
export async function notifications(site, redraw) {
  const topics = topicFields([...TOPICS, 'replies'], site.mail.topics);
  const own = onSubmit(h('form', {}, hint(text('own-mail-hint', isolated(site.mail.email))), topics.fields, submit()), async () => {
    await ask(site.id, { set_topics: topics.typed() }).then(redraw);
    return text('saved');
  });
  const owners = site.role === 'owner' ? [card('site-mail-title', siteMailForm(site, redraw)), await webhooksCard(site, redraw)] : [];
  return [...mailWarnings(site), card('own-mail', own), ...owners];
}

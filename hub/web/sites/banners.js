// The banners that say what has not worked in any of a person's sites: answers and changes that are not sent, and notifications that have ended.

import { byId, h } from '../chat/view/dom.js';
import { button, danger } from './dom.js';
import { describe, outbox } from './outbox.js';
import { forgetDevice, lapsed, turnOn } from './push.js';
import { text } from './texts.js';

/**
 * Draws a banner only if it has changed, so that it keeps the focus and is not read out again.
 * @param {string} id
 * @param {unknown[]} items The banner is empty without any.
 * @param {() => HTMLElement[]} render
 */
function drawBanner(id, items, render) {
  const banner = byId(id);
  if (banner.dataset.drawn !== JSON.stringify(items)) {
    banner.dataset.drawn = JSON.stringify(items);
    banner.replaceChildren(...(items.length ? render() : []));
  }
}

/**
 * @param {string | undefined} openId This conversation shows its actions itself.
 * @param {(site: string, conversation: string) => Promise<void>} open
 */
export function showUnsent(openId, open) {
  const actions = outbox.overdue().filter(({ envelope }) => envelope.conversation !== openId);
  const envelopes = new Map(actions.map(({ envelope }) => [envelope.conversation, envelope]));
  const refused = actions.filter(({ refusal }) => refusal).map((action) => `${action.change ? describe(action) : action.words}\n(${action.refusal})`);
  // A conversation that was erased cannot be opened any more, so its actions are discarded here.
  const question = () => [text('discard-unsent-question'), ...refused].join('\n\n');
  const renderConversation = (/** @type {import('../chat/core/retry.js').Envelope} */ { site, conversation, name }) => {
    const own = actions.filter(({ envelope }) => envelope.conversation === conversation);
    const opener = Object.assign(button(name, () => open(site, conversation)), { dir: 'auto' });
    const list = own.map(describe).join(' · ');
    // A name alone would be taken for an answer.
    return own.some(({ change }) => change) ? [opener, h('span', { title: list }, list)] : [opener];
  };
  drawBanner('unsent', actions.map(({ number, refusal }) => number + refusal), () => [
    h('strong', { className: 'failed' }, text('not-sent')),
    ...[...envelopes.values()].flatMap(renderConversation),
    ...(refused.length ? [danger(text('discard'), question, async () => outbox.discardRefused())] : []),
  ]);
}

/** @param {() => Promise<void>} redraw */
export function showLapsed(redraw) {
  const sites = [...lapsed.sites];
  const turnAllOn = async () => {
    for (const site of sites) {
      await turnOn(site);
    }
    await redraw();
  };
  drawBanner('lapsed', sites, () => [
    h('span', {}, text('push-lapsed')),
    button(text('push-again'), turnAllOn),
    Object.assign(button('×', () => forgetDevice((site) => sites.includes(site))), { ariaLabel: text('close') }),
  ]);
}

// Shows below the messages the posts that no hub has confirmed yet, and the changes that wait or were refused.

import { titleOf } from '../core/retry.js';
import { account } from '../state/account.js';
import { feed, timeline } from '../state/feed.js';
import { outbox } from '../state/outbox.js';
import { text } from '../state/page.js';
import { site } from '../state/site.js';
import { button, byId, h } from './dom.js';
import { nameOf, noteLabel, privateLabel, renderWords } from './message.js';
import { avatar } from './parts.js';

/** @typedef {import('../core/retry.js').Pending} Pending */

const box = byId('waiting');
let drawn = '';

/** Returns whether an action has failed, and all behind it wait too. */
const isHeldUp = () => outbox.unsent().some(({ hasFailed, refusal }) => hasFailed && !refusal);

/** @param {Pending} message */
function renderState(message) {
  const isWaiting = !message.isDone && isHeldUp();
  const step = message.isForApproval ? 'for-approval' : isWaiting ? 'waiting' : 'sending';
  const progress = message.heldFor ? text('too-fast', message.heldFor) : text(step);
  const line = h('div', { className: 'meta' }, h('span', { className: message.refusal ? 'refusal' : '' }, message.refusal || progress));
  if (message.refusal) {
    line.append(button('send-again', () => outbox.resend(message), text('send-again')));
  }
  if (message.refusal || isWaiting) {
    line.append(button('delete', () => outbox.discard(message), text(message.change ? 'cancel' : 'delete')));
  }
  return line;
}

/**
 * @param {Pending} message
 * @param {number} index
 * @param {Pending[]} all
 */
function render(message, index, all) {
  const last = timeline.messages.at(-1);
  const { change } = message;
  const isPublicPost = (/** @type {Pending} */ one) => !one.isPrivate && !one.change;
  const goesOn = isPublicPost(message) && (index ? isPublicPost(all[index - 1]) : last && !last.isPrivate && account.wrote(last));
  const label = site.takesNotes() ? noteLabel() : privateLabel(message.recipient);
  const by = h('div', { className: 'by' }, h('b', {}, change ? titleOf(change, text) : nameOf(account.self())), ...(message.isPrivate ? [label] : []));
  const className = `message mine${message.isPrivate ? ' whisper' : ''}${goesOn ? ' goes-on' : ''}`;
  return h('li', { className }, avatar(account.self()), by, renderWords({ text: message.words, mentions: [] }), renderState(message));
}

export function drawPending() {
  const messages = outbox.unseen().filter(({ change, refusal, isDone }) => !change || refusal || (isHeldUp() && !isDone));
  const look = JSON.stringify([isHeldUp(), messages.map(({ number, heldFor, refusal, isForApproval }) => [number, heldFor, refusal, isForApproval])]);
  if (look !== drawn) {
    drawn = look;
    box.replaceChildren(...messages.map(render));
    box.hidden = messages.length === 0;
  }
}

outbox.changed.on(drawPending);
feed.changed.on(drawPending);

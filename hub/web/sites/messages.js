// A message that waits for a moderator, made of the chat's own parts.

import { format } from '../chat/core/format.js';
import { isUploaded } from '../chat/core/links.js';
import { displayName } from '../chat/core/people.js';
import { h, isolated } from '../chat/view/dom.js';
import { avatar, link, renderParts, renderTime } from '../chat/view/parts.js';
import { chatAddress } from './api.js';
import { dates, text } from './texts.js';

/** @typedef {{ user_id: number, name: string, at_s: number, text: string, signed_on: boolean, sub: string }} Message */

/**
 * The mark of a customer for whom the site has vouched. It is an element of its own, so no name can look like it.
 * @param {{ signed_on: boolean, sub: string }} author
 */
export const markOf = (author) => (author.signed_on ? [h('span', { className: 'role signed-on', title: author.sub }, text('signed-on'))] : []);

/** @param {{ user_id: number, name: string }} author */
export const nameOf = ({ user_id: user, name }) => displayName({ user, shown: name || 'Anon 0' }, text('nobody'));

/**
 * Returns the words that say whom a private message is for. They are empty for a public one.
 * @param {{ private: boolean, recipient?: string }} message
 */
export function audienceOf({ private: isPrivate, recipient }) {
  const reader = recipient ? nameOf({ user_id: 0, name: recipient }) : text('owners');
  return isPrivate ? text('private-to', isolated(reader)) : '';
}

/**
 * Only this hub's own pictures are loaded: whoever writes another address would learn who reads.
 * @type {import('../chat/view/parts.js').AddressRenderer}
 */
function renderAddress(part) {
  if (part.kind !== 'picture' || !isUploaded(part.src)) {
    return [link(part.href, 'label' in part ? part.label : part.text)];
  }
  const onThisHub = (/** @type {string} */ address) => address.slice(address.lastIndexOf('images/im/'));
  return [Object.assign(link(onThisHub(part.href), h('img', { src: onThisHub(part.src), alt: text('picture') })), { className: 'picture' })];
}

/**
 * @param {Message} message
 * @param {HTMLElement} [inPlaceOfText]
 */
export function renderMessage(message, inPlaceOfText) {
  const by = h('div', { className: 'by' }, h('b', {}, h('bdi', {}, nameOf(message))), ...markOf(message), renderTime(message.at_s, dates));
  const words = inPlaceOfText ?? renderParts(format(message.text, {}), renderAddress);
  return h('div', { className: 'message' }, avatar({ user: message.user_id, shown: message.name || 'Anon 0' }), by, words);
}

/**
 * @param {string} site
 * @param {string} forum
 */
export const forumLink = (site, forum) => h('a', { href: chatAddress(forum), target: '_blank' }, forum.replace(`${site}/`, ''));

// The elements of a message that need no forum: avatar, time and formatted text. The owners' page shows them too.

import { hueOf, initialsOf } from '../core/people.js';
import { h } from './dom.js';

/**
 * @typedef {import('../core/people.js').Person} Person
 * @typedef {import('../core/format.js').Part} Part
 * @typedef {(part: import('../core/links.js').Link | import('../core/links.js').Picture) => Node[]} AddressRenderer
 */

/** A few emoji alone are shown larger. */
const ONLY_EMOJI = /^(?:\p{Extended_Pictographic}(?:\u{FE0F}|\u{200D}|\p{Emoji_Modifier})*\s*){1,3}$/u;

/** @param {Person} person */
export function avatar(person) {
  const isKnown = person.user || person.shown !== 'Anon 0';
  const element = h('span', { className: 'avatar' });
  // As generated content, the initials are neither read out nor copied with the message.
  element.dataset.initials = isKnown ? initialsOf(person) : '?';
  element.setAttribute('aria-hidden', 'true');
  element.style.setProperty('--hue', String(hueOf(person.user)));
  return element;
}

/**
 * @param {string} href
 * @param {Node | string} content
 */
export const link = (href, content) => h('a', { href, target: '_blank', rel: 'noopener noreferrer' }, content);

/**
 * The link leads to this hub whichever host was written, so no stranger's file can look like an upload.
 * @param {import('../core/links.js').Link} part
 */
export const documentLink = ({ path = '', label }) => Object.assign(link(path, h('bdi', {}, label)), { className: 'document' });

/**
 * @param {Part[]} parts
 * @param {AddressRenderer} renderAddress
 */
export function renderParts(parts, renderAddress) {
  /** @type {(part: Part) => (Node | string)[]} */
  const render = (part) => {
    switch (part.kind) {
      case 'text':
        return [part.text];
      case 'picture':
        return renderAddress(part);
      case 'link':
        return part.path ? [documentLink(part)] : renderAddress(part);
      case 'mention':
        return [h('bdi', { className: 'mention' }, part.text)];
      default:
        return [h(part.kind, {}, ...('children' in part ? part.children.flatMap(render) : [part.text]))];
    }
  };
  const words = h('div', { className: 'words', dir: 'auto' }, ...parts.flatMap(render));
  words.classList.toggle('piled', /\p{M}{2}/u.test(words.textContent ?? ''));
  words.classList.toggle('large', ONLY_EMOJI.test(words.textContent ?? ''));
  return words;
}

/**
 * @param {number} at Seconds. Peers may say any number, and not each has a date.
 * @param {Intl.DateTimeFormat} style
 */
export function renderTime(at, style) {
  const date = new Date(Math.min(1000 * at, 2e14));
  return h('time', { dateTime: date.toISOString() }, style.format(date));
}

// The elements of one message: avatar, name, time and formatted text. It knows no list, and no action.
//
// Nothing is loaded from another server before somebody asks for it: whoever writes a picture's address would learn who reads.

import { format } from '../core/format.js';
import { isUploaded } from '../core/links.js';
import { displayName, handleOf, hueOf, initialsOf } from '../core/people.js';
import { account } from '../state/account.js';
import { onThisHub, page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { button, h, icon } from './dom.js';
import { media } from './media.js';

/** @typedef {import('../core/people.js').Person} Person */

const PLAYED = /\.(?:mp4|webm|mp3|ogg|wav)$/i;
/** A few emoji alone are shown larger. */
const ONLY_EMOJI = /^(?:\p{Extended_Pictographic}(?:\u{FE0F}|\u{200D}|\p{Emoji_Modifier})*\s*){1,3}$/u;

/** @param {Person} person */
export const nameOf = (person) => (person.user || person.shown !== 'Anon 0' ? displayName(person, text('nobody')) : text('nobody'));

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
 * The mark of an owner, a moderator or a bot. It is an element of its own, so no name can look like it.
 * @param {Person} person
 */
export function badgeOf(person) {
  const role = person.isBot ? 'bot' : site.roleOf(person.user);
  return role ? [h('span', { className: `role ${role}` }, person.isBot ? '' : icon('shield'), text(`role-${role}`))] : [];
}

export const privateLabel = () => h('span', { className: 'private' }, icon('lock'), text('private'));

/**
 * @param {string} href
 * @param {Node | string} content
 */
const link = (href, content) => h('a', { href, target: '_blank', rel: 'noopener noreferrer' }, content);

/**
 * @param {string} href
 * @param {(image: HTMLImageElement) => void} load
 */
function pictureLink(href, load) {
  const image = h('img', { alt: text('picture'), loading: 'lazy', referrerPolicy: 'no-referrer' });
  // Of a long screenshot the top is shown, and a click opens all of it.
  image.onload = () => image.classList.toggle('tall', image.naturalHeight > 2 * image.naturalWidth);
  load(image);
  return Object.assign(link(href, image), { className: 'picture' });
}

/** @param {import('../core/links.js').Picture} picture */
function renderPicture({ src, href }) {
  const reveal = button('reveal', () => {
    const shown = Object.assign(pictureLink(href, (image) => { image.src = src; }), { tabIndex: reveal.tabIndex, className: 'picture revealed' });
    reveal.replaceWith(shown);
    shown.focus();
  }, text('show-picture', new URL(src).hostname));
  if (!isUploaded(src)) {
    return reveal;
  }
  const shown = pictureLink(isUploaded(href) ? onThisHub(href).href : href, (image) => {
    image.onerror = () => shown.replaceWith(Object.assign(reveal, { tabIndex: shown.tabIndex }));
    media.showPicture(image, onThisHub(src));
  });
  return shown;
}

/**
 * @param {import('../core/format.js').Part} part
 * @returns {(Node | string)[]}
 */
function renderPart(part) {
  switch (part.kind) {
    case 'text':
      return [part.text];
    case 'picture':
      return [renderPicture(part)];
    case 'link': {
      const { host, pathname } = new URL(part.href);
      const player = host === window.location.host && PLAYED.test(pathname) ? [media.player(onThisHub(part.href))] : [];
      return [link(part.href, part.label), ...player];
    }
    case 'mention':
      return [h('bdi', { className: 'mention' }, part.text)];
    default:
      return [h(part.kind, {}, ...('children' in part ? part.children.flatMap(renderPart) : [part.text]))];
  }
}

/** @param {{ text: string, mentions: Person[] }} message */
export function renderWords(message) {
  const parts = format(message.text, { handles: [...message.mentions.map(handleOf), ...account.handles()], paymentPage: page.paymentPage });
  const words = h('div', { className: 'words', dir: 'auto' }, ...parts.flatMap(renderPart));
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

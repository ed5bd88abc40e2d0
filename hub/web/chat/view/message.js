// The elements of one message that depend on the forum: name, badge, pictures and players. It knows no list, and no action.
//
// Nothing is loaded from another server before somebody asks for it: whoever writes a picture's address would learn who reads.

import { format } from '../core/format.js';
import { isUploaded } from '../core/links.js';
import { displayName, handleOf } from '../core/people.js';
import { account } from '../state/account.js';
import { onThisHub, page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { button, h, icon, isolated } from './dom.js';
import { media } from './media.js';
import { awaitPicture } from './offline.js';
import { link, renderParts } from './parts.js';

/** @typedef {import('../core/people.js').Person} Person */

const PLAYED = /\.(?:mp4|webm|mp3|ogg|wav)$/i;

/** @param {Person} person */
export const nameOf = (person) => (person.user || person.shown !== 'Anon 0' ? displayName(person, text('nobody')) : text('nobody'));

/**
 * The mark of an owner, a moderator or a bot. It is an element of its own, so no name can look like it.
 * @param {Person} person
 */
export function badgeOf(person) {
  const role = person.isBot ? 'bot' : site.roleOf(person.user);
  return role ? [h('span', { className: `role ${role}` }, person.isBot ? '' : icon('shield'), text(`role-${role}`))] : [];
}

/**
 * Returns whom a private message is for, or nothing if that is not known.
 * @param {import('../core/timeline.js').Message} message
 */
export const recipientName = ({ recipient, isToStaff }) => (isToStaff ? text('owners') : recipient && nameOf(recipient));

/** @param {string} [name] This is the recipient's name, if it is known. */
export const privateLabel = (name) => h('span', { className: 'private' }, icon('lock'), name ? text('private-to', isolated(name)) : text('private'));

export const noteLabel = () => h('span', { className: 'private' }, icon('lock'), text('note'));

/**
 * Returns the label that says who reads a private message.
 * @param {import('../core/timeline.js').Message} message
 */
export const audienceLabel = (message) => (message.isNote ? noteLabel() : privateLabel(recipientName(message)));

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
    const giveUp = () => shown.replaceWith(Object.assign(reveal, { tabIndex: shown.tabIndex }));
    image.onerror = async () => {
      image.onerror = giveUp;
      if (await awaitPicture(shown, onThisHub(src))) {
        image.src = onThisHub(src).href;
      } else {
        giveUp();
      }
    };
    media.showPicture(image, onThisHub(src));
  });
  return shown;
}

/** @param {import('../core/links.js').Link | import('../core/links.js').Picture} part */
function renderAddress(part) {
  if (part.kind === 'picture') {
    return [renderPicture(part)];
  }
  const { host, pathname } = new URL(part.href);
  const player = host === window.location.host && PLAYED.test(pathname) ? [media.player(onThisHub(part.href))] : [];
  return [link(part.href, part.label), ...player];
}

/** @param {{ text: string, mentions: Person[] }} message */
export function renderWords(message) {
  const context = { handles: [...message.mentions.map(handleOf), ...account.handles()], paymentPage: page.paymentPage };
  return renderParts(format(message.text, context), renderAddress);
}

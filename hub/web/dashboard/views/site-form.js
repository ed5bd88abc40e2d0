// Creates a site, and shows its owner's password or link, and its snippet.
import { h, inputById } from '../../chat/view/dom.js';
import { orderSite } from '../api.js';
import { remember } from '../memory.js';
import { changed, publicUrl } from '../state.js';
import { copyField, externalLink, onSubmit, showResult } from '../widgets.js';
import { isolated } from '../words.js';

/** @typedef {import('../types.js').Site} Site */

/** @type {Site | null} */
let newest = null;

/** Gives the site that was created last on this page. */
export const newestSite = () => newest;

/** @param {Site} site */
export function snippetOf(site) {
  return [
    h('p', {}, `Paste this into each page of ${isolated(site.name)} that should show the chat, just before `, h('code', {}, '</body>'), '.'),
    copyField('Snippet', site.embed, () => remember(`snippet-${site.id}`)),
  ];
}

/**
 * Returns a link to the owners' page, which gets the new owner's password from this window. No address or history has it that way.
 * @param {string} address
 * @param {{ email: string, password: string }} credentials
 */
function logInLink(address, credentials) {
  const link = h('a', { className: 'button', href: address, target: '_blank' }, 'Open it as its owner');
  link.onclick = (event) => {
    event.preventDefault();
    const opened = window.open(address);
    const { origin } = new URL(address);
    const isAsked = (/** @type {MessageEvent} */ message) => message.source === opened && message.data === 'loop-sites/welcome';
    // `sites/handover.js` is the other side of this.
    window.addEventListener('message', (message) => isAsked(message) && opened?.postMessage(credentials, origin));
  };
  return link;
}

onSubmit('site-form', async (form) => {
  const owner = inputById('site-owner').value.trim();
  const website = inputById('site-origin').value.trim();
  /** @type {{ site: Site, password: string | null, link: string | null }} */
  const { site, password, link } = await orderSite({
    name: inputById('site-name').value.trim(),
    owner,
    origin: website,
    desk: inputById('site-desk').checked,
  });

  const address = `${publicUrl()}/sites`;
  /** @type {Node[]} */
  const content = [h('p', {}, 'Its owner manages it at ', externalLink(address, address), ', and logs in as ', h('bdi', {}, owner), '.')];
  if (site.origins.length) content.push(h('p', {}, `Only these websites may show its chat: ${site.origins.join(', ')}.`));
  if (password) {
    content.push(copyField('Owner’s password', password), h('p', {}, 'Save this password or pass it on now. It is shown only once.'));
    content.push(logInLink(`${address}#${site.id}/welcome`, { email: owner, password }));
  } else if (link) {
    content.push(h('p', {}, 'The site has no owner until they follow this link. There they log in, or choose a password.'));
    content.push(copyField('Owner’s link', link), h('p', {}, 'Pass it on now. It is shown only once, and works once, within a week.'));
  } else {
    content.push(h('p', {}, 'This address has a confirmed account, whose password stays the same.'));
  }

  const secret = password ? 'password' : link && 'link';
  const close = secret ? `I have saved the ${secret}` : 'Close';
  showResult(form, { title: `${isolated(site.name)} is ready`, close, isSecret: Boolean(secret) }, content);
  newest = site;
  changed();
});

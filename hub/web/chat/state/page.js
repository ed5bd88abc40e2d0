// What the hub has written into the page: its forum, its texts, and the form that AtomJump's scripts know.

import { lifetime } from './lifetime.js';




/**
 * @typedef {object} Variables
 * @property {{ uniqueFeedbackId: string, myMachineUser: string }} ajFeedback
 * @property {string} var_title
 * @property {boolean} granted
 * @property {boolean} hasOwners
 * @property {boolean} isAssisted
 * @property {boolean} hasPaymentPage
 * @property {Record<string, string>} texts
 */

/** @type {(source: Document) => Variables} */
const variablesOf = (source) => JSON.parse(source.getElementById('page-variables')?.textContent ?? '');
const variables = variablesOf(document);

/** @type {{ color?: string, theme?: string, logo?: string, opens_at_s?: number, closed_notice?: string }} This is `Appearance` of `sites.proto`. */
export const appearance = JSON.parse(document.getElementById('appearance')?.textContent ?? '{}');

export const form = /** @type {HTMLFormElement} */ (document.getElementById('shout-form'));

/** The token of single sign-on, that of a link in a mail and a desk's pass stand behind the `#`, which no server sees. */
const secrets = new URLSearchParams(window.location.hash.slice(1));

/**
 * Returns whom a token names. The result is unverified, and serves only to recognise a token of the same person.
 * @param {string} token
 */
export function subjectOf(token) {
  try {
    return String(JSON.parse(atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/'))).sub);
  } catch {
    return '';
  }
}

export const page = {
  forum: variables.ajFeedback.uniqueFeedbackId,
  site: variables.ajFeedback.myMachineUser,
  title: variables.var_title,
  isLocked: !variables.granted,
  hasOwners: variables.hasOwners,
  isAssisted: variables.isAssisted,
  paymentPage: variables.hasPaymentPage ? new URL('p2p-payment.php', window.location.href).href : '',
  isFramed: window.parent !== window,
  language: variables.texts.code,
  options: new URLSearchParams(window.location.search),
  /** The site in which the embed line means its forum to be; empty: it states none. */
  statedSite: new URLSearchParams(window.location.search).get('site')?.replace(/[^!-~]/g, '?') ?? '',
  token: secrets.get('token') ?? '',
  resumeToken: secrets.get('resume') ?? '',
  /** What the widget has kept of a guest at this desk. */
  pass: secrets.get('pass') ?? '',
  /** Where the visitor's conversation is, by a link or by the widget: in an `account`, or behind the `site`'s own login. */
  login: secrets.get('login') ?? '',
  /** Whom the page's token names; empty: nobody. */
  subject: /** @type {string} */ (lifetime.handover.subject ?? subjectOf(secrets.get('token') ?? '')),
};

/** Takes the secrets out of the page's address, so that no later run or reload uses them. */
export function dropSecrets(keepsToken = true) {
  const { pathname, search } = window.location;
  window.history.replaceState(null, '', pathname + search + (keepsToken && page.token ? `#token=${page.token}` : ''));
}

/** A forum gets its title with its first message, and only its page tells it. Empty: the hub has not answered. */
export async function fetchTitle() {
  try {
    const markup = await (await fetch(window.location.href, { cache: 'no-store' })).text();
    return variablesOf(new DOMParser().parseFromString(markup, 'text/html')).var_title;
  } catch {
    return '';
  }
}

/** @param {string} name */
export const field = (name) => /** @type {HTMLInputElement} */ (form.elements.namedItem(name));

// The hub has filled these in from the cookies of the page's first person.
if (!lifetime.isFirst) {
  ['your_name', 'email', 'ses'].forEach((name) => { field(name).value = ''; });
}
// Links in mails keep a query only if the widget has found it fit for others to see.
if (page.options.get('canonical')) {
  field('clientremoteurl').value = `${page.options.get('canonical')}#canonical`;
}
// The hub lets no visitor claim a forum that was begun inside another page, even if that page has not said which one it is.
if (page.isFramed) {
  field('clientremoteurl').value ||= 'about:blank';
}

/** This is the URL below which this server's own pages are. A proxy may show them in a folder of a website. */
const ownFolder = () => new URL('.', window.location.href).href.replace(/\/api\/$/, '/');

/** Returns whether the chat is shown by another website than this server. */
export const isOnWebsite = () => !`${field('clientremoteurl').value || window.location.href}/`.startsWith(ownFolder());

/**
 * The form's fields, some with other values.
 * @param {Record<string, string>} values
 * @returns {[string, string][]}
 */
export function formFields(values) {
  /** @type {Record<string, unknown>} */
  const all = { ...Object.fromEntries(new FormData(form)), whisper_site: page.site || 'site', lang: page.language, ...values };
  // An owner by a claim gets a message to the owners only if it says that it was written on this server's own page.
  if (all.whisper_to === all.whisper_site) {
    all.clientremoteurl ||= ownFolder();
  }
  return Object.entries(all).map(([name, value]) => [name, String(value)]);
}

/**
 * The page's text of that name, with `{}` replaced.
 * @param {string} name
 * @param {string | number} [value]
 */
export const text = (name, value = '') => variables.texts[name].replace('{}', () => String(value));

/**
 * A path as hubs know it: without the folder under which a proxy shows this one.
 * @param {string} path
 */
export function withoutFolder(path) {
  const folder = window.location.pathname.replace(/(\/api)?\/[^/]*$/, '');
  return path.startsWith(`${folder}/`) ? path.slice(folder.length) : path;
}

/**
 * The same file on the hub that served this page: the one that took it may be gone.
 * @param {string} address
 */
export function onThisHub(address) {
  // By itself, a path that begins with `//` names another host.
  return new URL(window.location.origin + new URL(address, window.location.href).pathname);
}

/**
 * Tells the page around this one. That may be any site, so it learns nothing that lets it read or write for the visitor. Only a desk's pass
 * does that, and a hub gives one only where none but the desk's own pages can frame the chat.
 * @param {object} news
 */
export function tellParent(news) {
  if (page.isFramed && !lifetime.hasEnded()) {
    window.parent.postMessage(news, '*');
  }
}

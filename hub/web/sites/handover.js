// Takes a new owner's address and password from the dashboard that has opened this page.

import { later, listen } from '../chat/state/lifetime.js';
import { isolated } from '../chat/view/dom.js';
import { text } from './texts.js';

/** @typedef {{ email: string, password: string }} Credentials */

const ANSWERED_WITHIN_MS = 5000;
const LOOPBACK = ['localhost', '127.0.0.1', '[::1]'];

/** @returns {Promise<MessageEvent | null>} */
function askOpener() {
  return new Promise((resolve) => {
    listen(window, 'message', (message) => message.source === window.opener && message.data?.password && resolve(message));
    window.opener.postMessage('loop-sites/welcome', '*');
    later(resolve, ANSWERED_WITHIN_MS, null);
  });
}

/**
 * Resolves with the credentials with which the page is to log in, if there are any.
 * @param {() => Promise<string>} loggedInAs
 * @returns {Promise<Credentials | null>}
 */
export async function takeHandover(loggedInAs) {
  const site = /^#(\w+)\/welcome$/.exec(window.location.hash)?.[1];
  if (!site) {
    return null;
  }
  // This may end the run, and then the next one still finds the address as it was.
  const current = await loggedInAs();
  window.history.replaceState(null, '', `#${site}`);
  const message = window.opener && await askOpener();
  if (!message) {
    return null;
  }

  // Any page can open this one and offer an account of its own. One on this server or on this machine is no stranger's.
  const { hostname, protocol } = new URL(message.origin === 'null' ? 'about:blank' : message.origin);
  const isTrusted = LOOPBACK.includes(hostname) || (hostname === window.location.hostname && protocol === window.location.protocol);
  const credentials = { email: String(message.data.email), password: String(message.data.password) };
  const needsNoQuestion = isTrusted && !current;
  return needsNoQuestion || window.confirm(text('log-in-question', isolated(credentials.email))) ? credentials : null;
}

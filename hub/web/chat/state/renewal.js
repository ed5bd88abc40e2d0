// Renews the session of single sign-on with the tokens that the website gives its widget later on.

import { isRetryable, nextPause } from '../core/retry.js';
import { account } from './account.js';
import { get, identity } from './api.js';
import { later, listen } from './lifetime.js';
import { page, subjectOf, tellParent } from './page.js';
import { site } from './site.js';

/**
 * Shows the page's token to the hub, until that has answered or a newer token has come.
 * @param {number} pauseMs
 */
async function renew(pauseMs = 0) {
  const { token } = page;
  const answer = await site.showToken();
  if (answer?.value) {
    await account.refresh();
  } else if (answer && isRetryable(answer.status)) {
    const next = nextPause(pauseMs, answer.waitSeconds);
    later(() => token === page.token && renew(next), next);
  }
}

/** @param {string} token */
function take(token) {
  if (token === page.token || !page.subject || subjectOf(token) !== page.subject) {
    return;
  }
  // A reload of this frame must not go back to the old token.
  const secrets = new URLSearchParams(window.location.hash.slice(1));
  secrets.set('token', token);
  window.history.replaceState(null, '', `#${secrets}`);
  page.token = token;
  if (site.signInError) {
    window.location.reload();
  } else {
    renew();
  }
}

/** Listens to the widget from now on. Returns a function that the page calls when it has tried its first token. */
export function followTokens() {
  let begin = () => {};
  const begun = new Promise((resolve) => { begin = () => resolve(undefined); });
  listen(window, 'message', ({ source, data }) => {
    if (source === window.parent && typeof data?.token === 'string') {
      begun.then(() => take(data.token));
    }
  });
  return begin;
}

/** Signs on for a widget whose chat is closed, and tells it the key with which its badge counts. */
export async function renewForBadge() {
  await site.signIn();
  const now = String(Math.floor(Date.now() / 1000));
  const counted = site.signInError || site.hasSignOnEnded ? null : await get('unread', [...identity(), ['after', '0'], ['at', now]]);
  tellParent({ reader: counted?.value?.reader ?? '' });
}

// Logs this browser out, also while the hub is down. `hub/edge/src/dashboard/door.rs` explains the cookie that is set here.
import { body, byId, h } from '../chat/view/dom.js';
import { showsSecret } from './widgets.js';

const MARK = `${body.dataset.logoutMark}=1`;
/** The mark must outlast every login, also in a tab that sleeps for days. */
const MARK_SECONDS = 30 * 86_400;
const CHECK_MS = 250;

export const isLoggedOut = () => !body.isConnected;

export const openLoginPage = () => location.replace('login');

/** Replaces the whole dashboard by a sentence, once this tab or another one has set the mark. */
function followMark() {
  if (isLoggedOut() || !document.cookie.split('; ').includes(MARK)) return;

  // A backup that is on its way must not be saved for the next person.
  window.stop();
  const { content } = /** @type {HTMLTemplateElement} */ (byId('logged-out'));
  body.replaceWith(h('body', {}, content));
  document.title = 'Logged out · loop-server-p2p';
  history.replaceState(null, '', location.pathname);
  document.querySelector('h1')?.focus();
}

byId('logout').onsubmit = async (event) => {
  event.preventDefault();
  if (showsSecret() && !confirm('The password, key or invitation on this page cannot be shown again. Log out anyway?')) return;

  document.cookie = `${MARK}; Max-Age=${MARK_SECONDS}; SameSite=Lax`;
  followMark();
  const answer = await fetch('logout', { method: 'POST', redirect: 'manual' }).catch(() => null);
  if (answer?.type === 'opaqueredirect') openLoginPage();
};

// Not all browsers report a change of a cookie, and the other tab may show another hub of the cluster.
setInterval(followMark, CHECK_MS);
document.addEventListener('visibilitychange', followMark);
window.addEventListener('pageshow', followMark);

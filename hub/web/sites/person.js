// Knows who is logged in, and replaces the page's run when that changes. No view has to forget them, as `chat/state/lifetime.js` explains.

import { isMadeUp } from '../chat/core/people.js';
import { endSession, forgetOrdinaryPerson, hasLeftElsewhere, hasUnsent, isSessionChanging, logoutKeys, newSession, PERSONAL, verdictOn, whileSessionChanges } from '../chat/state/departure.js';
import { lifetime, listen, sleep } from '../chat/state/lifetime.js';
import { store } from '../chat/state/store.js';
import { byId } from '../chat/view/dom.js';
import { adoptSession, continueSession, currentSession, insistOnUser, script, sessionRefused } from './api.js';
import { language, text } from './texts.js';
import { hasUnsaved } from './unsaved.js';

/**
 * @typedef {{ user: number, email: string, name: string }} Profile An empty address: nobody is logged in. An empty name: they have given none.
 * @typedef {{ user: number | null, email: string, name: string, ended?: boolean, logout_key?: string }} Standing The hub's answer to `session`.
 * @typedef {object} Handover One run tells this to the next.
 * @property {string} [said] The page shows this sentence.
 * @property {boolean} [isLoggedOut] Nobody is logged in, so the page shows its login form without asking the hub.
 * @property {import('./handover.js').Credentials} [credentials] The dashboard has passed these on, and the page has logged in with them.
 */

const CHECK_AGAIN_MS = 1000;

/** @type {Standing | null} */
let standing = null;

/** Removes the frames of chats. Each stores its draft as it goes, which must not bring back anything of a person who is forgotten. */
function closeChats() {
  const before = store.names(PERSONAL);
  byId('panel').replaceChildren();
  store.names(PERSONAL).filter((name) => !before.includes(name)).forEach((name) => store.set(name, null));
}

/**
 * Forgets the person, in the storage too, and begins anew.
 * @param {string} [session] The browser goes on in this session, to which somebody else is logged in.
 * @param {Handover} [handover]
 */
function leave(session, handover = {}) {
  // By then the storage may have the next person's drafts.
  const isForgotten = hasLeftElsewhere();
  const wasLoggedIn = person.user || (!isForgotten && store.get('account'));
  const hasLost = hasUnsaved() || (isForgotten ? person.hasWaitingAnswers : hasUnsent(''));
  closeChats();
  if (!isForgotten) {
    forgetOrdinaryPerson(session ?? newSession());
  }
  if (person.user && !handover.credentials) {
    // The address names their site and conversation.
    window.history.replaceState(null, '', window.location.pathname + window.location.search);
  }

  const isLoggedOut = !session && !store.get('account');
  const said = [handover.said, wasLoggedIn && isLoggedOut && text('logged-out'), hasLost && text('unsent-lost')].filter(Boolean).join(' ');
  lifetime.restart({ ...handover, said, isLoggedOut });
}

/** Returns whom the page expects in its session. It tells no guest from another. */
function expectedIdentity() {
  // Whoever was logged in here may have left while no page was open.
  const user = standing ? person.user : store.get('account');
  return standing || user ? { user, email: Boolean(user) } : null;
}

/**
 * @param {Standing} now
 * @returns {Profile}
 */
function take(now) {
  standing = now;
  logoutKeys.set(currentSession(), now.logout_key);
  // Hubs refuse writes in a session that has ended.
  if (now.ended) {
    continueSession(newSession());
  }
  if (now.email) {
    person.user = Number(now.user);
    insistOnUser(person.user);
    store.set('account', person.user);
  }
  return { user: Number(now.user), email: now.email, name: isMadeUp(now.name) ? '' : now.name };
}

/**
 * Asks the hub who is logged in. If that is not the person of this run, the run ends, and the promise never settles.
 * @returns {Promise<Profile>}
 */
export async function fetchProfile() {
  const asked = currentSession();
  const now = JSON.parse(await script('session', {}));
  // A page that has slept may not have heard yet of a new password on another one.
  adoptSession();
  if (asked !== currentSession()) {
    return fetchProfile();
  }

  const verdict = verdictOn(now, expectedIdentity(), now.ended ? asked : '');
  if (hasLeftElsewhere()) {
    leave();
  } else if (verdict === 'stays') {
    return take(now);
  } else if (isSessionChanging()) {
    // The page that changes the session is about to store the new one.
  } else if (verdict === 'leaves') {
    leave(now.email ? asked : undefined);
  } else {
    lifetime.restart();
  }
  await sleep(CHECK_AGAIN_MS);
  return fetchProfile();
}

/**
 * Sends one of the forms that have a password. The hub then gives the session a new id.
 * @param {Record<string, string>} fields
 */
export const sendPassword = (fields) => whileSessionChanges(() => script('confirm.php', { ...fields, lang: language }));

export const person = {
  handover: /** @type {Handover} */ (lifetime.handover),
  /** This user is logged in. It is 0 if nobody is, or the hub has not said it yet. */
  user: 0,
  /** The outbox keeps this up to date, because another page may empty the storage when it finds that the session has ended. */
  hasWaitingAnswers: false,

  /** Ends the run if the session has ended. A check that fails is repeated when the hub is back. */
  check: () => fetchProfile().catch(() => {}),

  /**
   * Begins anew after a login on this page. Whoever has used this browser before, also as a guest, is forgotten.
   * @param {string} email
   * @param {Handover} handover
   */
  enter(email, handover) {
    if (email.toLowerCase() === standing?.email) {
      lifetime.restart(handover);
    } else {
      leave(currentSession(), handover);
    }
  },

  /** Logs this browser out at once. The hub hears of it as soon as it can. */
  logOut() {
    endSession(currentSession());
    leave();
  },
};

function followOtherPages() {
  if (hasLeftElsewhere()) {
    leave();
  } else if (adoptSession()) {
    person.check();
  }
}

sessionRefused.on(person.check);
listen(window, 'storage', followOtherPages);
// A page that the browser has kept for its back button has missed the events of the storage.
listen(window, 'pageshow', followOtherPages);

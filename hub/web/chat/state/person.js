// Replaces the chat's run when its person changes. Nothing else is needed to forget them in the page, as `lifetime.js` explains.

import { Signal } from '../core/signal.js';
import { adoptSession, signedInSite } from './api.js';
import { forgetInForums, forgetOrdinaryPerson, hasLeftElsewhere, hasUnsent, newSession } from './departure.js';
import { lifetime, listen } from './lifetime.js';
import { dropSecrets, page, tellParent, text } from './page.js';
import { store } from './store.js';

/**
 * @typedef {object} Handover One run tells this to the next.
 * @property {string} [said] The page shows this sentence.
 * @property {boolean} [isInSettings] It does so in the settings, which stay open.
 * @property {string} [newAddress] A login has just opened an account with this address.
 * @property {string} [mistyped] The person has logged out of that account, to correct this address.
 * @property {import('./failover.js').Unsent | null} [brought] This was not sent yet, on another hub's page or in the previous run.
 * @property {File[]} [files] These pictures were on their way.
 * @property {string} [guestName] The person had this name before they logged in.
 * @property {string} [subject] This and the next two continue a session of single sign-on.
 * @property {string} [site]
 * @property {string} [token] The hub has seen this token already.
 */

/** Returns whether another page of this browser has forgotten this page's person. */
const isForgotten = () => (signedInSite() ? store.get(`subject/${signedInSite()}`) !== page.subject : !page.subject && hasLeftElsewhere());

/** Returns what continues the page's single sign-on, if it has one. */
const signOn = () => ({ subject: page.subject, site: signedInSite(), token: person.shownToken });

/** @param {Handover} handover */
function startWithoutPerson(handover) {
  // Without its token, the page is not signed on again after somebody else has been.
  dropSecrets(Boolean(handover.site));
  tellParent({ left: page.subject });
  lifetime.restart({ said: text('logged-out'), ...handover });
}

export const person = {
  handover: /** @type {Handover} */ (lifetime.handover),
  /** @type {Signal<Handover>} The same human goes on in the next run, so views store what they hold, or hand it over. */
  changing: new Signal(),
  /** The hub has answered this token of single sign-on. */
  shownToken: '',

  /**
   * Begins anew for the same human, whose drafts and outbox stay.
   * @param {Handover} [handover]
   */
  change(handover = {}) {
    person.changing.emit(handover);
    lifetime.restart({ ...signOn(), ...handover });
  },

  /**
   * Forgets the person, in the storage too, and begins anew.
   * @param {Handover} handover
   * @param {string} session The browser goes on in this session.
   */
  leave(handover, session = newSession()) {
    // By now the storage may have the next person's drafts.
    if (isForgotten()) {
      startWithoutPerson(handover);
      return;
    }
    const said = [handover.said ?? text('logged-out'), hasUnsent(page.subject) && text('unsent-lost')].filter(Boolean).join(' ');
    if (page.subject) {
      forgetInForums(page.subject);
      store.set(`session/${signedInSite()}`, session);
      store.set('user', null);
    } else {
      forgetOrdinaryPerson(session);
    }
    startWithoutPerson({ ...signOn(), ...handover, said });
  },
};

// A page that the browser has kept for its back button has missed the events of the storage.
for (const type of /** @type {const} */ (['storage', 'pageshow'])) {
  listen(window, type, () => (isForgotten() ? startWithoutPerson({}) : adoptSession()));
}

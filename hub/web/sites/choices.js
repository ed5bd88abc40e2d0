// Keeps what somebody has chosen for this page in this browser. It outlasts a logout, so it has nobody's name or address.

import { Store } from '../chat/state/store.js';

export const choices = new Store('loop-sites/');

/**
 * Hubs do not know who has chosen a password, so only this browser remembers it. A checksum of 16 bits does not give the address away.
 * @param {string} email
 */
function ownPasswordName(email) {
  const checksum = new TextEncoder().encode(email.toLowerCase()).reduce((sum, byte) => (31 * sum + byte) % 2 ** 16, 0);
  return `chose-password/${checksum}`;
}

/** @param {string} email */
export const hasOwnPassword = (email) => Boolean(choices.get(ownPasswordName(email)));

/** @param {string} email */
export const noteOwnPassword = (email) => choices.set(ownPasswordName(email), true);

// Release 1.0.0 has stored the addresses themselves.
for (const name of choices.names(/^own-password\//)) {
  noteOwnPassword(name.slice('own-password/'.length));
  choices.set(name, null);
}

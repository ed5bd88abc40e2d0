// Reads the invitation whose link has led to this page, and accepts it.

import { isolated } from '../chat/view/dom.js';
import { ask, isRefusal } from './api.js';
import { text } from './texts.js';

/**
 * @typedef {object} Invitation
 * @property {string} place This is the id of a site, or the key of a forum.
 * @property {string} token
 * @property {string} owner The operator has named this address. It is empty in an invitation for a moderator.
 */

const CONFLICT = 409;

/** @returns {Invitation | null} */
export function invitation() {
  const [, place, token, hex = ''] = /^#join=(\w+)\.([^\W_]+(?:_(\w+))?)/.exec(window.location.hash) ?? [];
  if (!place) {
    return null;
  }
  const bytes = Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  return { place, token, owner: new TextDecoder().decode(bytes) };
}

/**
 * Accepts an invitation for the account that is logged in. Resolves with what the page then says, which is empty if the person declines.
 * @param {Invitation} invitation
 * @param {string} email This is the account's address.
 */
export async function accept({ place, token, owner }, email) {
  // An operator who tries the link must not take the site by mistake.
  if (owner && owner !== email && !window.confirm(text('own-question', isolated(email)))) {
    return '';
  }
  const { sites: [joined] } = await ask(place, { accept_invitation: { token } });
  if (owner) {
    return text('owned');
  }
  return joined.role === 'owner' ? text('own-invitation') : text('joined', joined.settings.name);
}

/**
 * Accepts an owner's invitation with a new account. Resolves with false if the owner leaves the address to the account that has it.
 * @param {Invitation} invitation
 * @param {string} password
 */
export async function acceptWithNewAccount({ place, token, owner }, password) {
  try {
    await ask(place, { accept_invitation: { token, password } });
  } catch (error) {
    if (!isRefusal(error) || error.status !== CONFLICT) {
      throw error;
    }
    if (!window.confirm(text('take-address-question', isolated(owner)))) {
      return false;
    }
    await ask(place, { accept_invitation: { token, password, replace_account: true } });
  }
  return true;
}

// Lets a forum's owner, who writes to somebody privately, decide whether that person reads what is written to the owners.
// A site has moderators for that.

import { userOf } from '../core/retry.js';
import { account } from '../state/account.js';
import { identity, post, refusalOf } from '../state/api.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { byId } from './dom.js';

/** @typedef {{ address: string, name: string }} Recipient */

/** The hub takes a list with nobody in it for none, so this one is in each. */
const NOBODY = '0.0.0.0:4294967295';

const line = byId('colleague');
const [toggle, said] = /** @type {[HTMLButtonElement, HTMLElement]} */ ([...line.children]);

/** @type {Recipient | null} */
let person = null;
let isReader = false;
/** Whoever is taken out is not let in again, so that needs a second press. */
let isAsked = false;

/**
 * The addresses of those who read it now; `null` if the hub does not say, and then the line tells why.
 * @param {Recipient} about
 * @returns {Promise<string[] | null>}
 */
async function readers(about) {
  const answer = await post('confirm.php', [['usercode', 'true'], ...identity()]);
  const all = answer.value ? String(answer.value.layerUsers).split(',').filter(Boolean) : null;
  if (person === about) {
    [isReader, isAsked] = [Boolean(all?.some((one) => userOf(one) === userOf(about.address))), false];
    toggle.textContent = text(isReader ? 'colleague-out' : 'colleague-in', about.name);
    said.textContent = all ? '' : refusalOf(answer);
    [line.hidden, toggle.hidden] = [false, !all];
  }
  return all;
}

/** @param {Recipient} about */
async function change(about) {
  const wasReader = isReader;
  const others = (await readers(about))?.filter((one) => userOf(one) !== userOf(about.address));
  if (others) {
    const error = await account.change([['users', [NOBODY, ...others, ...(wasReader ? [] : [about.address])].join(',')]]);
    if (await readers(about) && person === about && isReader === wasReader) {
      said.textContent = error || text('colleague-refused', about.name);
    }
  }
}

toggle.addEventListener('click', async () => {
  if (isReader && !isAsked) {
    isAsked = true;
    toggle.textContent = text('colleague-out-really');
  } else if (person) {
    toggle.disabled = true;
    await change(person);
    toggle.disabled = false;
  }
});

/** @param {Recipient | null} recipient Whom messages are for from now on. */
export function offerColleague(recipient) {
  person = recipient;
  line.hidden = true;
  if (recipient && recipient.address !== page.site && userOf(recipient.address) > 0 && account.standing?.owner && !site.status.site) {
    readers(recipient);
  }
}

// The inbox's dialog for a ban. It has the choices that the shield has in the chat.

import { BAN_SECONDS } from '../chat/core/bans.js';
import { h } from '../chat/view/dom.js';
import { ask } from './api.js';
import { closeDialog, openDialog } from './dialog.js';
import { button, checkbox, field, hint, line } from './dom.js';
import { nameOf } from './messages.js';
import { lasting, text } from './texts.js';

/**
 * This is `UserInfo` of `sites.proto`. An *alias* is a guest at the same network address who may be the same person.
 * @typedef {{ neighbours: number, aliases: number, alias_ids: number[], alias_names: string[], is_address_shared: boolean }} UserInfo
 * @typedef {(name: string, action: () => object) => HTMLElement} Choice It makes a button with the text of that name.
 */

function lengthSelect() {
  const select = h('select', {}, ...BAN_SECONDS.map((seconds) => new Option(lasting(seconds), String(seconds))), new Option(text('for-good'), '0'));
  // A ban is permanent only if somebody chooses that.
  select.value = String(BAN_SECONDS.at(-1));
  return select;
}

/**
 * Says whom else a ban of the address would cover.
 * @param {UserInfo} info
 */
function addressHints({ neighbours, aliases, is_address_shared: isShared }) {
  const others = neighbours + aliases;
  return [...(others ? [hint(`${text('address-neighbours', others)}.`)] : []), ...(isShared ? [hint(text('address-shared'))] : [])];
}

/**
 * @param {number} user
 * @param {UserInfo} info
 * @param {Choice} choice
 */
function choicesForPerson(user, info, choice) {
  const length = lengthSelect();
  const withAddress = checkbox(true);
  const withAliases = checkbox(false);
  const aliases = `${info.alias_ids.length} (${info.alias_names.join(', ')}).`;
  const ban = () => ({ user_id: user, seconds: Number(length.value), address: withAddress.checked });
  const deletion = () => ({ user_id: user, also_user_ids: withAliases.checked ? info.alias_ids : [] });
  return [
    field('ban-length', length),
    field('with-address', withAddress),
    ...addressHints(info),
    ...(info.alias_ids.length ? [h('label', {}, withAliases, text('covers-aliases', aliases))] : []),
    line(
      choice('ban', () => ({ ban: ban() })),
      choice('mute', () => ({ ban: { ...ban(), mute: true } })),
      choice('ban-and-delete', () => ({ ban: { ...ban(), ...deletion(), delete_messages: true } })),
      choice('delete-all', () => ({ delete_messages: deletion() })),
    ),
    hint(text('ban-hint')),
  ];
}

/** @param {Choice} choice */
function choicesForRobots(choice) {
  const length = lengthSelect();
  const ban = choice('ban-robots', () => ({ ban: { user_id: 0, seconds: Number(length.value) } }));
  return [field('ban-length', length), line(ban, choice('delete-robots', () => ({ delete_messages: { user_id: 0 } })))];
}

/**
 * @param {string} site
 * @param {{ user_id: number, name: string }} author User 0 stands for all robots, so the buttons must say that.
 * @param {() => Promise<void>} done
 */
export function banButton(site, author, done) {
  const user = author.user_id;

  /** @type {Choice} */
  const choice = (name, action) => button(text(name), async () => {
    const { pending } = await ask(site, action());
    closeDialog();
    await done();
    return text(pending ? 'still-deleting' : 'done');
  }, 'danger');

  return button(`${text(user ? 'ban' : 'ban-robots')}…`, async () => {
    if (user) {
      const { user: info } = await ask(site, { show_user: { user_id: user } });
      openDialog(nameOf(author), ...choicesForPerson(user, info, choice));
    } else {
      openDialog(text('ban-robots'), ...choicesForRobots(choice));
    }
  }, 'danger');
}

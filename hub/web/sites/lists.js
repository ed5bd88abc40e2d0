// A site's lists: its forums, members and bans.

import { h, isolated } from '../chat/view/dom.js';
import { ask } from './api.js';
import { button, card, danger, hint, line, onSubmit, paged } from './dom.js';
import { forumLink, nameOf } from './messages.js';
import { subscribersForm } from './subscribers.js';
import { language, text, when } from './texts.js';

/** @typedef {import('./api.js').Panel} Panel */
/**
 * An imported forum has no name, and so no address, until somebody writes there.
 * @typedef {{ name: string, title: string, forum_id: number, active_at_s: number }} Forum
 */

/** @type {Panel} */
export async function forums(site, redraw) {
  const move = (/** @type {string} */ action, /** @type {string} */ forum) => ask(site.id, { [action]: {} }, forum).then(redraw);
  const isOwner = site.role === 'owner';
  const render = (/** @type {Forum} */ { name, title, forum_id: id, active_at_s: at }) => {
    const key = name || `f${id}`;
    const label = name.replace(`${site.id}/`, '') || title || key;
    return [
      name ? forumLink(site.id, name) : h('bdi', {}, label),
      hint(at ? text('last-message', when(at)) : text(name ? 'forums-empty' : 'forum-imported')),
      ...(isOwner ? [subscribersForm(site.id, key, label)] : []),
      ...(isOwner && name && !name.startsWith(`${site.id}/`) ? [line(button(text('move-out'), () => move('remove_forum', name)))] : []),
    ];
  };
  const list = await paged(site.id, 'forums', text('forums-empty'), render);
  const prefixes = new Intl.ListFormat(language, { type: 'disjunction' }).format(site.prefixes.map(isolated));
  const input = h('input', { required: true, ariaLabel: text('move-name') });
  const add = onSubmit(h('form', { name: 'move' }, hint(text('move-hint')), line(input, h('button', {}, text('move')))), () => move('add_forum', input.value.trim()));
  return [card('', ...(isOwner && prefixes ? [hint(text('prefixes', prefixes))] : []), ...list), ...(isOwner ? [card('move-title', add)] : [])];
}

/** @type {Panel} */
export async function members(site, redraw) {
  const render = (/** @type {{ user_id: number, name: string, sub?: string }} */ member) => [
    h('b', { dir: 'auto' }, nameOf(member)),
    ...(member.sub ? [h('p', { className: 'hint' }, `${text('customer-id')} `, h('code', {}, member.sub))] : []),
    line(danger(text('remove'), () => text('remove-member-question', isolated(nameOf(member))),
      () => ask(site.id, { remove_member: { user_id: member.user_id } }).then(redraw))),
  ];
  return [card('', hint(text('members-hint')), ...await paged(site.id, 'members', text('members-empty'), render))];
}

/** @type {Panel} */
export async function bans(site, redraw) {
  const render = (/** @type {{ user_id: number, name: string, mute: boolean, address: boolean, until_s: number }} */ ban) => [
    h('b', { dir: 'auto' }, nameOf(ban)),
    hint([text(ban.mute ? 'muted' : 'banned'), ban.until_s ? text('until', when(ban.until_s)) : text('for-good'), ban.address && text('with-address')].filter(Boolean).join(' · ')),
    line(button(text('unban'), () => ask(site.id, { unban: { user_id: ban.user_id } }).then(redraw))),
  ];
  return [card('banned-people', ...await paged(site.id, 'bans', text('bans-empty'), render))];
}

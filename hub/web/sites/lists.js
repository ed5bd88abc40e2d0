// A site's lists: its inbox, forums, bans and log.

import { ask, call, chatAddress } from './api.js';
import { button, h, hint, line, onSubmit } from './dom.js';

/**
 * @typedef {import('./api.js').Site} Site
 * @typedef {{ id: string, kind: string, forum: string, at_s: number, user_id: number, author: string, text: string, message_id: number,
 *   reason: string, state: string, private: boolean }} Item
 * @typedef {(site: Site, redraw: () => Promise<void>) => Promise<HTMLElement[]>} Panel
 */

/** @type {Record<string, string>} */
const REASONS = { first: 'a first message', link: 'it has a link', word: 'it has a listed word', flood: 'written during a flood' };

const dates = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });
/** @param {number} seconds */
const when = (seconds) => dates.format(1000 * seconds);

/**
 * @param {Site} site
 * @param {string} forum
 */
const forumLink = (site, forum) => h('a', { href: chatAddress(forum), target: '_blank' }, forum.replace(new RegExp(`^${site.id}/`), ''));

/**
 * A list that loads page by page.
 * @template T
 * @param {Site} site
 * @param {string} name Of the action, behind `list_`, and of the reply's field.
 * @param {string} empty What it says without items.
 * @param {(item: T) => (Node | string)[]} render
 */
async function paged(site, name, empty, render) {
  const list = h('ul', {});
  const load = async () => {
    const reply = await ask(site.id, { [`list_${name}`]: { offset: list.childElementCount } });
    list.append(...reply[name].map((/** @type {T} */ item) => h('li', {}, ...render(item))));
    more.hidden = !reply.more;
  };
  const more = button('Show more', load);
  await load();
  return list.childElementCount ? [list, more] : [hint(empty)];
}

/**
 * Answers privately, in the item's forum. The number lets the hub recognise an answer that is sent again.
 * @param {Item} item
 * @param {(action: object) => Promise<void>} act
 */
function answerForm(item, act) {
  const [input, number] = [h('input', { maxLength: 4000, required: true, ariaLabel: `Answer to ${item.author}` }), String(Date.now())];
  return onSubmit(h('form', {}, line(input, h('button', {}, 'Answer'))), async () => {
    await call('POST', 'messages', { forum: item.forum, text: input.value, idempotency_key: number, to: item.user_id, reply_to: item.message_id });
    await act({ dismiss: { id: item.id } });
    return `${item.author} has your answer.`;
  });
}

/**
 * Whom else a ban of an address and a deletion would cover.
 * @param {Site} site
 * @param {number} user
 */
async function covered(site, user) {
  const info = (await ask(site.id, { show_user: { user_id: user } })).user;
  return [
    info.aliases ? ` The deletion also covers ${info.aliases} more sessions at that address: ${info.alias_names.join(', ')}.` : '',
    info.neighbours ? ` Others who write from that address: ${info.neighbours}.` : '',
    info.is_address_shared ? ' You or your team have that address too. Behind a proxy, this may keep everybody out.' : '',
  ].join('');
}

/**
 * @param {Site} site
 * @param {Item} item
 * @param {(action: object) => Promise<void>} act
 */
function itemActions(site, item, act) {
  const dismiss = (/** @type {string} */ label) => button(label, () => act({ dismiss: { id: item.id } }));
  // User 0 stands for all robots, so the button must say that.
  const whom = item.user_id ? `${item.author || 'this visitor'} and their network address` : 'all programs that call themselves robots';
  const ban = button(item.user_id ? 'Ban and delete all' : 'Ban all robots', async () => {
    if (window.confirm(`Ban ${whom} for good, and delete all their messages?${item.user_id ? await covered(site, item.user_id) : ''}`)) {
      await act({ ban: { user_id: item.user_id, address: item.user_id > 0, delete_messages: true } });
    }
  });
  if (item.kind === 'held') {
    return [line(button('Approve', () => act({ approve: { id: item.id } })), dismiss('Discard'), ban)];
  }
  if (item.state === 'deleted') {
    return [line(dismiss('Done'), ...(item.kind === 'report' ? [ban] : []))];
  }
  const remove = button('Delete the message', async () => {
    await call('DELETE', `messages/${item.message_id}?${new URLSearchParams({ forum: item.forum })}`);
    await act({ dismiss: { id: item.id } });
  });
  return item.kind === 'report' ? [line(remove, dismiss('Keep it'), ban)] : [...(item.user_id ? [answerForm(item, act)] : []), line(dismiss('Done'), ban)];
}

/** @type {Panel} */
export async function inbox(site, redraw) {
  const act = async (/** @type {object} */ action) => {
    await ask(site.id, action);
    await redraw();
  };
  let held = 0;
  const list = await paged(site, 'inbox', 'Nothing waits. Held messages, reports, and private messages to the owners come here.', (/** @type {Item} */ item) => {
    held += Number(item.kind === 'held');
    const kinds = { held: `Held: ${REASONS[item.reason]}`, report: `Reported${item.reason ? `: “${item.reason}”` : ''}`, private: 'Private message' };
    const missing = item.state === 'deleted' ? 'This message has been deleted.' : 'This message cannot be loaded now.';
    return [
      h('p', { className: 'hint' }, `${kinds[/** @type {keyof typeof kinds} */ (item.kind)]} · ${when(item.at_s)} · `, ...(item.forum ? [forumLink(site, item.forum)] : [])),
      item.state ? hint(missing) : h('p', { className: 'text' }, h('b', { dir: 'auto' }, item.author || 'Anon'), ': ', h('bdi', {}, item.text)),
      ...itemActions(site, item, act),
    ];
  });
  const discardAll = button('Discard all held messages', async () => {
    if (window.confirm('Discard all held messages? This cannot be undone.')) {
      await act({ dismiss_held: {} });
    }
  });
  return [line(button('Refresh', redraw), ...(held > 1 ? [discardAll] : [])), ...list];
}

/** @type {Panel} */
export async function forums(site, redraw) {
  const move = async (/** @type {string} */ action, /** @type {string} */ forum) => {
    await ask(site.id, { [action]: {} }, forum);
    await redraw();
  };
  const isOwner = site.role === 'owner';
  const list = await paged(site, 'forums', 'Nobody has written yet.', (/** @type {{ name: string, active_at_s: number }} */ { name, active_at_s: at }) => [
    forumLink(site, name),
    hint(at ? `Last message: ${when(at)}` : 'No message'),
    ...(isOwner && !name.startsWith(`${site.id}/`) ? [button('Move out of the site', () => move('remove_forum', name))] : []),
  ]);
  const input = h('input', { required: true, ariaLabel: 'The name of a forum that you own' });
  const add = onSubmit(h('form', {}, h('h2', {}, 'Move a forum here'), hint('A forum that you own keeps its name, its messages and its line. Name it as in data-forum.'),
    line(input, h('button', {}, 'Move'))), () => move('add_forum', input.value.trim()));
  return isOwner ? [...list, add] : list;
}

/** @type {Panel} */
export const bans = (site, redraw) => paged(site, 'bans', 'Nobody is banned. To ban somebody, press the shield at one of their messages.',
  (/** @type {{ user_id: number, name: string, mute: boolean, address: boolean, until_s: number }} */ ban) => [
    h('b', { dir: 'auto' }, ban.name || `Anon ${ban.user_id}`),
    hint(`${ban.mute ? 'Muted' : 'Banned'} ${ban.until_s ? `until ${when(ban.until_s)}` : 'for good'}${ban.address ? ', with their network address' : ''}`),
    button('Lift the ban', () => ask(site.id, { unban: { user_id: ban.user_id } }).then(redraw)),
  ]);

/** @type {Panel} */
export async function log(site) {
  const list = await paged(site, 'log', 'Nothing has been done yet.', (/** @type {{ at_s: number, actor: string, action: string, detail: string }} */ event) => [
    hint(`${when(event.at_s)} · ${event.actor}`),
    h('p', { className: 'text' }, h('b', {}, event.action.replaceAll('_', ' ')), ' ', h('bdi', {}, event.detail)),
  ]);
  return [hint('The log keeps the newest 1,000 actions.'), ...list];
}

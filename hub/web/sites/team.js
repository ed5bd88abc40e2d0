// A site's moderators, and the links by which new ones join.

import { ask } from './api.js';
import { button, h, hint, line } from './dom.js';

const dates = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** @type {import('./lists.js').Panel} */
export async function team(site, redraw) {
  const act = (/** @type {object} */ action) => ask(site.id, action).then(redraw);
  const members = site.staff.map(({ user_id: user, role, email, unconfirmed }) => h('li', {},
    h('b', {}, email),
    hint(`${role === 'owner' ? 'Owner' : 'Moderator'}${unconfirmed ? '. The address is not confirmed: anybody may have typed it.' : ''}`),
    ...(role === 'owner' ? [] : [button('Remove', () => act({ remove_moderator: { user_id: user } }))])));
  const [open, made] = [h('ul', {}), h('div', {})];
  const showOpen = (/** @type {typeof site.invitations} */ invitations) => open.replaceChildren(...invitations.map(({ id, until_s: until }) => h('li', {},
    line(`An invitation is open until ${dates.format(1000 * until)}.`, button('Revoke', () => act({ revoke_invitation: { id } }))))));
  showOpen(site.invitations);
  const invite = button('Invite a moderator', async () => {
    const { link, sites: [saved] } = await ask(site.id, { invite_moderator: {} });
    // Drawing the panel again would take the link away.
    showOpen(saved.invitations);
    const field = h('textarea', { id: 'invitation', rows: 2, readOnly: true, value: link });
    made.replaceChildren(h('label', {}, 'The link for your colleague', field), hint('Copy it now: it is not shown again. It works once, within a week.'));
    field.select();
  });
  return [hint('Moderators ban, delete and pin, and read the inbox with its private messages.'), h('ul', {}, ...members), open, line(invite), made];
}

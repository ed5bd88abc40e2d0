// A site's moderators, the links by which new ones join, and its bots.

import { h, isolated } from '../chat/view/dom.js';
import { ask } from './api.js';
import { button, card, copyButton, danger, field, hint, line, onSubmit, submit } from './dom.js';
import { keepCurrent } from './polling.js';
import { text, when } from './texts.js';

const RIGHTS = ['read', 'write', 'moderate'];

/**
 * Shows a secret that the hub tells only once. Drawing the panel again would take it away.
 * @param {HTMLElement} place
 * @param {{ id: string, label: string, value: string, hint: string }} secret
 */
function reveal(place, { id, label, value, hint: advice }) {
  const area = h('textarea', { id, rows: 2, readOnly: true, value, className: 'code' });
  place.replaceChildren(h('label', {}, label, area), line(copyButton(area)), hint(advice));
  area.select();
}

/** @type {import('./api.js').Panel} */
export async function team(site, redraw) {
  const act = (/** @type {object} */ action) => ask(site.id, action).then(redraw);
  const members = h('ul', {});
  const open = h('ul', {});
  const made = h('div', {});
  let shown = site;
  /** This is the id of the invitation whose link is shown. */
  let madeId = '';

  /** @param {import('./api.js').StaffMember} member */
  const renderMember = ({ user_id: user, role, email, unconfirmed }) => h('li', {},
    h('b', {}, email),
    hint(`${text(`role-${role}`)}${unconfirmed ? ` · ${text('unconfirmed')}` : ''}`),
    ...(role === 'owner' ? [] : [line(danger(text('remove'), () => text('remove-question', isolated(email)), () => act({ remove_moderator: { user_id: user } })))]));

  /** @param {typeof site} now */
  function show(now) {
    shown = now;
    members.replaceChildren(...now.staff.map(renderMember));
    open.replaceChildren(...now.invitations.map(({ id, until_s: until }) => h('li', {},
      line(text('invitation-open', when(until)), button(text('revoke'), () => act({ revoke_invitation: { id } }), 'danger')))));
    // A link that was used is of no use to a second colleague.
    if (!now.invitations.some(({ id }) => id === madeId)) {
      made.replaceChildren();
    }
  }

  const invite = button(text('invite'), async () => {
    const known = shown.invitations.map(({ id }) => id);
    const { link, sites } = await ask(site.id, { invite_moderator: {} });
    /** @type {typeof site.invitations} */
    const invitations = sites[0].invitations;
    madeId = invitations.find(({ id }) => !known.includes(id))?.id ?? '';
    show(sites[0]);
    reveal(made, { id: 'invitation', label: text('invitation'), value: link, hint: text('invitation-hint') });
  }, '');
  show(site);
  keepCurrent(members, async () => {
    const before = shown;
    const { sites: [now] } = await ask(site.id, { show: {} });
    // An invitation that was made meanwhile may be missing from this answer.
    if (shown === before && JSON.stringify([now.staff, now.invitations]) !== JSON.stringify([shown.staff, shown.invitations])) {
      show(now);
    }
  });
  return [card('', hint(text('team-hint')), members, open, line(invite), made)];
}

/** @type {import('./api.js').Panel} */
export async function bots(site, redraw) {
  const name = h('input', { required: true, maxLength: 100, autocomplete: 'off' });
  const right = h('select', {}, ...RIGHTS.map((value) => new Option(text(`right-${value}`), value, value === 'write', value === 'write')));
  const [list, made] = [h('ul', {}), h('div', {})];
  const show = (/** @type {typeof site.bots} */ all, place = list) => place.replaceChildren(...all.map((bot) => h('li', {},
    h('b', { dir: 'auto' }, bot.name),
    hint(text(`right-${bot.right}`)),
    line(danger(text('revoke'), () => text('revoke-question', isolated(bot.name)), () => ask(site.id, { revoke_bot: { user_id: bot.user_id } }).then(redraw))))));
  show(site.bots);
  const form = onSubmit(h('form', { name: 'bot' }, field('bot-name', name), field('bot-right', right), submit('make-token'), made), async () => {
    const { token, sites: [saved] } = await ask(site.id, { create_bot: { name: name.value, right: right.value } });
    // The panel may have been drawn again around this form.
    show(saved.bots, form.parentElement?.querySelector('ul') ?? list);
    reveal(made, { id: 'token', label: text('token-of', name.value), value: token, hint: text('token-hint') });
    name.value = '';
  });
  return [card('', hint(text('bots-hint')), list, form)];
}

// Whether volunteers store a site's messages, and whether only its members read them.

import { ask } from './api.js';
import { h, hint, onSubmit } from './dom.js';

/**
 * `ConfinementInfo` of `sites.proto`.
 * @typedef {{ confinement: { confined: boolean, members_only: boolean }, exposed_forums: number, exposed_images: number,
 *   trusted_peers: number, has_volunteers: boolean }} Info
 */

const POLL_MS = 2000;

/** @param {Info} info */
function describe({ confinement, exposed_forums: forums, exposed_images: images, trusted_peers: copies, has_volunteers: hasVolunteers }) {
  if (!confinement.confined) {
    return `Volunteers’ machines ${hasVolunteers ? 'store' : 'will store, once there are any,'} this site’s messages, and these people can read them, private ones too.`;
  }
  const state = forums + images
    ? `Still on volunteers’ machines: forums ${forums}, images ${images}. The promise begins when these have moved.`
    : `Only the operator’s trusted machines store this site’s messages and images. Copies at most: ${copies}.`;
  return `${state} What volunteers were sent before cannot be recalled.`;
}

/** @param {import('./api.js').Site} site */
export async function confinementForm(site) {
  const [confined, members] = [h('input', { type: 'checkbox' }), h('input', { type: 'checkbox' })];
  const state = h('p', { role: 'status', id: 'confinement' });
  const form = h('form', {}, state,
    h('label', {}, confined, 'Keep it off volunteers’ machines'),
    h('label', {}, members, 'Members only'),
    hint('Members are your team, your bots, and the people whom your single sign-on signs on. Nobody else reads or writes.'),
    h('p', {}, h('button', {}, 'Set')));
  members.onchange = () => { confined.checked ||= members.checked; };
  confined.onchange = () => { members.checked &&= confined.checked; };

  /** @param {object} action */
  async function show(action) {
    /** @type {Info} */
    const info = (await ask(site.id, action)).confinement;
    state.textContent = describe(info);
    if (info.exposed_forums + info.exposed_images) {
      setTimeout(() => form.isConnected && show({ show_confinement: {} }).catch(() => {}), POLL_MS);
    }
    return info.confinement;
  }

  let before = await show({ show_confinement: {} });
  [confined.checked, members.checked] = [before.confined, before.members_only];
  return onSubmit(form, async () => {
    const readers = before.members_only && !members.checked ? 'Everybody' : before.confined && !confined.checked && 'Volunteers';
    if (readers && !window.confirm(`${readers} will be able to read what was written so far, too. Go on?`)) {
      return '';
    }
    before = await show({ set_confinement: { confined: confined.checked, members_only: members.checked } });
    return 'Saved.';
  });
}

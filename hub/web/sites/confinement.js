// Whether volunteers store a site's messages, and whether only its members read them.

import { later } from '../chat/state/lifetime.js';
import { h } from '../chat/view/dom.js';
import { ask } from './api.js';
import { checkbox, field, hint, onSubmit, submit } from './dom.js';
import { text } from './texts.js';

/**
 * `ConfinementInfo` of `sites.proto`.
 * @typedef {{ confinement: { confined: boolean, members_only: boolean }, exposed_forums: number, exposed_images: number,
 *   trusted_peers: number, has_volunteers: boolean }} Info
 */

const POLL_MS = 2000;

/**
 * The private content that volunteers can read.
 * @typedef {{ new_messages: boolean, old_messages: boolean }} Exposure
 */

/** The page assumes the worst if the hub does not answer. */
const UNKNOWN = { new_messages: true, old_messages: true };

/** @returns {Promise<Exposure>} */
const askExposure = () => fetch('chat-privacy?json').then((answer) => (answer.ok ? answer.json() : UNKNOWN)).catch(() => UNKNOWN);

/**
 * @param {Info} info
 * @param {Exposure} exposure
 */
function describe({ confinement, exposed_forums: forums, exposed_images: images, trusted_peers: copies, has_volunteers: hasVolunteers }, exposure) {
  if (!confinement.confined && exposure.new_messages) {
    return text(hasVolunteers ? 'volunteers-store' : 'volunteers-will-store');
  }
  if (!confinement.confined) {
    return exposure.old_messages ? `${text('volunteers-read-public')} ${text('not-recalled')}` : text('volunteers-read-public');
  }
  return `${forums + images ? text('still-exposed', forums + images) : text('confined', copies)} ${text('not-recalled')}`;
}

/** @param {import('./api.js').Site} site */
export async function confinementForm(site) {
  const exposure = await askExposure();
  const [confined, members] = [checkbox(false), checkbox(false)];
  const state = h('p', { role: 'status', id: 'confinement' });
  const form = h('form', { name: 'confinement' }, state, field('confine', confined), field('members-only', members), hint(text('members-hint')), submit('set'));
  members.onchange = () => { confined.checked ||= members.checked; };
  confined.onchange = () => { members.checked &&= confined.checked; };

  function showLater() {
    later(() => form.isConnected && show({ show_confinement: {} }).catch(showLater), POLL_MS);
  }

  /** @param {object} action */
  async function show(action) {
    /** @type {Info} */
    const info = (await ask(site.id, action)).confinement;
    state.textContent = describe(info, exposure);
    if (info.exposed_forums + info.exposed_images) {
      showLater();
    }
    return info.confinement;
  }

  let before = await show({ show_confinement: {} });
  [confined.checked, members.checked] = [before.confined, before.members_only];
  return onSubmit(form, async () => {
    // Somebody else may have changed the box that was not touched here.
    const now = await show({ show_confinement: {} });
    members.checked = members.checked === before.members_only ? now.members_only && (confined.checked || !before.confined) : members.checked;
    confined.checked = members.checked || (confined.checked === before.confined ? now.confined : confined.checked);
    before = now;

    const aboutVolunteers = exposure.new_messages ? 'open-to-volunteers-question' : 'store-on-volunteers-question';
    const question = before.members_only && !members.checked ? 'open-to-all-question' : before.confined && !confined.checked && aboutVolunteers;
    if (question && !window.confirm(text(question))) {
      return '';
    }
    before = await show({ set_confinement: { confined: confined.checked, members_only: members.checked } });
    return text('saved');
  });
}

// A forum's subscribers, whom the site's owner lists, adds and removes.

import { h, isolated } from '../chat/view/dom.js';
import { ask } from './api.js';
import { attempt, danger, field, hint, line, onSubmit, paged, submit } from './dom.js';
import { nameOf } from './messages.js';
import { text } from './texts.js';

/** @typedef {{ user_id: number, name: string, email: string, gets_mail: boolean }} Subscriber The address is masked, or empty without an account. */

/**
 * Returns a folded section that asks for the subscribers whenever it is opened.
 * The form contains the whole section, so that a typed address keeps its list when the panel is drawn again.
 * @param {string} site
 * @param {string} forum The hub knows the forum by this.
 * @param {string} label The owner knows it by this.
 */
export function subscribersForm(site, forum, label) {
  const summary = h('summary', { ariaLabel: text('subscribers-of', isolated(label)) }, text('subscriber-list'));
  const list = h('div', {});
  const address = h('input', { required: true, inputMode: 'email', dir: 'ltr', autocapitalize: 'none', autocomplete: 'off' });
  let looks = 0;

  async function refresh() {
    const look = ++looks;
    const content = await paged(site, 'subscribers', text('subscribers-empty'), render, forum);
    if (look === looks) {
      list.replaceChildren(...content);
    }
  }

  /** @param {Subscriber} subscriber */
  function render(subscriber) {
    const name = nameOf(subscriber);
    const facts = [subscriber.email && isolated(subscriber.email), !subscriber.gets_mail && text('subscriber-no-mail')].filter(Boolean).join(' · ');
    const remove = danger(text('remove'), () => text('remove-subscriber-question', isolated(name)), async () => {
      await ask(site, { remove_subscriber: { user_id: subscriber.user_id } }, forum);
      // Only this row goes, so that the owner keeps their place in a list of several pages.
      remove.closest('li')?.remove();
      summary.focus({ preventScroll: true });
      if (!list.querySelector('li')) {
        await refresh();
      }
      return text('subscriber-removed');
    });
    return [line(h('div', {}, h('b', {}, h('bdi', {}, name)), hint(facts)), remove)];
  }

  const section = h('details', { className: 'subscribers' },
    summary, hint(text('subscribers-hint')), list, field('subscriber-address', address), submit('add-subscriber'));
  section.ontoggle = () => section.open && attempt(refresh);
  return onSubmit(h('form', { name: `subscribers/${forum}` }, section), async () => {
    await ask(site, { add_subscriber: { email: address.value.trim() } }, forum);
    address.value = '';
    await refresh();
    return text('subscriber-added');
  });
}

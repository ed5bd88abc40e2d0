// Asks a reader whether they share pictures, keeps their choice in the settings, and shows an owner what sharing has saved.

import { savingsSentence } from '../core/savings.js';
import { account } from '../state/account.js';
import { readSavings } from '../state/api.js';
import { consent } from '../state/consent.js';
import { page, text } from '../state/page.js';
import { button, byId, dialogById, h } from './dom.js';
import { scroll } from './scroll.js';

function startConsent() {
  const answer = (/** @type {string} */ name, /** @type {boolean} */ isGiven) => button('', () => consent.set(isGiven), text(name));
  const notice = h('div', { id: 'sharing-notice', className: 'contact' },
    h('p', {}, text('sharing-notice')), h('div', { className: 'line' }, answer('sharing-yes', true), answer('sharing-no', false)));
  const box = h('input', { id: 'sharing-choice', type: 'checkbox', checked: consent.isGiven(), onchange: () => consent.set(box.checked) });
  const savings = h('p', { id: 'sharing-savings', hidden: true });
  const choice = h('label', { className: 'choice' }, box, text('sharing-choice'));
  byId('my-data').before(h('section', { className: 'card' }, h('h3', {}, text('sharing-title')), savings, choice));

  const ask = () => consent.isOpen() && !notice.isConnected && scroll.keep(() => byId('contact').before(notice));
  // The list is being drawn at that moment.
  consent.wanted.on(() => queueMicrotask(ask));
  consent.changed.on(() => {
    box.checked = consent.isGiven();
    scroll.keep(() => notice.remove());
  });

  async function showSavings() {
    const value = account.standing?.owner && (await readSavings()).value;
    Object.assign(savings, { hidden: !value, textContent: value ? savingsSentence(value, text, page.language, Date.now()) : '' });
  }
  byId('settings-open').addEventListener('click', showSavings);
  account.changed.on(() => dialogById('settings').open && showSavings());
}

if (page.isAssisted) {
  startConsent();
}

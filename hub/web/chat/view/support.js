// What a site's support adds to the chat: a desk's greeting and away notice, and the address to which answers are mailed.

import { account } from '../state/account.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { personStore } from '../state/storage.js';
import { button, byId, h, isolated, say } from './dom.js';
import { scroll } from './scroll.js';

/**
 * The offer to be mailed, and what has become of it. The chat has one above its field, and one in its settings.
 * @param {string} id
 * @param {HTMLElement[]} more Further buttons.
 */
function contactForm(id, more) {
  const input = h('input', { id, type: 'text', inputMode: 'email', dir: 'ltr', autocomplete: 'email', autocapitalize: 'none', spellcheck: false, required: true });
  const [state, said] = [h('p', {}), h('p', { role: 'status' })];
  const leave = async (/** @type {string} */ email) => {
    const { error } = await site.act({ leave_address: { email, language: page.language } });
    scroll.keep(() => say(said, error, true));
  };
  const [label, submit] = [h('label', { htmlFor: id }, text('contact-offer')), h('button', { type: 'submit' }, text('contact-submit'))];
  const forget = button('link', () => leave(''), text('contact-forget'));
  const form = h('form', { className: 'contact' }, label, state, h('div', { className: 'line' }, input, submit, forget, ...more), said);
  form.onsubmit = (event) => {
    event.preventDefault();
    leave(input.value);
  };
  const draw = () => {
    const { email = '', confirmed = false, topics = null } = site.status.mail ?? {};
    const [hasAccount, isMailed] = [Boolean(account.standing?.email), confirmed && topics?.replies];
    const isAsked = hasAccount ? !isMailed : !email;
    state.textContent = isMailed ? text('contact-confirmed', isolated(email)) : email && !confirmed ? text('contact-pending', isolated(email)) : '';
    [label.hidden, input.hidden, input.disabled] = Array(3).fill(hasAccount || !isAsked);
    [submit.hidden, forget.hidden] = [!isAsked, hasAccount || !email];
  };
  return { form, draw };
}

function drawDesk() {
  const { desk } = site.status;
  const [greeting, away] = [byId('greeting'), byId('away')];
  const isTeams = Boolean(desk) && site.isStaff() && !desk?.forum.includes('/~');
  document.body.classList.toggle('desk', Boolean(desk));
  greeting.hidden = !site.isAtDesk() && !isTeams;
  const inbox = h('a', { href: site.managePage(), target: '_blank', rel: 'noopener' }, text('manage-site'));
  greeting.replaceChildren(...(isTeams ? [`${text('desk-staff')} `, inbox] : [desk?.greeting || text('desk-greeting')]));
  Object.assign(away, { hidden: !site.isAtDesk() || !desk?.away, textContent: desk?.away_notice || text('desk-away') });
}

/** A link from a mail asks first, because somebody may pass on their own to read what its next reader writes. */
function offerResume() {
  window.history.replaceState(null, '', window.location.pathname + window.location.search);
  const said = h('p', { role: 'status' });
  let isSettled = false;
  const settle = () => {
    isSettled = true;
    scroll.keep(() => offer.remove());
  };
  const resume = button('', async () => {
    const error = await site.resume();
    scroll.keep(() => say(said, error, true));
    if (!error) {
      settle();
      await account.refresh();
    }
  }, text('resume-confirm'));
  const offer = h('div', { id: 'resume', className: 'contact' }, h('p', {}, text('resume-offer')), h('div', { className: 'line' }, resume, button('link', settle, text('close'))), said);
  // The device on which the guest wrote needs no link.
  site.changed.on(() => (isSettled || site.status.mail?.confirmed ? settle() : offer.isConnected || scroll.keep(() => byId('contact').before(offer))));
}

export function startSupport() {
  const dismiss = button('link', () => {
    personStore.set('contact-dismissed', true);
    isDismissed = true;
    draw();
  }, text('close'));
  let isDismissed = Boolean(personStore.get('contact-dismissed'));
  const [bar, card] = [contactForm('contact-email', [dismiss]), contactForm('contact-setting', [])];
  byId('contact').append(bar.form);
  byId('contact-card').append(card.form);

  function draw() {
    const { mail, has_conversation: hasConversation } = site.status;
    const isOffered = Boolean(mail?.available && account.user) && !site.isStaff();
    scroll.keep(() => {
      drawDesk();
      [bar, card].forEach((one) => one.draw());
      byId('contact').hidden = !isOffered || !hasConversation || isDismissed || Boolean(mail?.confirmed);
      byId('contact-card').hidden = !isOffered;
    });
  }

  if (page.resumeToken) {
    offerResume();
  }
  site.changed.on(draw);
  account.changed.on(draw);
}

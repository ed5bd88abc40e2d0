// What a site's support adds to the chat: a desk's greeting and away notice, a guest's name, and the address to which answers are mailed.

import { account } from '../state/account.js';
import { followHours, hours } from '../state/hours.js';
import { isPreview } from '../state/inbox.js';
import { later } from '../state/lifetime.js';
import { outbox } from '../state/outbox.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { personStore } from '../state/storage.js';
import { body, button, byId, h, isolated, say } from './dom.js';
import { scroll } from './scroll.js';

/** No event says that the mail server has refused an address, so the page asks. */
const VERDICT_AFTER_MS = [3000, 10_000, 70_000];

/**
 * The offer to be mailed, and what has become of it. The chat has one above its field, and one in its settings.
 * @param {string} id
 * @param {HTMLElement[]} more Further buttons.
 */
function contactForm(id, more) {
  const input = h('input', { id, type: 'text', inputMode: 'email', dir: 'ltr', autocomplete: 'email', autocapitalize: 'none', spellcheck: false, required: true });
  const [state, said] = [h('p', {}), h('p', { role: 'status' })];
  const shows = h('input', { type: 'checkbox' });
  const choice = h('label', { className: 'choice' }, shows, text('contact-show'));
  const leave = async (/** @type {string} */ email) => {
    const { error } = await site.act({ leave_address: { email, language: page.language, ...(shows.checked && { show: true }) } });
    scroll.keep(() => say(said, error, true));
    VERDICT_AFTER_MS.forEach((ms) => later(site.refresh, ms));
  };
  const [label, submit] = [h('label', { htmlFor: id }, text('contact-offer')), h('button', { type: 'submit' }, text('contact-submit'))];
  const forget = button('link', () => leave(''), text('contact-forget'));
  const form = h('form', { className: 'contact' }, label, state, h('div', { className: 'line' }, input, submit, forget, ...more), choice, said);
  form.onsubmit = (event) => {
    event.preventDefault();
    leave(site.status.mail?.from_token && site.status.mail.email || input.value);
  };
  const draw = () => {
    const { email = '', confirmed = false, refused = false, topics = null, shown = false, from_token: isFromToken = false } = site.status.mail ?? {};
    const [hasAccount, isMailed] = [Boolean(account.standing?.email), confirmed && !refused && topics?.replies];
    // An account and a token bring their own address.
    const isGiven = hasAccount || (isFromToken && Boolean(email));
    const isAsked = isGiven ? !isMailed : !email || refused;
    const status = refused ? 'contact-refused' : isMailed ? 'contact-confirmed' : email && !confirmed && 'contact-pending';
    say(state, status ? text(status, isolated(email)) : '', refused);
    state.append(isMailed && shown ? ` ${text('contact-shown')}` : '');
    [label.hidden, input.hidden, input.disabled, choice.hidden] = Array(4).fill(isGiven || !isAsked);
    [submit.hidden, forget.hidden] = [!isAsked, hasAccount || (isAsked && !refused)];
  };
  return { form, draw };
}

/** Returns the away notice. Outside the opening hours it says when the team is back, by the visitor's own clock. */
function awayNotice() {
  const { desk, mail, has_conversation: hasConversation } = site.status;
  const notice = hours.closedNotice || desk?.away_notice || text('desk-away');
  if (!hours.opensAtS) {
    return [notice];
  }
  // British and American visitors share a language, but not their way of telling the time.
  const locale = navigator.languages.find((tag) => tag.split('-')[0] === page.language) ?? page.language;
  const back = new Date(1000 * hours.opensAtS);
  const year = back.getFullYear() === new Date().getFullYear() ? undefined : 'numeric';
  const format = new Intl.DateTimeFormat(locale, { weekday: 'long', year, month: 'short', day: 'numeric', hour: 'numeric', minute: '2-digit' });
  // Only somebody who has written can leave an address.
  const offer = mail?.available && !hasConversation ? [h('p', {}, text('desk-mail-offer'))] : [];
  return [h('b', {}, text('desk-back', format.format(back))), notice, ...offer];
}

function drawDesk() {
  const { desk } = site.status;
  const [greeting, away] = [byId('greeting'), byId('away')];
  const isTeams = Boolean(desk) && site.isStaff() && !site.takesNotes();
  body.classList.toggle('desk', Boolean(desk));
  body.classList.toggle('away', site.isAtDesk() && Boolean(desk?.away));
  greeting.hidden = !site.isAtDesk() && !isTeams;
  const inbox = h('a', { href: site.managePage(), target: '_blank', rel: 'noopener' }, text('manage-site'));
  const builtIn = site.status.volunteers_can_read ? text('desk-greeting') : `${text('desk-greeting')} ${text('desk-private')}`;
  greeting.replaceChildren(...(isTeams && !isPreview ? [`${text('desk-staff')} `, inbox] : [desk?.greeting || builtIn]));
  away.hidden = !site.isAtDesk() || !desk?.away;
  away.replaceChildren(...awayNotice());
}

/** A desk asks a guest for a name, until a message has carried one. Nobody has to give it. */
function askName() {
  const input = h('input', { id: 'guest-name', type: 'text', dir: 'auto', maxLength: 100, autocomplete: 'name' });
  const form = h('form', { className: 'contact', hidden: true }, h('label', { htmlFor: input.id }, text('guest-name')), h('div', { className: 'line' }, input));
  const draw = () => {
    const isGuest = site.isAtDesk() && Boolean(account.standing) && !account.standing?.email && !site.status.signed_in && !site.signInError;
    // Whoever comes back to a conversation has been asked.
    const isKnown = Boolean(account.name || site.status.has_conversation || page.resumeToken || page.login);
    const isHidden = !isGuest || (isKnown && !input.value);
    scroll.keep(() => { form.hidden = isHidden; });
  };
  const clear = () => {
    input.value = '';
    draw();
  };
  input.onchange = () => account.setName(input.value.trim());
  form.onsubmit = (event) => {
    event.preventDefault();
    byId('message').focus();
  };
  byId('contact').before(form);
  outbox.confirmed.on(clear);
  [site.changed, account.changed].forEach((signal) => signal.on(draw));
}

export function startSupport() {
  askName();
  const dismiss = button('link', () => {
    dismissed = site.status.mail?.refused ? 'refusal' : true;
    personStore.set('contact-dismissed', dismissed);
    draw();
  }, text('close'));
  // Outside the opening hours, nobody waits for the answer, so the offer is made again.
  let dismissed = hours.opensAtS ? false : personStore.get('contact-dismissed');
  const [bar, card] = [contactForm('contact-email', [dismiss]), contactForm('contact-setting', [])];
  byId('contact').append(bar.form);
  byId('contact-card').append(card.form);

  function draw() {
    const { mail, has_conversation: hasConversation } = site.status;
    const isOffered = Boolean(mail?.available && account.user) && !site.isStaff();
    // Whoever has closed the offer still hears that their address is wrong.
    const isDismissed = mail?.refused ? dismissed === 'refusal' : Boolean(dismissed);
    scroll.keep(() => {
      drawDesk();
      [bar, card].forEach((one) => one.draw());
      byId('contact').hidden = !isOffered || !hasConversation || isDismissed || Boolean(mail?.confirmed && !mail.refused);
      byId('contact-card').hidden = !isOffered;
    });
  }

  site.changed.on(draw);
  account.changed.on(draw);
  hours.changed.on(draw);
  followHours();
}

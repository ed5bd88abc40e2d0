// How a conversation follows its person: by a link in a mail, into an account or a sign-on, and off this device. Each is asked first,
// because a browser may be shared, and somebody may pass on their own link to read what its next reader writes.

import { account } from '../state/account.js';
import { read } from '../state/api.js';
import { whileSessionChanges } from '../state/departure.js';
import { listen } from '../state/lifetime.js';
import { dropSecrets, form, page, text } from '../state/page.js';
import { person } from '../state/person.js';
import { site } from '../state/site.js';
import { personStore } from '../state/storage.js';
import { composer } from './composer.js';
import { button, byId, h, say } from './dom.js';
import { scroll } from './scroll.js';

/**
 * A sentence and its buttons, above the message field.
 * @param {string} id
 * @param {string} sentence
 * @param {HTMLElement[]} buttons
 */
function notice(id, sentence, buttons) {
  const said = h('p', { role: 'status' });
  const box = h('div', { id, className: 'contact' }, h('p', {}, sentence), h('div', { className: 'line' }, ...buttons), said);
  return {
    /** @param {boolean} isShown */
    show: (isShown) => isShown === box.isConnected || scroll.keep(() => (isShown ? byId('contact').before(box) : box.remove())),
    /** @param {string} error */
    complain: (error) => scroll.keep(() => say(said, error, true)),
    /** @param {() => Promise<string>} request It makes the visitor another user, or resolves with why it has not. */
    take(request) {
      return whileSessionChanges(async () => {
        const error = await request();
        return error ? this.complain(error) : person.change();
      });
    },
  };
}

/** Resolves once the hub has said who the visitor is. */
function known() {
  return new Promise((resolve) => {
    const look = () => site.isKnown && account.standing && resolve(undefined);
    [site.changed, account.changed].forEach((signal) => signal.on(look));
  });
}

/** Whether the visitor can read the message that the page's link leads to. */
const hasLinkedMessage = async () => Boolean(Number(page.options.get('mid')) && (await read(`messages/${Number(page.options.get('mid'))}`)).value);

async function offerResume() {
  dropSecrets();
  let isSettled = false;
  const settle = () => {
    isSettled = true;
    offer.show(false);
  };
  const resume = button('', () => offer.take(() => account.resume(composer.draft)), text('resume-confirm'));
  const offer = notice('resume', text('resume-offer'), [resume, button('link', settle, text('close'))]);

  // A message that is sent before the answer would be a new guest's.
  const hold = (/** @type {Event} */ event) => {
    const isSending = event instanceof KeyboardEvent ? event.key === 'Enter' && !event.shiftKey && event.target === byId('message') : event.target === form;
    if (isSending && !isSettled) {
      event.preventDefault();
      event.stopPropagation();
      offer.complain(text('resume-first'));
    }
  };
  listen(document, 'keydown', hold, { capture: true });
  listen(document, 'submit', hold, { capture: true });

  await known();
  // The device on which the guest wrote needs no link.
  if (site.status.desk ? await hasLinkedMessage() : site.status.mail?.confirmed) {
    settle();
  } else {
    offer.show(true);
  }
}

/** A link cannot stand in for a login, so the chat says which one is missing. */
async function askForLogin() {
  const isOfSite = page.login === 'site';
  const buttons = isOfSite ? [] : [button('', () => byId('settings-open').click(), text('log-in'))];
  const hint = notice('login-hint', text(isOfSite ? 'resume-site' : 'resume-account'), buttons);
  await known();
  const isLoggedIn = () => (isOfSite ? site.status.signed_in : Boolean(account.standing?.email));
  if (!isLoggedIn() && !await hasLinkedMessage()) {
    hint.show(true);
    account.changed.on(() => isLoggedIn() && hint.show(false));
  }
}

function offerGuestsConversation() {
  const take = button('', () => offer.take(site.takeOver), text('guest-confirm'));
  const decline = button('link', () => {
    personStore.set('guest-dismissed', true);
    offer.show(false);
  }, text('guest-decline'));
  const offer = notice('guest-offer', text('guest-offer'), [take, decline]);
  offer.show(true);
}

/** Whoever had a conversation before they took a guest's along has both. */
function linkOtherConversations() {
  const list = h('div', { id: 'others', className: 'contact', hidden: true });
  const link = (/** @type {{ forum: string, at_s: number }} */ { forum, at_s: at }) => {
    const url = new URL(window.location.href);
    url.searchParams.set('uniqueFeedbackId', forum);
    ['mid', 'read'].forEach((name) => url.searchParams.delete(name));
    const date = new Intl.DateTimeFormat(page.language, { dateStyle: 'medium', timeStyle: 'short' }).format(1000 * at);
    return h('p', {}, h('a', { href: url.href }, text('other-conversation', date)));
  };
  let shown = '[]';
  byId('contact').before(list);
  site.changed.on(() => {
    const others = site.status.desk?.others ?? [];
    if (JSON.stringify(others) !== shown) {
      shown = JSON.stringify(others);
      scroll.keep(() => Object.assign(list, { hidden: !others.length }).replaceChildren(...others.map(link)));
    }
  });
}

export function startIdentity() {
  if (page.resumeToken) {
    offerResume();
  } else if (page.login) {
    askForLogin();
  }
  if (site.guest && !site.signInError && !personStore.get('guest-dismissed')) {
    offerGuestsConversation();
  }
  linkOtherConversations();
}

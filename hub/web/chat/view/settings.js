// The settings: name, account, and what the forum's owner decides; and the form for a forum's password.
//
// Passwords go from their field to the hub, and are kept nowhere.

import { isAddress } from '../core/people.js';
import { account } from '../state/account.js';
import { identity, post, refusalOf } from '../state/api.js';
import { hasUnfinished, hasUnsent, whileSessionChanges } from '../state/departure.js';
import { listen } from '../state/lifetime.js';
import { outbox } from '../state/outbox.js';
import { form, isOnWebsite, page, text } from '../state/page.js';
import { person } from '../state/person.js';
import { site } from '../state/site.js';
import { forumStore } from '../state/storage.js';
import { unread } from '../state/unread.js';
import { body, button, byId, dialogById, inputById, say } from './dom.js';
import { download } from './download.js';
import { eraseSelf, exportData, saveRetention, showErasure, showRetention } from './erasure.js';
import { showTitle } from './frame.js';
import { nameOf } from './message.js';

const RELOAD_EVERY_MS = 10_000;
const PASSWORD_MIN = 8;

const dialog = dialogById('settings');
const said = byId('settings-said');
const [yourName, email, password, title, domain] = ['your-name', 'email-opt', 'pd', 'setforumtitle', 'subscriberlimit'].map(inputById);
const boxes = ['setforumassist', 'setforumreadonly'].map(inputById);

/**
 * @param {string} error Empty: there was none.
 * @param {string} [success]
 */
const report = (error, success = text('saved')) => say(said, error || success, Boolean(error));

/**
 * The hub does not say whether a password was wrong, or too short for a new account.
 * @param {string} typed
 */
const wrongPassword = (typed) => text([...typed].length < PASSWORD_MIN ? 'short-password' : 'wrong-password', PASSWORD_MIN);

/**
 * Shows a value, unless somebody is changing the field.
 * @param {HTMLInputElement} input
 * @param {string | boolean} value
 */
function follow(input, value) {
  if (typeof value === 'string') {
    Object.assign(input, { value: input.value === input.defaultValue ? value : input.value, defaultValue: value });
  } else {
    Object.assign(input, { checked: input.checked === input.defaultChecked ? value : input.checked, defaultChecked: value });
  }
}

/** @param {boolean} isLocked */
function lock(isLocked) {
  body.classList.toggle('locked', isLocked);
  if (!isLocked) {
    unread.start();
  }
}

/** The page was made for whoever the browser's cookies name, which need not be the visitor. */
function followAccess() {
  const { standing } = account;
  if (standing?.granted && body.classList.contains('locked')) {
    lock(false);
  } else if (!standing?.protected || standing.granted) {
    // Nothing has changed.
  } else if (page.isLocked) {
    lock(true);
  } else if (Date.now() - forumStore.get('reloaded') > RELOAD_EVERY_MS) {
    // Only a page that is made for a locked forum has the form.
    forumStore.set('reloaded', Date.now());
    window.location.reload();
  }
}

const isGuest = () => !account.standing?.email && !site.status.signed_in;

/** Returns whether a guest has written in any forum, sent or not. The browser may be shared, so a login asks who that was. */
const hasGuestWritten = () => isGuest() && (account.user > 0 || hasUnfinished(page.subject));

/** Returns whether a guest has a conversation at this desk, which they can end on this device. */
const hasGuestConversation = () => isGuest() && account.user > 0 && site.isAtDesk() && Boolean(site.status.has_conversation);

function show() {
  const { standing } = account;
  byId('who').textContent = nameOf(account.self());
  yourName.placeholder = nameOf(account.name ? { shown: 'Anon 0', user: account.user } : account.self());
  follow(yourName, account.name);
  const maySubscribe = Boolean(standing?.subscribed || standing?.may_subscribe || standing?.must_confirm);
  const mayClaim = Boolean(standing?.may_claim) && !isOnWebsite();
  const visible = {
    'read-only': !account.mayWrite(), 'account': standing, 'login-form': !standing?.email, 'logged-in': standing?.email, 'subscribers': maySubscribe && !site.status.site,
    'subscribe': maySubscribe, 'name-form': !site.status.signed_in, 'forum-form': standing?.owner || mayClaim, 'claim-hint': mayClaim,
    'remove-password': standing?.protected && !site.status.members_only, 'assist-wish': standing?.may_assist,
    'unsent-warning': hasUnsent(page.subject) && (standing?.email || hasGuestConversation()),
    'guest-choice': hasGuestWritten(), 'guest-device': hasGuestConversation(),
  };
  Object.entries(visible).forEach(([id, isVisible]) => { byId(id).hidden = !isVisible; });
  form.hidden = !account.mayWrite();
  (standing?.email ? byId('logout').parentElement : byId('guest-leave'))?.before(byId('unsent-warning'));
  // The hidden field is for browsers that keep passwords.
  byId('account-email').textContent = inputById('account-name').value = standing?.email ?? '';
  byId('subscribe').textContent = text(standing?.subscribed ? 'unsubscribe' : 'subscribe');
  follow(domain, standing?.domain ?? '');
  follow(title, page.title);
  follow(boxes[0], standing?.assisted ?? false);
  follow(boxes[1], standing?.read_only ?? false);
  showErasure();
}

async function saveName() {
  yourName.value = yourName.value.trim();
  if (account.standing?.email) {
    report(await account.change([['your-name-opt', yourName.value || `Anon ${account.user}`]]));
  } else {
    // The hub learns it with the next message.
    account.setName(yourName.value);
    report('');
  }
}

async function logOut() {
  account.logOut({ isInSettings: true });
}

async function logIn() {
  const leavesGuest = byId('guest-choice').hidden ? undefined : !inputById('guest-along').checked;
  const error = await account.logIn(email.value.trim(), password.value, leavesGuest);
  report(error || (isAddress(email.value) ? wrongPassword(password.value) : text('bad-address')));
}

/** Goes on with what the previous run was doing when it ended. */
async function resume() {
  const { said: sentence, guestName, newAddress, mistyped } = person.handover;
  dialog.showModal();
  report('', sentence);
  if (newAddress) {
    // Whoever has mistyped the address has a new account instead of their own.
    said.append(' ', button('way-back', () => account.logOut({ isInSettings: true, guestName, mistyped: newAddress }), text('not-my-address')));
  }
  email.value = mistyped ?? '';
  await account.refresh();
  showRetention();
  if (mistyped) {
    email.select();
  }
  if (guestName && !account.name) {
    await (account.standing?.email ? account.change([['your-name-opt', guestName]]) : account.setName(guestName));
  }
}

async function changePassword() {
  const [old, next] = ['old-password', 'new-password'].map(inputById);
  const { code, error } = await account.confirm([['email-opt', account.standing?.email ?? ''], ['pd', old.value], ['newpd', next.value]]);
  report(error || (code === 'LOGGED_IN' ? '' : wrongPassword(next.value)));
  if (code) {
    old.value = next.value = '';
  }
}

async function changeAddress() {
  const [typed, secret] = ['new-address', 'address-password'].map(inputById);
  const address = typed.value.trim();
  const { reply, error } = await site.ask({ change_address: { email: address, password: secret.value, language: page.language } });
  if (reply && !reply.pending) {
    // The change has ended all sessions of the account.
    await account.confirm([['email-opt', address], ['pd', secret.value]]);
    await account.refresh();
  }
  secret.value = '';
  report(error, reply?.pending ? text('address-mailed', address) : text('saved'));
}

async function saveForum() {
  const readers = inputById('setforumpassword');
  const typedTitle = title.value.trim();
  // An empty field says nothing, so `@` stands for no domain.
  const values = { setforumtitle: typedTitle, subscriberlimit: domain.value.trim() || '@' };
  const error = await account.change(/** @type {import('../state/api.js').Fields} */ ([
    ['claimforum', 'on'],
    ['setforumpassword', readers.value],
    ...Object.entries(values).filter(([id]) => inputById(id).value !== inputById(id).defaultValue),
    ...boxes.filter((box) => box.checked !== box.defaultChecked).map((box) => [box.name, box.checked ? 'on' : 'off']),
  ]));
  report(error);
  readers.value = '';
  if (!error) {
    // Saving may have made the visitor the owner.
    showRetention();
    showTitle(typedTitle || page.title);
    domain.value = domain.defaultValue;
    title.value = title.defaultValue = page.title;
  }
}

async function unlock() {
  const typed = inputById('forumpass');
  const { code, error } = await account.confirm([['forumpasscheck', typed.value]]);
  byId('lock-said').textContent = code === 'FORUM_LOGGED_IN' ? '' : error || text('wrong-password');
  if (code === 'FORUM_LOGGED_IN') {
    typed.value = '';
    lock(false);
    byId('message').focus();
    account.refresh();
  } else {
    typed.select();
  }
}

/** The hub says what comes of it, and to everybody the same. */
async function forgot() {
  const answer = await post('clear-pass-phone.php', [['email', email.value.trim()], ['lang', page.language], ...identity()]);
  report(typeof answer.value === 'string' ? '' : refusalOf(answer), answer.value);
}

async function toggleSubscription() {
  const verb = account.standing?.subscribed ? 'unsub' : 'sub';
  const answer = await post('confirm.php', [['uid', String(account.user)], [verb, page.forum], ['lang', page.language], ...identity()]);
  if (answer.value === null || answer.value === 'FAILURE') {
    report(answer.value ? text(account.standing?.must_confirm ? 'confirm-first' : 'refused') : refusalOf(answer));
    return;
  }
  await account.refresh();
  report('', text(account.standing?.subscribed ? 'subscribed' : 'unsubscribed'));
}

async function saveMessages() {
  const { sentence, isError } = await download();
  say(said, sentence, isError);
}

/**
 * Runs an action when a form is sent or a button pressed, one at a time.
 * @param {[string, () => Promise<unknown>]} entry
 */
function bind([id, action]) {
  const element = document.getElementById(id);
  const control = /** @type {HTMLButtonElement} */ (element?.querySelector('[type=submit]') ?? element);
  // A form that shows before this script has arrived is disabled until now, or the browser would submit it by itself.
  control?.removeAttribute('disabled');
  element?.addEventListener(element instanceof HTMLFormElement ? 'submit' : 'click', async (event) => {
    event.preventDefault();
    control.disabled = true;
    report('', text('saving'));
    await whileSessionChanges(action);
    control.disabled = false;
  });
}

export function startSettings() {
  Object.entries({
    'name-form': saveName, 'login-form': logIn, 'password-form': changePassword, 'address-form': changeAddress,
    'forum-form': saveForum, 'lock': unlock, forgot, 'logout': logOut, 'guest-leave': logOut,
    'subscribe': toggleSubscription, 'download': saveMessages, 'remove-password': async () => report(await account.change([['setforumpassword', '-']])),
    'retention-form': async () => report(...await saveRetention()), 'export': async () => report(...await exportData()),
    'erase-form': async () => report(...await eraseSelf()),
  }).forEach(bind);
  // Its owner comes into a forum without its password, too.
  for (const id of ['settings-open', 'lock-log-in']) {
    document.getElementById(id)?.addEventListener('click', () => {
      say(said, '');
      show();
      dialog.showModal();
      account.refresh().then(showRetention);
    });
  }
  byId('settings-close').addEventListener('click', () => dialog.close());
  account.changed.on(show);
  account.changed.on(followAccess);
  const showIfOpen = () => dialog.open && show();
  outbox.changed.on(showIfOpen);
  // A guest may write on another page of this browser while the login form is open.
  listen(window, 'storage', showIfOpen);
  show();
  lock(page.isLocked);
  if (person.handover.isInSettings) {
    resume();
  }
}

site.changed.on(show);

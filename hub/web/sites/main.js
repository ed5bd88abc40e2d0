// The page of sites' owners and moderators: logging in, making a site, and choosing a site and one of its panels.

import { isAddress } from '../chat/core/people.js';
import { hasUnsent, sendLogouts, waitingLogouts } from '../chat/state/departure.js';
import { every, lifetime, listen } from '../chat/state/lifetime.js';
import { store } from '../chat/state/store.js';
import { body, h, inputById } from '../chat/view/dom.js';
import { pushAddress, readAddress, replaceAddress } from './address.js';
import { alertChoices, alertOfNews, waitingIn } from './alerts.js';
import { ask, collect, failed, fetchSettings, isRefusal, script } from './api.js';
import { appearance } from './appearance.js';
import { showLapsed, showUnsent } from './banners.js';
import { checklist, stepsLeft } from './checklist.js';
import { hasOwnPassword, noteOwnPassword } from './choices.js';
import { afterOutage, attempt, button, onSubmit, showReachable } from './dom.js';
import { embed } from './embed.js';
import { failover } from './failover.js';
import { takeHandover } from './handover.js';
import { Inbox } from './inbox.js';
import { accept, acceptWithNewAccount, invitation } from './invitation.js';
import { bans, forums, members } from './lists.js';
import { live } from './live.js';
import { log } from './log.js';
import { badge, drawTabs, panelsOf, showCount } from './navigation.js';
import { notifications, warnings } from './notifications.js';
import { outbox } from './outbox.js';
import { fetchProfile, person, sendPassword } from './person.js';
import { nameForm, openPasswordDialog } from './profile.js';
import { forgetDevice, lapsed, ownDevice } from './push.js';
import { replies } from './replies.js';
import { settings } from './settings.js';
import { bots, team } from './team.js';
import { language, text } from './texts.js';
import { hasUnsaved, mayDiscard, replacePanel } from './unsaved.js';

/** @typedef {import('./api.js').Site} Site */

const NEW = 'new';
const PASSWORD_MIN = 8;
/** Without a site there is no stream that would end with the session, so the page asks this often. */
const CHECK_EVERY_MS = 5000;
/** @type {Record<string, import('./api.js').Panel>} */
const PANELS = { forums, members, bans, replies, appearance, embed, notifications, settings, team, bots, log };

let shownSite = '';
let shownPanel = '';
let [draws, looks] = [0, 0];
/** @type {Inbox | null} While it is shown. */
let inbox = null;
/** @type {string[]} The page has brought these from another hub, for the conversation that it opens first. */
let pictures = [];
/** The last drawing of the page has not finished, perhaps because the hub was away. */
let isOutdated = true;
/** The navigation reminds of steps of the checklist. */
let hasStepsLeft = false;
/** The server has a mail server. */
let sendsMail = false;

const mayLeave = () => (inbox?.mayLeave() ?? true) && mayDiscard();

/** @param {Record<string, unknown>} parts By their ids: whether each is shown. */
const show = (parts) => Object.entries(parts).forEach(([id, isShown]) => { inputById(id).hidden = !isShown; });

/** @param {Site[]} sites */
function showElsewhere(sites) {
  const bar = inputById('elsewhere');
  const focused = bar.contains(document.activeElement) && document.activeElement?.getAttribute('value');
  bar.replaceChildren(...sites.map((site) => {
    const control = Object.assign(button('', () => choose(site.id)), { value: site.id });
    control.append(h('bdi', {}, site.settings.name), ...badge(waitingIn(site)));
    return control;
  }));
  [...bar.querySelectorAll('button')].find(({ value }) => value === focused)?.focus();
}

/**
 * The title counts what waits in all sites, and each other site in which something waits has a button.
 * @param {Site[]} sites
 */
function showCounts(sites) {
  const site = sites.find(({ id }) => id === shownSite);
  const total = sites.reduce((sum, one) => sum + waitingIn(one), 0);
  document.title = `${total ? `(${total}) ` : ''}${site?.settings.name ?? text('title')}`;
  showCount('inbox', site ? waitingIn(site) : 0);
  showElsewhere(sites.filter((one) => one !== site && waitingIn(one)));
  if (site?.counts) {
    inbox?.showCounts(site.counts);
  }
  alertOfNews(sites);
}

const listSites = () => collect('', (offset) => ({ list_sites: { offset } }), 'sites');

async function refreshCounts() {
  const look = ++looks;
  const { items } = await listSites();
  if (look !== looks) {
    return;
  }
  showCounts(items);
  // The person has left the team, or the session has ended.
  if (shownSite && !items.some(({ id }) => id === shownSite)) {
    await draw();
  }
}

/**
 * Returns the password that the dashboard has passed on, while it is still this person's.
 * @param {import('./person.js').Profile} profile
 */
function handedOverTo({ email }) {
  const { credentials } = person.handover;
  return credentials?.email.toLowerCase() === email && !hasOwnPassword(email) ? credentials.password : '';
}

/** @param {import('./person.js').Profile} profile */
function showProfile(profile) {
  // Drawing the inbox again would close its conversation.
  const saved = async () => (inbox ? showProfile((await refreshSteps()).profile) : draw());
  inputById('who').textContent = profile.name || profile.email;
  inputById('own-address').textContent = profile.email;
  inputById('own-name').replaceChildren(nameForm(profile, saved));
  inputById('new-password').onclick = () => {
    // The dialog returns the focus to where it was, which must not be in the closed menu.
    inputById('account').toggleAttribute('open', false);
    inputById('account').querySelector('summary')?.focus();
    openPasswordDialog(profile, handedOverTo(profile), saved);
  };
  const count = body.querySelectorAll('#notices .warning:not(:empty)').length;
  inputById('notices').firstElementChild?.replaceChildren(`${text('notices')} (${count})`);
  show({ notices: count });
}

/** @param {string} name */
async function openPanel(name) {
  if (mayLeave()) {
    // The inbox's own tab leaves its conversation open.
    if (name !== 'inbox' || !inbox || isOutdated) {
      pushAddress(`${shownSite}/${name}`);
    }
    await draw();
    window.scrollTo(0, 0);
  }
}

/**
 * Returns what the checklist is about.
 * @param {Site} site
 * @param {import('./person.js').Profile} profile
 * @param {import('./api.js').AllSettings | null} stored
 */
function standingOf(site, profile, stored) {
  return { site, profile, hasOwnLook: Boolean(stored?.color || stored?.logo || stored?.button_text) };
}

/** @param {import('./checklist.js').Standing | undefined} standing */
function showStepsLeft(standing) {
  const count = standing ? stepsLeft(standing) : 0;
  hasStepsLeft = count > 0;
  showCount('setup', count);
}

/** Asks again what the checklist is about, because a step can be done elsewhere: by a first message, or by the link in a mail. */
async function refreshSteps() {
  const id = shownSite;
  const [profile, shown, device, stored] = await Promise.all([fetchProfile(), ask(id, { show: {} }), ownDevice(id), fetchSettings(id)]);
  const standing = standingOf({ ...shown.sites[0], sendsMail, device }, profile, stored);
  if (id === shownSite) {
    showStepsLeft(standing);
  }
  return standing;
}

/**
 * @param {string} panel
 * @param {import('./checklist.js').Standing} standing
 */
function contentOf(panel, standing) {
  if (panel !== 'setup') {
    return PANELS[panel]?.(standing.site, draw) ?? [];
  }
  return checklist(standing, { redraw: draw, open: openPanel, look: refreshSteps, handedOver: handedOverTo(standing.profile) });
}

/** Says above the log-in form what its person is invited to, and suggests the address that the operator has named. */
function showInvitation() {
  const owner = invitation()?.owner ?? '';
  inputById('invited').firstElementChild?.replaceChildren(text(owner ? 'invited-owner' : 'invited'));
  inputById('email').value ||= owner;
}

async function draw() {
  const number = ++draws;
  isOutdated = true;
  const [profile, { items, reply: listed }] = await Promise.all([fetchProfile(), listSites()]);
  const [{ email }, sites, mayCreate] = [profile, /** @type {Site[]} */ (items), listed.policy.enabled && listed.policy.creators !== 'operator'];
  const { site: wanted, place: wantedPlace } = readAddress();
  sendsMail = listed.sends_mail;
  const { id = '', counts = null } = (wanted === NEW ? null : sites.find((one) => one.id === wanted) ?? sites[0]) ?? {};
  const [shown, devices] = await Promise.all([id ? ask(id, { show: {} }) : undefined, Promise.all(sites.map((one) => ownDevice(one.id)))]);
  /** @type {Site | undefined} */
  const site = shown && { ...shown.sites[0], sendsMail, device: devices[sites.findIndex((one) => one.id === id)] };
  // Somebody else's session may have lapsed here without a log-out.
  await (email && forgetDevice((other) => !sites.some((one) => one.id === other)));
  const names = panelsOf(site);
  // The address may name a site that is gone, or is somebody else's.
  const place = id === wanted ? wantedPlace : '';
  const isNewSite = site && !site.forums && !site.inbox && !place;
  const panel = names.includes(place) ? place : isNewSite ? 'setup' : 'inbox';
  // The rest of the page works without the site's settings.
  const standing = site && standingOf(site, profile, await fetchSettings(id).catch(() => null));
  const content = standing ? await contentOf(panel, standing) : [];
  const notices = site && panel === 'inbox' ? await warnings(site, draw) : [];
  if (number !== draws || lifetime.hasEnded()) {
    return;
  }
  [shownSite, looks] = [id, looks + 1];
  shownPanel = panel;
  isOutdated = false;
  failover.settle();
  const firstFolder = !counts?.open && counts?.moderation ? 'moderation' : 'open';
  inbox = site && panel === 'inbox' ? new Inbox(site, place && place !== 'inbox' ? place : firstFolder, pictures.splice(0)) : null;
  // The inbox writes its own address.
  if (site && !inbox) {
    replaceAddress(`${id}/${panel}`);
  }
  outbox.wake();
  inputById('warnings').replaceChildren(...notices);
  showInvitation();
  show({ 'invited': !email && invitation(), 'login': !email, 'account': email, 'chooser': sites.length, 'create': email && !site && mayCreate });
  show({ 'guest-choice': !email && profile.user });
  show({ 'closed': email && !site && !mayCreate, 'tabs': site, 'without-site': !site && !listed.policy.sites_only });
  showProfile(profile);
  inputById('site').replaceChildren(...sites.map((one) => new Option(one.settings.name, one.id)), new Option(`${text('new-site')}…`, NEW));
  inputById('site').value = id || NEW;
  inputById('heading').textContent = text(site ? panel : 'title');
  drawTabs(names, panel, openPanel);
  showStepsLeft(standing);
  showCounts(sites);
  replacePanel(inputById('panel'), inbox ? [inbox.element] : content, `${id}/${panel}`);
  live.follow(id);
  await inbox?.refresh();
}

/**
 * @param {string} address It names a site, and may name a place in it.
 * @param {(address: string) => void} [setAddress]
 */
async function choose(address, setAddress = pushAddress) {
  if (!mayLeave()) {
    inputById('site').value = shownSite;
    return;
  }
  setAddress(address);
  await draw();
}

/** Draws the page, and accepts an invitation once somebody is logged in. */
async function enter() {
  const invited = invitation();
  await draw();
  if (!invited || inputById('account').hidden) {
    return '';
  }
  const outcome = await accept(invited, (await fetchProfile()).email);
  // The invitation's token must not stay in the browser's history.
  await choose(invited.place, replaceAddress);
  return outcome;
}

/**
 * Returns the value of `leave_guest`, which tells the hub whether the browser's guest is somebody else.
 * @param {boolean} hasUsedForm A login that is handed over shows no form, and so no question.
 */
function guestAnswer(hasUsedForm) {
  if (!hasUsedForm || inputById('guest-choice').hidden) {
    return 'unasked';
  }
  return inputById('guest-along').checked ? '0' : '1';
}

/**
 * The hub does not say why it has refused a login.
 * @param {import('./handover.js').Credentials} credentials
 */
function loginRefusal({ email, password }) {
  if (!isAddress(email)) {
    return text('bad-address');
  }
  return [...password].length < PASSWORD_MIN ? text('short-password', PASSWORD_MIN) : text('wrong-password');
}

/**
 * Logs in, and ends the run.
 * @param {import('./handover.js').Credentials} credentials
 * @param {'typed' | 'invited' | 'handed-over'} source An invited owner has just made the account.
 */
async function logIn(credentials, source) {
  const { email, password } = credentials;
  const answer = await sendPassword({ 'email-opt': email, 'pd': password, 'leave_guest': guestAnswer(source !== 'handed-over') });
  if (!/LOGGED_IN|NEW_USER,/.test(answer)) {
    throw new Error(loginRefusal(credentials));
  }
  if (source === 'handed-over') {
    person.enter(email, { credentials });
  } else if (source === 'invited' || answer.includes('NEW_USER')) {
    noteOwnPassword(email);
    person.enter(email, { said: text('new-account', email) });
  } else {
    person.enter(email, {});
  }
}

/**
 * Lets an invited owner in whose log-in was refused, because a stranger may have registered their address.
 * @param {import('./handover.js').Credentials} credentials
 * @param {unknown} refusal Anybody else is told this.
 */
async function takeAddress(credentials, refusal) {
  const invited = invitation();
  if (!invited || invited.owner !== credentials.email.toLowerCase() || !await acceptWithNewAccount(invited, credentials.password)) {
    throw refusal;
  }
  replaceAddress(invited.place);
  await logIn(credentials, 'invited');
}

onSubmit(inputById('login'), () => {
  const credentials = { email: inputById('email').value.trim(), password: inputById('password').value };
  return logIn(credentials, 'typed').catch((refusal) => takeAddress(credentials, refusal));
});
inputById('forgot').onclick = () => attempt(async () => {
  if (!inputById('email').reportValidity()) {
    return '';
  }
  if (!isAddress(inputById('email').value)) {
    throw new Error(text('bad-address'));
  }
  return JSON.parse((await script('clear-pass-phone.php', { email: inputById('email').value.trim(), lang: language })).replace(/^\((.*)\)$/s, '$1'));
});
inputById('logout').onclick = () => {
  if (hasUnsent('') ? window.confirm(text('unsent-question')) && mayDiscard() : mayLeave()) {
    person.logOut();
  }
};
// A menu closes with Escape, and when something else is pressed. A press in the conversation's frame only takes the focus from this window.
const closeMenus = (/** @type {Event} */ { target }) => body.querySelectorAll('.menu[open]').forEach((menu) => {
  menu.toggleAttribute('open', target instanceof Node ? menu.contains(target) : !document.hasFocus());
});
listen(window, 'pointerdown', closeMenus);
listen(window, 'blur', closeMenus);
listen(window, 'keydown', (event) => {
  const menu = body.querySelector('.menu[open] summary');
  if (event.key === 'Escape' && menu instanceof HTMLElement) {
    menu.click();
    menu.focus();
  } else {
    inbox?.takeKey(event);
  }
});
// The conversation's frame passes Escape on.
listen(window, 'message', ({ origin, data }) => origin === window.location.origin && data?.close && attempt(async () => inbox?.close()));
// On a phone, the notices are folded into one line.
const wide = window.matchMedia('(min-width: 48.01rem) and (min-height: 30.01rem)');
const foldNotices = () => inputById('notices').toggleAttribute('open', wide.matches);
wide.onchange = foldNotices;
lifetime.ending.on(() => { wide.onchange = null; });
foldNotices();
inputById('site').onchange = () => attempt(() => choose(inputById('site').value));
onSubmit(inputById('create'), async () => {
  const [name, origin] = [inputById('new-name'), inputById('new-origin')];
  const { sites } = await ask('', { create: { name: name.value, origins: origin.value.split(/[\s,]+/), desk: inputById('new-desk').checked } });
  name.value = origin.value = '';
  await choose(sites[0].id, replaceAddress);
});

outbox.isOpen = (id) => inbox?.current?.id === id && Boolean(inbox.current.chat());
outbox.changed.on(() => {
  inbox?.drawRows();
  showUnsent(inbox?.current?.id, (site, id) => (inbox && site === shownSite ? inbox.select({ id }) : choose(`${site}/${id}`)));
});
lapsed.changed.on(() => showLapsed(draw));

async function packView() {
  // What was typed into a form would be gone on another hub, and nobody would learn that an action which is under way has failed.
  if (hasUnsaved() || body.querySelector(':is(#panel, dialog) [aria-busy=true]') || inbox?.current?.chat()?.hasUnstoredMessage()) {
    return null;
  }
  const error = isOutdated ? '' : body.querySelector('#said.error')?.textContent ?? '';
  const view = { error: afterOutage(error), pictures: await inbox?.current?.chat()?.packPictures() ?? pictures };
  // A conversation stores its draft as it goes.
  inputById('panel').replaceChildren(text('moving'));
  return view;
}

// A look that fails is repeated when the hub is back.
const refreshQuietly = () => Promise.all([refreshCounts(), inbox?.refresh()]).catch(() => {});
live.changed.on(refreshQuietly);
// Of the other sites, the stream tells only of unanswered conversations. Held messages and reports are asked for.
live.idle.on(() => refreshCounts().catch(() => {}));
live.idle.on(() => hasStepsLeft && !document.hidden && refreshSteps().catch(() => {}));
live.connected.on((isConnected) => (isConnected ? show({ offline: false }) : failed.emit()));
// A stream ends with its session.
live.connected.on((isConnected) => isConnected || person.check());
every(() => person.user && !shownSite && person.check(), CHECK_EVERY_MS);
failed.on(() => failover.watch(packView));
failover.lost.on(() => show({ offline: true }));
// Without a stream, each failed attempt to open one leads here, so the inbox stays current.
failover.restored.on(() => {
  show({ offline: false });
  showReachable();
  // An open conversation stays.
  return isOutdated && !inbox?.current ? attempt(enter) : refreshQuietly();
});
listen(document, 'visibilitychange', () => document.hidden || Promise.all([refreshQuietly(), shownSite && ownDevice(shownSite)]));
listen(window, 'hashchange', () => attempt(async () => {
  const { site, place } = readAddress();
  const isPanel = place === 'setup' || place in PANELS;
  // A drawing that is under way would replace the inbox.
  if (inbox && !isOutdated && site === shownSite && place && !isPanel) {
    return inbox.follow(place);
  }
  if (mayLeave()) {
    return enter();
  }
  // The next drawing would follow the address.
  pushAddress(inbox?.address() ?? `${shownSite}/${shownPanel}`);
  return '';
}));
if (navigator.serviceWorker) {
  // The service worker says where a notification leads that was tapped. Each run replaces this handler.
  navigator.serviceWorker.onmessage = ({ data: place }) => attempt(() => choose(place));
}

/** @returns {Promise<string>} The page says this. */
async function start() {
  const brought = await failover.arrive();
  pictures = brought?.pictures ?? [];
  // Until the hub has heard of a logout, it would go on pushing to this browser.
  if (waitingLogouts().length && !store.get('account')) {
    forgetDevice(() => true);
  }
  sendLogouts();
  inputById('alerts').append(...alertChoices());
  const handedOver = await takeHandover(async () => (await fetchProfile()).email);
  // The password may have been changed since, and then the page shows its login form.
  const refusal = handedOver && await logIn(handedOver, 'handed-over').then(() => '', (error) => error.message);
  const outcome = await enter();
  if (brought?.error) {
    throw new Error(brought.error);
  }
  return `${person.handover.said ?? ''} ${outcome || refusal || ''}`.trim();
}

if (!lifetime.isFirst) {
  // The browser may have filled in the first person's values before the body was copied.
  body.querySelectorAll('form').forEach((form) => form.reset());
}
if (person.handover.isLoggedOut) {
  // The hub may be away, and then the page shows no more than this.
  show({ login: true });
  const logo = body.querySelector('.brand img');
  logo?.addEventListener('error', () => logo.remove());
  inputById('said').textContent = person.handover.said ?? '';
  attempt(() => start().catch((error) => {
    if (isRefusal(error)) {
      throw error;
    }
    return person.handover.said;
  }));
} else {
  attempt(start);
}

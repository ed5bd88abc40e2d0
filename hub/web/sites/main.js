// The page of sites' owners and moderators: logging in, making a site, and choosing a site and one of its panels.

import { h, inputById } from '../chat/view/dom.js';
import { alertChoices, alertOfNews, waitingIn } from './alerts.js';
import { adoptSession, ask, collect, failed, fetchSettings, script, tellChats } from './api.js';
import { appearance } from './appearance.js';
import { showLapsed, showUnsent } from './banners.js';
import { checklist, stepsLeft } from './checklist.js';
import { attempt, button, onSubmit } from './dom.js';
import { embed } from './embed.js';
import { failover } from './failover.js';
import { takeHandover } from './handover.js';
import { Inbox } from './inbox.js';
import { accept, acceptWithNewAccount, invitation } from './invitation.js';
import { bans, forums, log, members } from './lists.js';
import { live } from './live.js';
import { badge, drawTabs, panelsOf, showCount } from './navigation.js';
import { notifications, warnings } from './notifications.js';
import { outbox } from './outbox.js';
import { fetchProfile, hasOwnPassword, nameForm, noteOwnPassword } from './profile.js';
import { forgetDevice, lapsed, ownDevice } from './push.js';
import { replies } from './replies.js';
import { settings } from './settings.js';
import { forgetDrafts } from './storage.js';
import { bots, team } from './team.js';
import { language, text } from './texts.js';
import { hasUnsaved, isSaving, mayDiscard, replacePanel, unsavedPanel } from './unsaved.js';

/** @typedef {import('./api.js').Site} Site */

const NEW = 'new';
/** @type {Record<string, import('./api.js').Panel>} */
const PANELS = { forums, members, bans, replies, appearance, embed, notifications, settings, team, bots, log };

let [shownSite, panel] = ['', ''];
let [draws, looks] = [0, 0];
/** @type {Inbox | null} While it is shown. */
let inbox = null;
/** @type {string[]} The page has brought these from another hub, for the conversation that it opens first. */
let pictures = [];
/** The last drawing of the page has not finished, perhaps because the hub was away. */
let isOutdated = true;
/** @type {import('./handover.js').Credentials | null} The dashboard has passed these on. */
let handedOver = null;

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
  // The session has ended, or its person has left the team.
  if (shownSite && !items.some(({ id }) => id === shownSite)) {
    await draw();
  }
}

/** @param {import('./profile.js').Profile} profile */
function showProfile(profile) {
  // Drawing the inbox again would close its conversation.
  const saved = async () => (inbox ? showProfile(await fetchProfile()) : draw());
  inputById('who').textContent = profile.name || profile.email;
  inputById('own-address').textContent = profile.email;
  inputById('own-name').replaceChildren(nameForm(profile, saved));
  const count = document.querySelectorAll('#notices .warning:not(:empty)').length;
  inputById('notices').firstElementChild?.replaceChildren(`${text('notices')} (${count})`);
  show({ notices: count });
}

/** @param {string} name */
async function openPanel(name) {
  if (mayLeave()) {
    panel = name;
    await draw();
    window.scrollTo(0, 0);
  }
}

/**
 * Returns what the checklist is about. The rest of the page works without the site's settings.
 * @param {Site} site
 * @param {import('./profile.js').Profile} profile
 */
async function standingOf(site, profile) {
  const stored = await fetchSettings(site.id).catch(() => null);
  return { site, profile, hasOwnLook: Boolean(stored?.color || stored?.logo || stored?.button_text) };
}

/** @param {import('./checklist.js').Standing} standing */
function contentOf(standing) {
  if (panel !== 'setup') {
    return PANELS[panel]?.(standing.site, draw) ?? [];
  }
  const isTheirs = handedOver?.email.toLowerCase() === standing.profile.email && !hasOwnPassword(standing.profile.email);
  return checklist(standing, { redraw: draw, open: openPanel, handedOver: (isTheirs && handedOver?.password) || '' });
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
  if (adoptSession()) {
    // Waiting answers are not sent until the page knows whose session this is.
    outbox.author = 0;
  }
  const [profile, { items, reply: listed }] = await Promise.all([fetchProfile(), listSites()]);
  const [{ email }, sites, mayCreate] = [profile, /** @type {Site[]} */ (items), listed.policy.enabled && listed.policy.creators !== 'operator'];
  const [wanted, place = ''] = window.location.hash.slice(1).split('/');
  const { id = '', counts = null } = (wanted === NEW ? null : sites.find((one) => one.id === wanted) ?? sites[0]) ?? {};
  const [shown, devices] = await Promise.all([id ? ask(id, { show: {} }) : undefined, Promise.all(sites.map((one) => ownDevice(one.id)))]);
  /** @type {Site | undefined} */
  const site = shown && { ...shown.sites[0], sendsMail: listed.sends_mail, device: devices[sites.findIndex((one) => one.id === id)] };
  // Somebody else's session may have lapsed here without a log-out.
  await (email && forgetDevice((other) => !sites.some((one) => one.id === other)));
  const names = panelsOf(site);
  const isNewSite = site && !site.forums && !site.inbox && !place;
  panel = unsavedPanel(profile.user, id) || (names.includes(panel) ? panel : isNewSite ? 'setup' : 'inbox');
  const standing = site && await standingOf(site, profile);
  const content = standing ? await contentOf(standing) : [];
  const notices = site && panel === 'inbox' ? await warnings(site, draw) : [];
  if (number !== draws) {
    return;
  }
  [shownSite, looks] = [id, looks + 1];
  isOutdated = false;
  failover.settle();
  outbox.author = email ? profile.user : 0;
  inbox = site && panel === 'inbox' ? new Inbox(site, place || (!counts?.open && counts?.moderation ? 'moderation' : ''), pictures.splice(0)) : null;
  outbox.wake();
  inputById('warnings').replaceChildren(...notices);
  showInvitation();
  show({ 'invited': !email && invitation(), 'login': !email, 'account': email, 'chooser': sites.length, 'create': email && !site && mayCreate });
  show({ 'closed': email && !site && !mayCreate, 'tabs': site, 'without-site': !site && !listed.policy.sites_only });
  showProfile(profile);
  inputById('site').replaceChildren(...sites.map((one) => new Option(one.settings.name, one.id)), new Option(`${text('new-site')}…`, NEW));
  inputById('site').value = id || NEW;
  inputById('heading').textContent = text(site ? panel : 'title');
  drawTabs(names, panel, openPanel);
  showCount('setup', standing ? stepsLeft(standing) : 0);
  showCounts(sites);
  replacePanel(inputById('panel'), inbox ? [inbox.element] : content, { user: profile.user, site: id, panel });
  live.follow(id);
  await inbox?.refresh();
}

/** @param {string} id */
async function choose(id) {
  if (!mayLeave()) {
    inputById('site').value = shownSite;
    return;
  }
  window.history.replaceState(null, '', `#${id}`);
  panel = '';
  await draw();
}

/** Draws the page, and accepts an invitation once somebody is logged in. */
async function enter(wantedPanel = '') {
  const invited = invitation();
  panel = wantedPanel;
  await draw();
  if (!invited || inputById('account').hidden) {
    return '';
  }
  const outcome = await accept(invited, (await fetchProfile()).email);
  await choose(invited.place);
  return outcome;
}

/**
 * Resolves with whether this has made a new account.
 * @param {import('./handover.js').Credentials} credentials
 */
async function logIn({ email, password }) {
  const answer = await script('confirm.php', { 'email-opt': email, 'pd': password, 'lang': language, 'leave_guest': '1' });
  if (!/LOGGED_IN|NEW_USER,/.test(answer)) {
    throw new Error(text('short-password', 8));
  }
  tellChats();
  return answer.includes('NEW_USER');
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
  window.history.replaceState(null, '', `#${invited.place}`);
  await logIn(credentials);
  return true;
}

onSubmit(inputById('login'), async () => {
  const email = inputById('email').value.trim();
  const credentials = { email, password: inputById('password').value };
  const isNew = await logIn(credentials).catch((refusal) => takeAddress(credentials, refusal));
  inputById('password').value = '';
  if (isNew) {
    noteOwnPassword(email);
  }
  return `${isNew ? text('new-account', email) : ''} ${await enter()}`.trim();
});
inputById('forgot').onclick = () => attempt(async () => {
  if (!inputById('email').reportValidity()) {
    return '';
  }
  return JSON.parse((await script('clear-pass-phone.php', { email: inputById('email').value.trim(), lang: language })).replace(/^\((.*)\)$/s, '$1'));
});
inputById('logout').onclick = () => attempt(async () => {
  if (!(outbox.isEmpty() ? mayLeave() : window.confirm(text('unsent-question')) && mayDiscard())) {
    return;
  }
  await script('logout.php', {});
  outbox.author = 0;
  await forgetDevice(() => true);
  inputById('account').removeAttribute('open');
  // A conversation stores its draft as it goes.
  inputById('panel').replaceChildren();
  forgetDrafts();
  tellChats();
  await draw();
});
// A menu closes with Escape, and when something else is pressed. A press in the conversation's frame only takes the focus from this window.
const closeMenus = (/** @type {Event} */ { target }) => document.querySelectorAll('.menu[open]').forEach((menu) => {
  menu.toggleAttribute('open', target instanceof Node ? menu.contains(target) : !document.hasFocus());
});
window.addEventListener('pointerdown', closeMenus);
window.addEventListener('blur', closeMenus);
window.addEventListener('keydown', (event) => {
  const menu = document.querySelector('.menu[open] summary');
  if (event.key === 'Escape' && menu instanceof HTMLElement) {
    menu.click();
    menu.focus();
  } else {
    inbox?.takeKey(event);
  }
});
// The conversation's frame passes Escape on.
window.addEventListener('message', ({ origin, data }) => origin === window.location.origin && data?.close && attempt(async () => inbox?.close()));
// On a phone, the notices are folded into one line.
const wide = window.matchMedia('(min-width: 48.01rem) and (min-height: 30.01rem)');
const foldNotices = () => inputById('notices').toggleAttribute('open', wide.matches);
wide.addEventListener('change', foldNotices);
foldNotices();
inputById('site').onchange = () => attempt(() => choose(inputById('site').value));
onSubmit(inputById('create'), async () => {
  const [name, origin] = [inputById('new-name'), inputById('new-origin')];
  const { sites } = await ask('', { create: { name: name.value, origins: origin.value.split(/[\s,]+/), desk: inputById('new-desk').checked } });
  name.value = origin.value = '';
  await choose(sites[0].id);
});

outbox.isOpen = (id) => inbox?.current?.id === id && Boolean(inbox.current.chat());
outbox.changed.on(() => {
  inbox?.drawRows();
  showUnsent(inbox?.current?.id, (site, id) => (inbox && site === shownSite ? inbox.select({ id }) : choose(`${site}/${id}`)));
});
lapsed.changed.on(() => showLapsed(draw));

async function packView() {
  // What was typed into a form would be gone on another hub.
  if (hasUnsaved() || isSaving() || inbox?.current?.chat()?.hasUnstoredMessage()) {
    return null;
  }
  const view = { panel, pictures: await inbox?.current?.chat()?.packPictures() ?? pictures };
  // A conversation stores its draft as it goes.
  inputById('panel').replaceChildren(text('moving'));
  return view;
}

// A look that fails is repeated when the hub is back.
const refreshQuietly = () => Promise.all([refreshCounts(), inbox?.refresh()]).catch(() => {});
live.changed.on(refreshQuietly);
// Of the other sites, the stream tells only of unanswered conversations. Held messages and reports are asked for.
live.idle.on(() => refreshCounts().catch(() => {}));
live.connected.on((isConnected) => (isConnected ? show({ offline: false }) : failed.emit()));
failed.on(() => failover.watch(packView));
failover.lost.on(() => show({ offline: true }));
// Without a stream, each failed attempt to open one leads here, so the inbox stays current.
failover.restored.on(() => {
  show({ offline: false });
  // An open conversation stays, unless the page has yet to learn whose session it has adopted.
  const keepsConversation = inbox?.current && (outbox.author || inbox.current.chat()?.isBusy());
  return isOutdated && !keepsConversation ? attempt(() => enter(panel)) : refreshQuietly();
});
document.addEventListener('visibilitychange', () => document.hidden || Promise.all([refreshQuietly(), shownSite && ownDevice(shownSite)]));
window.addEventListener('hashchange', () => attempt(async () => {
  const [site, place] = window.location.hash.slice(1).split('/');
  if (inbox && site === shownSite && place) {
    return inbox.follow(place);
  }
  if (mayLeave()) {
    return enter();
  }
  // The next drawing would follow the address.
  window.history.replaceState(null, '', `#${shownSite}`);
  return '';
}));
// The service worker says where a notification leads that was tapped.
navigator.serviceWorker?.addEventListener('message', ({ data: place }) => attempt(() => choose(place)));
navigator.serviceWorker?.startMessages();
attempt(async () => {
  const brought = await failover.arrive();
  pictures = brought?.pictures ?? [];
  inputById('alerts').append(...alertChoices());
  handedOver = await takeHandover(async () => (await fetchProfile()).email);
  // The password may have been changed since, and then the page shows its log-in form.
  const refusal = handedOver && await logIn(handedOver).then(() => '', (error) => error.message);
  return await enter(brought?.panel) || refusal || '';
});

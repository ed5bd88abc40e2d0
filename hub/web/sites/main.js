// The page of sites' owners and moderators: logging in, making a site, and choosing a site and one of its panels.

import { h, inputById } from '../chat/view/dom.js';
import { ask, script, tellChats } from './api.js';
import { forgetDrafts } from './conversation.js';
import { attempt, button, onSubmit } from './dom.js';
import { embed } from './embed.js';
import { countsOf, createInbox } from './inbox.js';
import { bans, forums, log, members } from './lists.js';
import { live } from './live.js';
import { mailWarnings, notifications } from './notifications.js';
import { settings } from './settings.js';
import { bots, team } from './team.js';
import { language, text } from './texts.js';

/** @typedef {import('./api.js').Site} Site */

const NEW = 'new';
/** @type {Record<string, import('./api.js').Panel>} */
const PANELS = { forums, members, bans, embed, notifications, settings, team, bots, log };
const FOR_OWNERS = ['members', 'settings', 'team', 'bots', 'log'];

let panel = '';
let draws = 0;
/** Brings the counts up to date, and the inbox if it is shown. */
let refresh = async () => {};

/** @param {Record<string, unknown>} parts By their ids: whether each is shown. */
const show = (parts) => Object.entries(parts).forEach(([id, isShown]) => { inputById(id).hidden = !isShown; });

/** The site and the token of the invitation whose link has led here. */
const invitation = () => /^#join=(\w+)\.(\w+)/.exec(window.location.hash)?.slice(1);

/**
 * @param {Site | undefined} site
 * @param {import('./inbox.js').Counts} [counts]
 */
function showCount(site, counts) {
  const waiting = counts ? counts.open + counts.moderation : 0;
  document.title = `${waiting ? `(${waiting}) ` : ''}${site?.settings.name ?? text('title')}`;
  inputById('tabs').firstElementChild?.replaceChildren(text('inbox'), ...(waiting ? [' ', h('span', { className: 'count' }, String(waiting))] : []));
}

/** @param {string[]} names */
function drawTabs(names) {
  const bar = inputById('tabs');
  const hadFocus = bar.contains(document.activeElement);
  bar.replaceChildren(...names.map((name) => Object.assign(button(text(name), () => {
    panel = name;
    return draw();
  }, ''), { ariaCurrent: name === panel ? 'page' : null })));
  if (hadFocus) {
    /** @type {HTMLElement | undefined} */ (bar.children[names.indexOf(panel)])?.focus();
  }
}

async function draw() {
  const number = ++draws;
  const [{ email }, listed] = await Promise.all([script('session', {}).then(JSON.parse), ask('', { list_sites: {} })]);
  const [sites, mayCreate] = [/** @type {Site[]} */ (listed.sites), listed.policy.enabled && listed.policy.creators !== 'operator'];
  const [wanted, place = ''] = window.location.hash.slice(1).split('/');
  const id = wanted === NEW ? undefined : (sites.find((one) => one.id === wanted) ?? sites[0])?.id;
  const [shown, counts] = id ? await Promise.all([ask(id, { show: {} }), countsOf(id)]) : [];
  /** @type {Site | undefined} */
  const site = shown && { ...shown.sites[0], sendsMail: listed.sends_mail };
  // A desk's forums are its conversations.
  const names = ['inbox', ...Object.keys(PANELS)].filter((name) => (site?.role === 'owner' || !FOR_OWNERS.includes(name)) && !(site?.desk && name === 'forums'))
    .filter((name) => name !== 'members' || site?.confinement?.members_only);
  panel = names.includes(panel) ? panel : site && !site.forums && !site.inbox && !place ? 'embed' : 'inbox';
  const content = site && panel !== 'inbox' ? await PANELS[panel](site, draw) : [];
  if (number !== draws) {
    return;
  }
  const inbox = site && panel === 'inbox' && createInbox(site, place || (!counts?.open && counts?.moderation ? 'moderation' : ''), (now) => showCount(site, now));
  show({ 'invited': !email && invitation(), 'login': !email, 'account': email, 'chooser': sites.length, 'create': email && !site && mayCreate });
  show({ 'closed': email && !site && !mayCreate, 'tabs': site, 'without-site': !site && !listed.policy.sites_only });
  inputById('who').textContent = email;
  inputById('site').replaceChildren(...sites.map((one) => new Option(one.settings.name, one.id)), new Option(`${text('new-site')}…`, NEW));
  inputById('site').value = id ?? NEW;
  drawTabs(names);
  showCount(site, counts);
  inputById('panel').replaceChildren(...(inbox ? [...mailWarnings(site), inbox.element] : content));
  refresh = inbox ? inbox.refresh : async () => showCount(site, id ? await countsOf(id) : undefined);
  live.follow(id ?? '');
  await (inbox && inbox.refresh());
}

/** @param {string} id */
function choose(id) {
  window.history.replaceState(null, '', `#${id}`);
  panel = '';
  return draw();
}

/** Draws the page, and accepts an invitation once somebody is logged in. */
async function enter() {
  const [site, token] = invitation() ?? [];
  panel = '';
  await draw();
  if (!site || inputById('account').hidden) {
    return '';
  }
  const { sites: [joined] } = await ask(site, { accept_invitation: { token } });
  await choose(site);
  return joined.role === 'owner' ? text('own-invitation') : text('joined', joined.settings.name);
}

onSubmit(inputById('login'), async () => {
  const address = inputById('email').value.trim();
  const answer = await script('confirm.php', { 'email-opt': address, 'pd': inputById('password').value, 'lang': language });
  if (!/LOGGED_IN|NEW_USER,/.test(answer)) {
    throw new Error(text('short-password', 8));
  }
  inputById('password').value = '';
  tellChats();
  return `${answer.includes('NEW_USER') ? text('new-account', address) : ''} ${await enter()}`.trim();
});
inputById('forgot').onclick = () => attempt(async () => {
  if (!inputById('email').reportValidity()) {
    return '';
  }
  return JSON.parse((await script('clear-pass-phone.php', { email: inputById('email').value.trim(), lang: language })).replace(/^\((.*)\)$/s, '$1'));
});
inputById('logout').onclick = () => attempt(() => script('logout.php', {}).then(forgetDrafts).then(tellChats).then(draw));
inputById('site').onchange = () => attempt(() => choose(inputById('site').value));
onSubmit(inputById('create'), async () => {
  const [name, origin] = [inputById('new-name'), inputById('new-origin')];
  const { sites } = await ask('', { create: { name: name.value, origins: origin.value.split(/[\s,]+/), desk: inputById('new-desk').checked } });
  name.value = origin.value = '';
  await choose(sites[0].id);
});

// A look that fails is repeated with the next event, or when the stream is back.
const refreshQuietly = () => refresh().catch(() => {});
live.changed.on(refreshQuietly);
live.connected.on((isConnected) => show({ offline: !isConnected }));
document.addEventListener('visibilitychange', () => document.hidden || refreshQuietly());
window.addEventListener('hashchange', () => attempt(enter));
attempt(enter);

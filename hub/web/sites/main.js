// The page of sites' owners and moderators: logging in, making a site, and choosing a site and one of its panels.

import { ask, script, tellChats } from './api.js';
import { attempt, button, byId, h, onSubmit } from './dom.js';
import { bans, forums, inbox, log } from './lists.js';
import { bots, embed, settings } from './settings.js';
import { team } from './team.js';

/** @typedef {import('./api.js').Site} Site */

const NEW = 'new';
/** @type {Record<string, import('./lists.js').Panel>} */
const PANELS = { Inbox: inbox, Forums: forums, Bans: bans, Embed: embed, Settings: settings, Team: team, Bots: bots, Log: log };
const FOR_OWNERS = ['Settings', 'Team', 'Bots', 'Log'];

let panel = '';
let draws = 0;

/** @param {Record<string, unknown>} parts By their ids: whether each is shown. */
const show = (parts) => Object.entries(parts).forEach(([id, isShown]) => { byId(id).hidden = !isShown; });

/** The site and the token of the invitation whose link has led here. */
const invitation = () => /^#join=(\w+)\.(\w+)/.exec(window.location.hash)?.slice(1);

async function draw() {
  const number = ++draws;
  const [{ email }, listed] = await Promise.all([script('session', {}).then(JSON.parse), ask('', { list_sites: {} })]);
  const [sites, mayCreate] = [/** @type {Site[]} */ (listed.sites), listed.policy.enabled && listed.policy.creators !== 'operator'];
  const wanted = window.location.hash.slice(1);
  const id = wanted === NEW ? undefined : (sites.find((one) => one.id === wanted) ?? sites[0])?.id;
  /** @type {Site | undefined} */
  const site = id && (await ask(id, { show: {} })).sites[0];
  const names = Object.keys(PANELS).filter((name) => site?.role === 'owner' || !FOR_OWNERS.includes(name));
  panel = names.includes(panel) ? panel : site && !site.forums && !site.inbox ? 'Embed' : 'Inbox';
  const content = site ? await PANELS[panel](site, draw) : [];
  if (number !== draws) {
    return;
  }
  show({ 'invited': !email && invitation(), 'login': !email, 'account': email, 'chooser': sites.length, 'create': !site && mayCreate, 'closed': !site && !mayCreate, 'tabs': site });
  show({ 'without-site': !site && !listed.policy.sites_only });
  byId('who').textContent = email;
  byId('site').replaceChildren(...sites.map((one) => new Option(one.settings.name, one.id)), new Option('A new site…', NEW));
  byId('site').value = id ?? NEW;
  const hadFocus = byId('tabs').contains(document.activeElement);
  const tabs = names.map((name) => Object.assign(button(name === 'Inbox' && site?.inbox ? `Inbox (${site.inbox})` : name, () => {
    panel = name;
    return draw();
  }), { className: '', ariaCurrent: name === panel ? 'page' : null }));
  byId('tabs').replaceChildren(...tabs);
  if (hadFocus) {
    tabs[names.indexOf(panel)].focus();
  }
  byId('panel').replaceChildren(h('div', {}, ...content));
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
  await draw();
  if (!site || byId('account').hidden) {
    return '';
  }
  const { sites: [joined] } = await ask(site, { accept_invitation: { token } });
  await choose(site);
  return joined.role === 'owner' ? 'This is your own site. The link still works for a colleague.' : `You are a moderator of ${joined.settings.name}.`;
}

onSubmit(byId('login'), async () => {
  const address = byId('email').value.trim();
  const answer = await script('confirm.php', { 'email-opt': address, 'pd': byId('password').value });
  if (!/LOGGED_IN|NEW_USER,/.test(answer)) {
    throw new Error('This is not the account’s password, or a new account’s is shorter than 8 characters.');
  }
  byId('password').value = '';
  tellChats();
  return `${answer.includes('NEW_USER') ? `You have a new account for ${address}. ` : ''}${await enter()}`.trim();
});
byId('forgot').onclick = () => attempt(async () => {
  if (!byId('email').reportValidity()) {
    return '';
  }
  return JSON.parse((await script('clear-pass-phone.php', { email: byId('email').value.trim(), lang: 'en' })).replace(/^\((.*)\)$/s, '$1'));
});
byId('logout').onclick = () => attempt(() => script('logout.php', {}).then(tellChats).then(draw));
byId('site').onchange = () => attempt(() => choose(byId('site').value));
onSubmit(byId('create'), async () => {
  const { sites } = await ask('', { create: { name: byId('new-name').value, origins: byId('new-origin').value.split(/[\s,]+/) } });
  byId('new-name').value = byId('new-origin').value = '';
  await choose(sites[0].id);
});
window.addEventListener('hashchange', () => attempt(enter));
attempt(enter);

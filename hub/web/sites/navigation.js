// The navigation: a button with a symbol for each panel that a person may open.

import { h, inputById } from '../chat/view/dom.js';
import { button } from './dom.js';
import { anyArrow, moveByKeys, setTabStop } from './keys.js';
import { text } from './texts.js';

const SVG = 'http://www.w3.org/2000/svg';

/** @type {Record<string, string>} These are the panels in their order, each with the path of its symbol. */
const SYMBOLS = {
  inbox: 'M3 13h5l1 3h6l1-3h5M3 13l3-8h12l3 8v6H3z',
  setup: 'M3 7l2 2 4-4M3 17l2 2 4-4M13 7h8M13 17h8',
  forums: 'M3 4h18v12H11l-5 5v-5H3z',
  members: 'M8 8a4 4 0 1 0 8 0 4 4 0 0 0-8 0M4 21c1-8 15-8 16 0',
  bans: 'M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0M6 6l12 12',
  replies: 'M13 3 5 14h6l-1 7 8-11h-6z',
  appearance: 'M12 3c3 4 6 7 6 11a6 6 0 0 1-12 0c0-4 3-7 6-11',
  embed: 'm8 7-5 5 5 5M16 7l5 5-5 5',
  notifications: 'M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 21h4',
  settings: 'M3 7h18M3 17h18M8 4v6M16 14v6',
  team: 'M6 8a3 3 0 1 0 6 0 3 3 0 0 0-6 0M2 20c1-7 13-7 14 0M16 5a3 3 0 0 1 0 6M19 15c2 1 3 3 3 5',
  bots: 'M4 8h16v12H4zM12 8V4M9 13v2M15 13v2',
  log: 'M5 3h14v18H5zM9 8h6M9 12h6M9 16h3',
};
const FOR_OWNERS = ['members', 'appearance', 'settings', 'team', 'bots', 'log'];

const bar = moveByKeys(inputById('tabs'), anyArrow);

/** @param {number} count */
export const badge = (count) => (count ? [' ', h('span', { className: 'count' }, String(count))] : []);

/** @param {string} name */
function symbol(name) {
  const [svg, path] = ['svg', 'path'].map((tag) => document.createElementNS(SVG, tag));
  svg.setAttribute('viewBox', '0 0 24 24');
  svg.setAttribute('aria-hidden', 'true');
  path.setAttribute('d', SYMBOLS[name]);
  svg.append(path);
  return svg;
}

/** @param {import('./api.js').Site | undefined} site */
export function panelsOf(site) {
  // A desk's forums are its conversations.
  const lacking = [site?.desk && 'forums', !site?.confinement?.members_only && 'members', ...(site?.role === 'owner' ? [] : FOR_OWNERS)];
  return Object.keys(SYMBOLS).filter((name) => !lacking.includes(name));
}

/**
 * @param {string} name
 * @param {number} count
 */
export function showCount(name, count) {
  bar.querySelector(`[value=${name}]`)?.replaceChildren(symbol(name), text(name), ...badge(count));
}

/**
 * @param {string[]} names
 * @param {string} current
 * @param {(name: string) => Promise<void>} open
 */
export function drawTabs(names, current, open) {
  const hadFocus = bar.contains(document.activeElement);
  const tabs = names.map((name) => Object.assign(button('', () => open(name), ''), { value: name, ariaCurrent: name === current ? 'page' : null }));
  bar.replaceChildren(...tabs);
  names.forEach((name) => showCount(name, 0));

  const chosen = tabs[names.indexOf(current)];
  setTabStop(bar, chosen);
  // On a phone, the row is wider than the screen. The tab goes into its middle, because counts still widen the others.
  chosen?.scrollIntoView({ block: 'nearest', inline: 'center' });
  if (hadFocus) {
    chosen?.focus();
  }
}

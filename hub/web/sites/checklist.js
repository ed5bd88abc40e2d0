// The checklist of a new owner or moderator. Each step has its form, or leads to the panel that has it.

import { h } from '../chat/view/dom.js';
import { choices, hasOwnPassword } from './choices.js';
import { button, hint, line } from './dom.js';
import { embedLine } from './embed.js';
import { mailWarnings } from './notifications.js';
import { nameForm, passwordForm } from './profile.js';
import { rings } from './push.js';
import { text } from './texts.js';

/**
 * @typedef {object} Standing This is what the steps are about.
 * @property {import('./api.js').Site} site
 * @property {import('./person.js').Profile} profile
 * @property {boolean} hasOwnLook
 * @typedef {{ redraw: () => Promise<void>, open: (panel: string) => Promise<void>, handedOver: string }} Page
 * @typedef {{ name: string, isDone: boolean, render: (page: Page) => HTMLElement[] }} Step
 */

/** @param {Standing} standing */
const skippedKey = ({ site, profile }) => `skipped-steps/${site.id}/${profile.user}`;

/**
 * @param {Standing} standing
 * @returns {Step[]}
 */
function stepsOf({ site, profile, hasOwnLook }) {
  const isMailed = site.sendsMail && site.mail.confirmed && !site.mail.refused && Boolean(site.mail.topics);
  const leadTo = (/** @type {Page} */ { open }, /** @type {string} */ panel) => line(button(text(panel), () => open(panel)));
  /** @type {Step[]} */
  const ofOwner = [
    { name: 'embed', isDone: site.forums > 0, render: () => embedLine(site).basics },
    { name: 'appearance', isDone: hasOwnLook, render: (page) => [leadTo(page, 'appearance')] },
  ];
  return [
    ...(site.role === 'owner' ? ofOwner : []),
    { name: 'name', isDone: Boolean(profile.name), render: ({ redraw }) => [nameForm(profile, redraw)] },
    { name: 'password', isDone: hasOwnPassword(profile.email), render: ({ handedOver, redraw }) => [passwordForm(profile, handedOver, redraw)] },
    { name: 'notifications', isDone: isMailed || rings(site.device), render: (page) => [...mailWarnings(site, page.redraw), leadTo(page, 'notifications')] },
  ];
}

/**
 * Returns the number of steps of which the navigation reminds.
 * @param {Standing} standing
 */
export const stepsLeft = (standing) => (choices.get(skippedKey(standing)) ? 0 : stepsOf(standing).filter(({ isDone }) => !isDone).length);

/**
 * @param {Standing} standing
 * @param {Page} page
 */
export function checklist(standing, page) {
  const steps = stepsOf(standing);
  const next = steps.find(({ isDone }) => !isDone);
  const panels = steps.map((step) => h('details', { id: `step-${step.name}`, className: `card panel step${step.isDone ? ' done' : ''}`, open: step === next },
    h('summary', {}, h('h2', {}, text(`step-${step.name}`)), h('small', {}, step.isDone ? '' : text(`step-${step.name}-hint`)), h('span', {}, step.isDone ? text('folder-done') : '')),
    h('div', {}, ...step.render(page))));
  const skip = button(text('skip-steps'), async () => {
    choices.set(skippedKey(standing), true);
    await page.redraw();
  });
  return [hint(text(next ? 'setup-hint' : 'setup-done')), h('div', { className: 'steps' }, ...panels), ...(stepsLeft(standing) ? [line(skip)] : [])];
}

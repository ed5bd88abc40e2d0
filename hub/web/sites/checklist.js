// The checklist of a new owner or moderator. Each step has its form, or leads to the panel that has it.

import { h } from '../chat/view/dom.js';
import { choices, hasOwnPassword } from './choices.js';
import { button, hint, line } from './dom.js';
import { embedLine } from './embed.js';
import { mailWarnings } from './notifications.js';
import { keepCurrent } from './polling.js';
import { nameForm, passwordForm } from './profile.js';
import { rings } from './push.js';
import { text } from './texts.js';

/**
 * @typedef {object} Standing This is what the steps are about.
 * @property {import('./api.js').Site} site
 * @property {import('./person.js').Profile} profile
 * @property {boolean} hasOwnLook
 * @typedef {{ redraw: () => Promise<void>, open: (panel: string) => Promise<void>, look: () => Promise<Standing>, handedOver: string }} Page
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
 * @param {Step} step
 * @param {Page} page
 * @param {boolean} isOpen
 */
function renderStep({ name, isDone, render }, page, isOpen) {
  const summary = h('summary', {}, h('h2', {}, text(`step-${name}`)), h('small', {}, isDone ? '' : text(`step-${name}-hint`)), h('span', {}, isDone ? text('folder-done') : ''));
  return h('details', { id: `step-${name}`, className: `card panel step${isDone ? ' done' : ''}`, open: isOpen }, summary, h('div', {}, ...render(page)));
}

/**
 * Draws a step again that was done elsewhere, unless somebody is typing in it. The other steps stay as they are.
 * @param {Element} list
 * @param {Step} step
 * @param {Page} page
 */
function updateStep(list, step, page) {
  const shown = list.querySelector(`#step-${step.name}`);
  if (shown && shown.classList.contains('done') !== step.isDone && !shown.querySelector('[data-edited], [aria-busy=true]')) {
    const hadFocus = shown.contains(document.activeElement);
    const fresh = renderStep(step, page, shown.hasAttribute('open'));
    shown.replaceWith(fresh);
    if (hadFocus) {
      fresh.querySelector('summary')?.focus();
    }
  }
}

/**
 * @param {Standing} standing
 * @param {Page} page
 */
export function checklist(standing, page) {
  const steps = stepsOf(standing);
  const next = steps.find(({ isDone }) => !isDone);
  const list = h('div', { className: 'steps' }, ...steps.map((step) => renderStep(step, page, step === next)));
  const intro = hint('');
  const skip = line(button(text('skip-steps'), async () => {
    choices.set(skippedKey(standing), true);
    await page.redraw();
  }));

  /** @param {Standing} now */
  function show(now) {
    const current = stepsOf(now);
    current.forEach((step) => updateStep(list, step, page));
    intro.textContent = text(current.every(({ isDone }) => isDone) ? 'setup-done' : 'setup-hint');
    skip.hidden = !stepsLeft(now);
  }

  show(standing);
  keepCurrent(list, async () => show(await page.look()));
  return [intro, list, skip];
}

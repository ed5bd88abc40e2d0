// Keeps what somebody has typed into a panel's form until it is saved, or until they agree to lose it.

import { listen } from '../chat/state/lifetime.js';
import { body } from '../chat/view/dom.js';
import { text } from './texts.js';

/** This names the site and the panel that are shown. */
let shownPlace = '';

const shownForms = () => /** @type {HTMLFormElement[]} */ ([...body.querySelectorAll('#panel form[name][data-edited]')]);

/**
 * @param {HTMLElement} form Only a form with a name is kept.
 * @param {boolean} isEdited
 */
export const markEdited = (form, isEdited) => form.toggleAttribute('data-edited', isEdited);

export const hasUnsaved = () => shownForms().length > 0;

/** A request that is still on its way may fail, and then only its form has what was typed. */
const isSaving = () => Boolean(body.querySelector('#panel form[name][aria-busy=true]'));

/** Asks if anything is not saved. Returns whether the page may go on, and then forgets it. */
export function mayDiscard() {
  if ((hasUnsaved() || isSaving()) && !window.confirm(text('unsaved-question'))) {
    return false;
  }
  shownForms().forEach((form) => markEdited(form, false));
  return true;
}

/**
 * Replaces the content of the panel. An edited form takes the place of the new form with its name.
 * @param {HTMLElement} element
 * @param {HTMLElement[]} content
 * @param {string} place It names the site and the panel.
 */
export function replacePanel(element, content, place) {
  const forms = place === shownPlace ? shownForms() : [];
  shownPlace = place;
  element.replaceChildren(...content);
  for (const form of forms) {
    const fresh = [...element.querySelectorAll('form')].find((one) => one.getAttribute('name') === form.getAttribute('name'));
    if (fresh) {
      fresh.replaceWith(form);
    } else {
      element.append(form);
    }
  }
}

listen(window, 'beforeunload', (event) => (hasUnsaved() || isSaving()) && event.preventDefault());

// Keeps what somebody has typed into a panel's form until it is saved, or until they agree to lose it.

import { text } from './texts.js';

/** These forms are not in the page, because their session has ended. They return when the same person logs in again. */
let setAside = { user: 0, site: '', panel: '', forms: /** @type {HTMLFormElement[]} */ ([]) };

const shownForms = () => /** @type {HTMLFormElement[]} */ ([...document.querySelectorAll('#panel form[name][data-edited]')]);

/**
 * @param {HTMLElement} form Only a form with a name is kept.
 * @param {boolean} isEdited
 */
export const markEdited = (form, isEdited) => form.toggleAttribute('data-edited', isEdited);

export const hasUnsaved = () => shownForms().length + setAside.forms.length > 0;

/** A request that is still on its way may fail, and then only its form has what was typed. */
export const isSaving = () => Boolean(document.querySelector('#panel form[name][aria-busy=true]'));

/** Asks if anything is not saved. Returns whether the page may go on, and then forgets it. */
export function mayDiscard() {
  if ((hasUnsaved() || isSaving()) && !window.confirm(text('unsaved-question'))) {
    return false;
  }
  shownForms().forEach((form) => markEdited(form, false));
  setAside.forms = [];
  return true;
}

/**
 * Returns the panel in which this person has left something unsaved, or an empty name.
 * @param {number} user
 * @param {string} site
 */
export const unsavedPanel = (user, site) => (setAside.forms.length && setAside.user === user && setAside.site === site ? setAside.panel : '');

/**
 * Replaces the content of the panel. An edited form takes the place of the new form with its name.
 * @param {HTMLElement} element
 * @param {HTMLElement[]} content
 * @param {{ user: number, site: string, panel: string }} place
 */
export function replacePanel(element, content, place) {
  const forms = [...setAside.forms, ...shownForms()];
  element.replaceChildren(...content);
  if (!place.site) {
    setAside.forms = forms;
    return;
  }

  const isSamePlace = setAside.user === place.user && setAside.site === place.site && setAside.panel === place.panel;
  for (const form of isSamePlace ? forms : []) {
    const fresh = [...element.querySelectorAll('form')].find((one) => one.getAttribute('name') === form.getAttribute('name'));
    if (fresh) {
      fresh.replaceWith(form);
    } else {
      element.append(form);
    }
  }
  setAside = { ...place, forms: [] };
}

window.addEventListener('beforeunload', (event) => (hasUnsaved() || isSaving()) && event.preventDefault());

// This page's controls, and the line in which it says what has become of an action.

import { body, h, inputById } from '../chat/view/dom.js';
import { ask, isOutage } from './api.js';
import { text } from './texts.js';
import { hasUnsaved, markEdited } from './unsaved.js';

/** The page has last said this of a request that no hub answered. */
let outageSentence = '';

/**
 * Runs an action, and shows the sentence with which it resolves or fails.
 * @param {() => Promise<string | void>} action
 */
export async function attempt(action) {
  const said = inputById('said');
  try {
    const sentence = await action() ?? '';
    const others = sentence === text('saved') && hasUnsaved() ? ` ${text('others-unsaved')}` : '';
    Object.assign(said, { textContent: sentence + others, className: '' });
  } catch (error) {
    showError(error);
  }
}

/** @param {unknown} error */
function showError(error) {
  const sentence = error instanceof Error ? error.message : String(error);
  const inDialog = body.querySelector('dialog[open] [role=alert]');
  outageSentence = isOutage(error) ? sentence : outageSentence;
  if (inDialog) {
    inDialog.textContent = sentence;
  } else {
    Object.assign(inputById('said'), { textContent: sentence, className: 'error' });
  }
}

/**
 * Returns what is true of an error once a hub answers again. Nothing has repeated the action that failed, so that must still be said.
 * @param {string} sentence
 */
export const afterOutage = (sentence) => (sentence && sentence === outageSentence ? text('reachable-again') : sentence);

/** Takes back that the server cannot be reached. */
export function showReachable() {
  for (const said of body.querySelectorAll('#said.error, dialog [role=alert]')) {
    const sentence = afterOutage(said.textContent);
    if (sentence !== said.textContent) {
      said.textContent = sentence;
    }
  }
}

/**
 * Takes no second press while the action runs.
 * @param {HTMLElement} control
 * @param {() => Promise<string | void>} action
 */
async function once(control, action) {
  if (control.ariaBusy !== 'true') {
    control.ariaBusy = 'true';
    await attempt(action);
    control.ariaBusy = null;
  }
}

/**
 * @param {string} label
 * @param {() => Promise<string | void>} action
 * @param {string} [className]
 */
export function button(label, action, className = 'plain') {
  /** @type {HTMLButtonElement} */
  const control = h('button', { type: 'button', className, onclick: () => once(control, action) }, label);
  return control;
}

/**
 * Returns a button that copies a field's text. Where the browser does not allow that, it leaves the text selected.
 * @param {HTMLTextAreaElement} area
 */
export const copyButton = (area) => button(text('copy'), async () => {
  area.select();
  const isCopied = await navigator.clipboard?.writeText(area.value).then(() => true, () => false);
  return text(isCopied ? 'copied' : 'selected');
}, '');

/**
 * A button for what cannot be undone. It looks it, and asks first.
 * @param {string} label
 * @param {() => string | Promise<string>} question
 * @param {() => Promise<string | void>} action
 */
export const danger = (label, question, action) => button(label, async () => (window.confirm(await question()) ? action() : ''), 'danger');

/**
 * @param {HTMLElement} form
 * @param {() => Promise<string | void>} action It resolves with an empty text if the person has decided against it.
 */
export function onSubmit(form, action) {
  async function save() {
    const wasEdited = form.hasAttribute('data-edited');
    // The action may draw the panel again, which must not bring this form back.
    markEdited(form, false);
    let isSaved = false;
    try {
      const sentence = await action();
      isSaved = sentence !== '';
      return sentence;
    } finally {
      if (wasEdited && !isSaved) {
        markEdited(form, true);
      }
    }
  }

  form.addEventListener('input', () => markEdited(form, true));
  form.onsubmit = (event) => {
    event.preventDefault();
    once(form, save);
  };
  return form;
}

/** @param {string} words */
export const hint = (words) => h('p', { className: 'hint' }, words);

/** @param {...(Node | string)} children */
export const line = (...children) => h('div', { className: 'line' }, ...children);

/** @param {boolean} checked */
export const checkbox = (checked) => h('input', { type: 'checkbox', checked });

/**
 * @param {string} name Of the label's text.
 * @param {HTMLElement & { type: string }} control
 */
export const field = (name, control) => h('label', {}, ...(control.type === 'checkbox' ? [control, text(name)] : [text(name), control]));

/** @param {string} [name] Of its text. */
export const submit = (name = 'save') => line(h('button', {}, text(name)), unsavedMark());

/** Returns the words that show while a form is edited. */
export const unsavedMark = () => h('span', { className: 'unsaved' }, text('unsaved'));

/**
 * @param {string} name Of its heading's text. It is empty if the panel's heading says the same.
 * @param {...(Node | string)} children
 */
export const card = (name, ...children) => h('section', { className: 'card' }, name && h('h2', {}, text(name)), ...children);

/**
 * A list that loads page by page.
 * @template T
 * @param {string} site
 * @param {string} name Of the action, behind `list_`, and of the reply's field.
 * @param {string} empty What it says without items.
 * @param {(item: T) => (Node | string)[]} render
 * @param {string} [forum] The list belongs to this forum of the site.
 */
export async function paged(site, name, empty, render, forum = '') {
  const list = h('ul', {});
  const load = async () => {
    const reply = await ask(site, { [`list_${name}`]: { offset: list.childElementCount } }, forum);
    list.append(...reply[name].map((/** @type {T} */ item) => h('li', {}, ...render(item))));
    more.hidden = !reply.more;
  };
  const more = button(text('find-more'), load);
  await load();
  return list.childElementCount ? [list, more] : [hint(empty)];
}

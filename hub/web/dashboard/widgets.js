// Small parts that all screens use: sentences, forms, copy buttons, and cards for what the hub shows only once.
import { button, byId, h } from '../chat/view/dom.js';
import { readable } from './state.js';
import { capitalized } from './words.js';

const COPIED_VISIBLE_MS = 3000;

/** @type {WeakMap<Element, string>} */
const drawnFrom = new WeakMap();

/**
 * Replaces an element's content only if `data` has changed, so that focus and selection survive live updates.
 * @param {Element} element
 * @param {unknown} data
 * @param {() => (Node | string)[]} draw
 */
export function redraw(element, data, draw) {
  const fingerprint = JSON.stringify(data);
  if (drawnFrom.get(element) === fingerprint) return;
  drawnFrom.set(element, fingerprint);
  element.replaceChildren(...draw());
}

/**
 * Turns the names that `isolated()` has marked into elements, so that no invisible character is copied with them.
 * @param {string} text
 */
export const textNodes = (text) => text.split(/\u2068(.*?)\u2069/).map((part, at) => (at % 2 ? h('bdi', {}, part) : part));

/**
 * Shows a sentence in plain words, and its parts between backticks as commands.
 * @param {string} text
 */
export const sentence = (text) => capitalized(readable(text)).split('`').flatMap((part, at) => (at % 2 ? [h('code', {}, part)] : textNodes(part)));

/** @type {(id: string, text: string) => void} */
export const setText = (id, text) => redraw(byId(id), text, () => textNodes(text));

/** @type {(id: string, text: string) => void} */
export const setSentence = (id, text) => redraw(byId(id), readable(text), () => sentence(text));

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/**
 * Shows the outcome of a button in a corner of the window. An empty text closes the notice.
 * @param {string} text
 */
export function notify(text) {
  byId('notice').hidden = !text;
  setSentence('notice-text', text);
}

/**
 * Runs a button's action, and shows why if it fails.
 * @param {() => Promise<unknown>} action
 */
export async function attempt(action) {
  notify('');
  try {
    await action();
  } catch (error) {
    notify(messageOf(error));
  }
}

/**
 * Runs a form's action, one at a time. A failure is shown in the form, which keeps what was typed.
 * @param {string} id
 * @param {(form: HTMLFormElement) => Promise<void>} action
 */
export function onSubmit(id, action) {
  const form = /** @type {HTMLFormElement} */ (byId(id));
  const submit = /** @type {HTMLElement} */ (form.querySelector('button:not([type])'));
  const failure = h('p', { className: 'failure', role: 'alert' });
  form.append(failure);

  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    // A button that is really disabled would lose the focus.
    if (submit.ariaDisabled) return;
    submit.ariaDisabled = 'true';
    failure.replaceChildren();
    try {
      await action(form);
    } catch (error) {
      failure.append(...sentence(messageOf(error)));
    }
    submit.ariaDisabled = null;
  });
}

/** @param {HTMLElement} element */
async function copyTextOf(element) {
  try {
    await navigator.clipboard.writeText(element.textContent ?? '');
    return true;
  } catch {
    // Pages without HTTPS have no clipboard API, but may copy the selection.
    getSelection()?.selectAllChildren(element);
    return document.execCommand('copy');
  }
}

/**
 * @param {string} label
 * @param {string} text
 * @param {() => void} [onCopy]
 */
export function copyField(label, text, onCopy) {
  const code = h('code', { oncopy: () => onCopy?.() }, text);
  const copy = button('plain', async () => {
    const isCopied = await copyTextOf(code);
    copy.textContent = isCopied ? 'Copied' : 'Press Ctrl+C';
    setTimeout(() => copy.replaceChildren('Copy'), COPIED_VISIBLE_MS);
    if (isCopied) onCopy?.();
  }, 'Copy');
  copy.ariaLive = 'polite';
  return h('div', { className: 'copy', role: 'group', ariaLabel: label }, h('b', {}, label), code, copy);
}

/**
 * Shows a form's result in place of the form, until the operator closes it.
 * @param {HTMLFormElement} form
 * @param {{ title: string, close: string, isSecret: boolean }} options A secret is one that the hub cannot show again.
 * @param {Node[]} content
 */
export function showResult(form, { title, close, isSecret }, content) {
  const card = h('div', { className: isSecret ? 'result secret' : 'result', tabIndex: -1 }, h('h3', {}, title), ...content);
  card.append(button('plain', () => {
    const panel = card.closest('details');
    card.remove();
    form.hidden = false;
    panel?.removeAttribute('open');
    panel?.querySelector('summary')?.focus();
  }, close));

  form.reset();
  form.hidden = true;
  form.after(card);
  card.focus();
}

/** Tells whether leaving the page would lose a password or an invitation. */
export const showsSecret = () => document.querySelector('.secret') !== null;

/** @type {(href: string, text: string) => HTMLElement} */
export const externalLink = (href, text) => h('a', { href, target: '_blank', rel: 'noreferrer' }, text);

// A dialog above the page. It exists only while it is open, so nothing that was typed into it stays in the page.

import { listen } from '../chat/state/lifetime.js';
import { body, h } from '../chat/view/dom.js';
import { text } from './texts.js';

export const closeDialog = () => body.querySelector('dialog')?.close();

/**
 * @param {string} title
 * @param {...HTMLElement} content
 */
export function openDialog(title, ...content) {
  const cancel = h('button', { type: 'button', className: 'plain', onclick: closeDialog }, text('cancel'));
  // The page's own line for errors is behind the dialog, so `attempt` writes into this one.
  const said = h('p', { className: 'failed', role: 'alert' });
  const dialog = h('dialog', { className: 'card', ariaLabel: title }, h('h2', { dir: 'auto' }, title), ...content, said);
  [...dialog.querySelectorAll('.line')].at(-1)?.append(cancel);
  dialog.onclose = () => dialog.remove();
  // The inbox must not take keys that are meant for the dialog.
  dialog.onkeydown = (event) => event.stopPropagation();
  body.append(dialog);
  dialog.showModal();
}

listen(window, 'hashchange', closeDialog);

// Completes `@name` in the message field, from the people who have written here.

import { completions, handleOf } from '../core/people.js';
import { account } from '../state/account.js';
import { byId, h, inputById } from './dom.js';
import { list } from './list.js';
import { nameOf } from './message.js';
import { avatar } from './parts.js';

const entry = inputById('message');
const box = byId('mentions');

/** @type {ReturnType<typeof completions<import('../core/people.js').Person>>} */
let offered = { start: 0, found: [] };
let selected = 0;

/** @param {number} index */
function accept(index) {
  entry.setRangeText(`@${handleOf(offered.found[index])} `, offered.start, entry.selectionEnd ?? 0, 'end');
  entry.dispatchEvent(new Event('input'));
}

function draw() {
  box.hidden = offered.found.length === 0;
  box.replaceChildren(...offered.found.map((person, index) => {
    const option = h('li', { id: `mention-${index}`, onclick: () => accept(index) }, avatar(person), h('bdi', {}, nameOf(person)));
    option.setAttribute('role', 'option');
    option.setAttribute('aria-selected', String(index === selected));
    return option;
  }));
  if (box.hidden) {
    entry.removeAttribute('aria-activedescendant');
  } else {
    entry.setAttribute('aria-activedescendant', `mention-${selected}`);
  }
}

export function closeMentions() {
  offered = { start: 0, found: [] };
  draw();
}

/**
 * Returns whether the key was for the list of names.
 * @param {KeyboardEvent} event
 */
export function mentionKey({ key, shiftKey }) {
  const count = offered.found.length;
  if (!count || shiftKey) {
    return false;
  }
  if (key === 'ArrowDown' || key === 'ArrowUp') {
    selected = (selected + count + (key === 'ArrowDown' ? 1 : -1)) % count;
    draw();
  } else if (key === 'Enter' || key === 'Tab') {
    accept(selected);
  } else if (key === 'Escape') {
    closeMentions();
  } else {
    return false;
  }
  return true;
}

entry.addEventListener('input', () => {
  const typed = entry.value.slice(0, entry.selectionEnd ?? 0);
  offered = completions(typed, typed.includes('@') ? list.people().filter(({ user }) => user !== account.user) : []);
  // A name that is typed out needs no completion, and Enter sends the message.
  offered.found = offered.found.some((person) => typed.endsWith(`@${handleOf(person)}`)) ? [] : offered.found;
  selected = 0;
  draw();
});
entry.addEventListener('blur', closeMentions);
// The field keeps the focus.
box.addEventListener('mousedown', (event) => event.preventDefault());

// The list above the message field that completes what is being typed. Names and saved replies use it.

import { byId, h, inputById } from './dom.js';

/**
 * @typedef {{ shown: Node[], inserted: string }} Suggestion
 * @typedef {{ start: number, label: string, found: Suggestion[], isGuess?: boolean }} Offer A suggestion replaces the text from `start` to
 *   the cursor. A guess begins with nothing selected, so that Enter still sends the text.
 */

const entry = inputById('message');
const box = byId('mentions');

/** @type {((typed: string) => Offer)[]} */
const sources = [];
/** @type {Offer | undefined} */
let offered;
/** This is -1 while nothing is selected. */
let selected = 0;

/** @param {number} index */
function accept(index) {
  if (offered) {
    entry.setRangeText(offered.found[index].inserted, offered.start, entry.selectionEnd ?? 0, 'end');
    entry.dispatchEvent(new Event('input'));
    closeSuggestions();
  }
}

function draw() {
  box.hidden = !offered;
  box.replaceChildren(...(offered?.found ?? []).map(({ shown }, index) => {
    const option = h('li', { id: `mention-${index}`, onclick: () => accept(index) }, ...shown);
    option.setAttribute('role', 'option');
    option.setAttribute('aria-selected', String(index === selected));
    return option;
  }));
  box.setAttribute('aria-label', offered?.label ?? '');
  if (offered && selected >= 0) {
    entry.setAttribute('aria-activedescendant', `mention-${selected}`);
  } else {
    entry.removeAttribute('aria-activedescendant');
  }
}

export function closeSuggestions() {
  offered = undefined;
  draw();
}

/** Shows the first offer that fits the text before the cursor. */
export function suggest() {
  const typed = entry.value.slice(0, entry.selectionEnd ?? 0);
  offered = sources.map((source) => source(typed)).find(({ found }) => found.length);
  selected = offered?.isGuess ? -1 : 0;
  draw();
}

/** @param {(typed: string) => Offer} source */
export function addSuggestions(source) {
  sources.push(source);
}

/**
 * Returns whether the key was for the list.
 * @param {KeyboardEvent} event
 */
export function suggestionKey({ key, shiftKey }) {
  const count = offered?.found.length;
  if (!count || shiftKey) {
    return false;
  }
  if (key === 'ArrowDown' || key === 'ArrowUp') {
    selected = (key === 'ArrowDown' ? selected + 1 : Math.max(selected, 0) + count - 1) % count;
    draw();
  } else if (key === 'Enter' && selected < 0) {
    closeSuggestions();
    return false;
  } else if (key === 'Enter' || key === 'Tab') {
    accept(Math.max(selected, 0));
  } else if (key === 'Escape') {
    closeSuggestions();
  } else {
    return false;
  }
  return true;
}

entry.addEventListener('input', suggest);
entry.addEventListener('blur', closeSuggestions);
// The field keeps the focus.
box.addEventListener('mousedown', (event) => event.preventDefault());

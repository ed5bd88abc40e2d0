// Completes `@name` in the message field, from the people who have written here.

import { completions, handleOf } from '../core/people.js';
import { account } from '../state/account.js';
import { text } from '../state/page.js';
import { h } from './dom.js';
import { list } from './list.js';
import { nameOf } from './message.js';
import { avatar } from './parts.js';
import { addSuggestions } from './suggestions.js';

/** @param {import('../core/people.js').Person} person */
const suggestionOf = (person) => ({ shown: [avatar(person), h('bdi', {}, nameOf(person))], inserted: `@${handleOf(person)} ` });

export function startMentions() {
  addSuggestions((typed) => {
    const { start, found } = completions(typed, typed.includes('@') ? list.people().filter(({ user }) => user !== account.user) : []);
    // A name that is typed out needs no completion, and Enter sends the message.
    const isTypedOut = found.some((person) => typed.endsWith(`@${handleOf(person)}`));
    return { start, label: text('people'), found: isTypedOut ? [] : found.map(suggestionOf) };
  });
}

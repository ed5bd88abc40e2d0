// How many people show the forum, and the line above the message field that says who types and whether slow mode is on.

import { feed } from '../state/feed.js';
import { page, text } from '../state/page.js';
import { site } from '../state/site.js';
import { stream } from '../state/stream.js';
import { typing } from '../state/typing.js';
import { byId, durationOf, isolated } from './dom.js';
import { nameOf } from './message.js';

const NAMED_MAX = 3;

function showTypists() {
  const { people, count } = typing.others();
  const isNamed = count <= NAMED_MAX && count === people.length;
  const who = isNamed ? new Intl.ListFormat(page.language).format(people.map((person) => isolated(nameOf(person)))) : count;
  byId('typists').textContent = count ? text(!isNamed ? 'many-type' : count > 1 ? 'some-type' : 'one-types', who) : '';
}

/** @param {number} count 0: unknown. */
function showPeople(count) {
  byId('company').textContent = count > 1 ? text('company', count.toLocaleString(page.language)) : '';
}

export function startActivity() {
  typing.changed.on(showTypists);
  feed.told.on(({ type, count = 0 }) => type === 'people' && showPeople(count));
  stream.changed.on(() => stream.isLive || showPeople(0));
  site.changed.on(() => {
    const seconds = site.status.slow_mode_s;
    byId('slow-mode-said').textContent = seconds ? text('slow-mode-on', durationOf(seconds, page.language)) : '';
  });
}

// The control for a desk's opening hours: a row for each day of the week, with any number of periods.

import { h } from '../chat/view/dom.js';
import { button, checkbox } from './dom.js';
import { language, text } from './texts.js';

const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];
const USUAL_PERIOD = '09:00-17:00';
const weekday = new Intl.DateTimeFormat(language, { weekday: 'long', timeZone: 'UTC' });

/** @param {number} index The year 2024 began on a Monday. */
const nameOfDay = (index) => weekday.format(Date.UTC(2024, 0, 1 + index));

/** @param {string} name */
function dayRow(name) {
  const [isOpen, periods] = [checkbox(false), h('div', { className: 'periods' })];
  const changed = () => periods.dispatchEvent(new Event('input', { bubbles: true }));

  /** @param {string} period */
  function periodRow(period) {
    const [start, end] = period.split('-');
    const time = (/** @type {string} */ value, /** @type {string} */ label) => h('input', { type: 'time', required: true, value, ariaLabel: text(label, name) });
    const remove = button('×', async () => {
      row.remove();
      isOpen.checked = periods.childElementCount > 0;
      isOpen.focus();
      changed();
    });
    remove.ariaLabel = text('remove-period', name);
    const [from, until, overnight] = [time(start, 'opens'), time(end, 'closes'), h('small', {}, text('next-day'))];
    const markOvernight = () => { overnight.hidden = !until.value || until.value === '00:00' || until.value > from.value; };
    const row = h('div', { oninput: markOvernight }, from, '–', until, remove, overnight);
    markOvernight();
    return row;
  }

  /** @param {string[]} all */
  function set(all) {
    isOpen.checked = all.length > 0;
    periods.replaceChildren(...all.map(periodRow));
  }

  const add = button('+', async () => {
    periods.append(periodRow('-'));
    periods.lastElementChild?.querySelector('input')?.focus();
    changed();
  });
  add.ariaLabel = text('add-period', name);
  isOpen.oninput = () => set(isOpen.checked ? [USUAL_PERIOD] : []);
  const get = () => [...periods.children].map((row) => [...row.querySelectorAll('input')].map(({ value }) => value).join('-'));
  return { element: h('div', { className: 'day' }, h('label', {}, isOpen, name), periods, add), get, set };
}

/** @type {import('./controls.js').Kind} */
export function week(label) {
  const rows = DAYS.map((_, index) => dayRow(nameOfDay(index)));
  return {
    element: h('fieldset', {}, h('legend', {}, text(label)), ...rows.map(({ element }) => element)),
    get: () => ({ values: rows.flatMap((row, index) => row.get().map((period) => `${DAYS[index]} ${period}`)) }),
    set(/** @type {{ values: string[] }} */ { values }) {
      rows.forEach((row, index) => row.set(values.filter((line) => line.startsWith(DAYS[index])).map((line) => line.split(' ')[1])));
    },
  };
}

// The control for a desk's opening hours: a row for each day of the week, with any number of periods.

import { h, isolated } from '../chat/view/dom.js';
import { button, checkbox } from './dom.js';
import { isDoubtful, overnightMinutes } from './periods.js';
import { language, text, textWith } from './texts.js';

const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];
const USUAL_PERIOD = '09:00-17:00';
const weekday = new Intl.DateTimeFormat(language, { weekday: 'long', timeZone: 'UTC' });
const inHours = new Intl.NumberFormat(language, { style: 'unit', unit: 'hour', unitDisplay: 'long', maximumFractionDigits: 1 });

/** @param {number} index The year 2024 began on a Monday. */
const nameOfDay = (index) => weekday.format(Date.UTC(2024, 0, 1 + index));

/** @param {string} stored This is one period, such as `mon 09:00-17:00`. */
function periodInWords(stored) {
  const [day, period] = stored.split(' ');
  return `${nameOfDay(DAYS.indexOf(day))} ${isolated(period.replace('-', '–'))}`;
}

/** @param {string} period */
const lengthInWords = (period) => inHours.format(overnightMinutes(period) / 60);

/**
 * Returns the question about a new period that looks like a slip. It is empty if there is none.
 * @param {string[]} typed
 * @param {string[]} stored
 */
function overnightQuestion(typed, stored) {
  const doubtful = typed.find((line) => !stored.includes(line) && isDoubtful(line.split(' ')[1]));
  return doubtful ? textWith('overnight-question', { period: periodInWords(doubtful), length: lengthInWords(doubtful.split(' ')[1]) }) : '';
}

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
    const from = time(start, 'opens');
    const until = time(end, 'closes');
    const overnight = h('small', {});
    const markOvernight = () => {
      const typed = `${from.value}-${until.value}`;
      overnight.hidden = !overnightMinutes(typed);
      overnight.textContent = text('next-day', lengthInWords(typed));
    };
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
  const typed = () => rows.flatMap((row, index) => row.get().map((period) => `${DAYS[index]} ${period}`));
  const noHours = h('p', { className: 'hint', role: 'status' });
  const explain = () => { noHours.textContent = typed().length ? '' : text('no-hours'); };
  return {
    element: h('fieldset', { oninput: explain }, h('legend', {}, text(label)), ...rows.map(({ element }) => element), noHours),
    get: () => ({ values: typed() }),
    set(/** @type {{ values: string[] }} */ { values }) {
      rows.forEach((row, index) => row.set(values.filter((line) => line.startsWith(DAYS[index])).map((line) => line.split(' ')[1])));
      explain();
    },
    describe: periodInWords,
    doubt: (stored) => overnightQuestion(typed(), stored.values),
  };
}

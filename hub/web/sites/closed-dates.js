// The control for a desk's closed dates: a row for each day or range of days, with its notice.

import { h, isolated } from '../chat/view/dom.js';
import { button, field, line } from './dom.js';
import { language, text } from './texts.js';

/** @typedef {{ first: string, last: string, notice: string }} ClosedDate A single day has an empty `last`. */

const ROWS_MAX = 50;
const NOTICE_MAX = 200;
/** Hubs refuse later dates, and without a limit browsers take years of six digits. */
const LAST_DATE = '2999-12-31';
const longDate = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeZone: 'UTC' });

/**
 * @param {string} stored It is `2027-12-24` or `2027-12-24..2028-01-02`, and may go on with a space and the notice.
 * @returns {ClosedDate}
 */
function parse(stored) {
  const [days, ...words] = stored.split(' ');
  const [first, last = ''] = days.split('..');
  return { first, last, notice: words.join(' ') };
}

/** @param {ClosedDate} date */
function storedForm({ first, last, notice }) {
  const days = last && last !== first ? `${first}..${last}` : first;
  return `${days} ${notice.trim()}`.trim();
}

/** @param {string} stored */
function inWords(stored) {
  const { first, last, notice } = parse(stored);
  const days = longDate.formatRange(Date.parse(first), Date.parse(last || first));
  return notice ? `${days} (${isolated(notice)})` : days;
}

/**
 * @param {ClosedDate} date
 * @param {() => void} removed
 */
function dateRow(date, removed) {
  const first = h('input', { type: 'date', required: true, max: LAST_DATE, value: date.first });
  const last = h('input', { type: 'date', min: date.first, max: LAST_DATE, value: date.last });
  const notice = h('input', { dir: 'auto', maxLength: NOTICE_MAX, autocomplete: 'off', value: date.notice });
  first.oninput = () => { last.min = first.value; };
  const remove = button('×', async () => {
    element.remove();
    removed();
  });
  remove.ariaLabel = text('remove-date');
  const element = h('div', { className: 'closed-date' }, field('first-day', first), field('last-day', last), field('closed-notice', notice), remove);
  return { element, focus: () => first.focus(), get: () => storedForm({ first: first.value, last: last.value, notice: notice.value }) };
}

/** @type {import('./controls.js').Kind} */
export function closedDates(label) {
  const list = h('div', {});
  /** @type {ReturnType<typeof dateRow>[]} */
  let rows = [];

  function changed() {
    rows = rows.filter(({ element }) => list.contains(element));
    add.hidden = rows.length >= ROWS_MAX;
    list.dispatchEvent(new Event('input', { bubbles: true }));
  }

  function removed() {
    changed();
    add.focus();
  }

  const add = button(text('add-date'), async () => {
    const row = dateRow(parse(''), removed);
    rows.push(row);
    list.append(row.element);
    row.focus();
    changed();
  });
  return {
    element: h('fieldset', {}, h('legend', {}, text(label)), list, line(add)),
    get: () => ({ values: rows.map((row) => row.get()) }),
    set(/** @type {{ values: string[] }} */ { values }) {
      rows = values.map((stored) => dateRow(parse(stored), removed));
      list.replaceChildren(...rows.map(({ element }) => element));
      add.hidden = rows.length >= ROWS_MAX;
    },
    describe: inWords,
  };
}

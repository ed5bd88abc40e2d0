// Fills the tables of `page.html`. Rows and buttons are reused, so that live updates keep the keyboard's focus.
import { byId, h } from '../chat/view/dom.js';
import { redraw, textNodes } from './widgets.js';

/**
 * @typedef {{ text: string, subject: string, run: () => unknown }} Action Screen readers say the subject after the text.
 * @typedef {string | import('./words.js').Status | Action[]} Cell
 * @typedef {{ key: string | number, cells: Cell[] }} Row
 */

/**
 * @param {string} key
 * @param {Element[]} headings
 */
function createRow(key, headings) {
  const row = h('tr', {});
  row.dataset.key = key;
  for (const heading of headings) {
    const cell = row.cells.length ? h('td', {}) : h('th', { scope: 'row' });
    cell.className = heading.className;
    // On a phone, each cell shows its column's heading.
    cell.dataset.label = heading.textContent ?? '';
    row.append(cell);
  }
  return row;
}

/**
 * @param {HTMLElement} cell
 * @param {Action[]} actions
 */
function writeActions(cell, actions) {
  const buttons = [...cell.querySelectorAll('button')];
  for (const spare of buttons.slice(actions.length)) {
    if (spare === document.activeElement) (actions.length ? buttons[0] : cell.closest('table'))?.focus();
    spare.remove();
  }

  actions.forEach(({ text, subject, run }, at) => {
    const button = buttons[at] ?? cell.appendChild(h('button', { type: 'button', className: 'plain' }));
    button.onclick = run;
    button.ariaLabel = `${text} ${subject}`;
    redraw(button, text, () => [text]);
  });
}

/**
 * @param {HTMLElement} cell
 * @param {Cell} value
 */
function writeCell(cell, value) {
  if (Array.isArray(value)) {
    writeActions(cell, value);
    return;
  }
  redraw(cell, value, () => {
    if (typeof value === 'string') return textNodes(value);
    const text = h('span', { className: value.tone ? `status ${value.tone}` : '' }, ...textNodes(value.text));
    return value.note ? [text, ' ', h('small', {}, ...textNodes(value.note))] : [text];
  });
}

/**
 * @param {string} id
 * @param {Row[]} rows
 */
export function fillTable(id, rows) {
  const table = /** @type {HTMLTableElement} */ (byId(id));
  const body = table.tBodies[0] ?? table.createTBody();
  const headings = [...table.rows[0].cells];
  const known = new Map([...body.rows].map((row) => [row.dataset.key, row]));

  const next = rows.map(({ key, cells }) => {
    const row = known.get(String(key)) ?? createRow(String(key), headings);
    cells.forEach((cell, at) => writeCell(row.cells[at], cell));
    return row;
  });

  if (next.length !== body.rows.length || next.some((row, at) => row !== body.rows[at])) {
    const focused = /** @type {HTMLElement} */ (document.activeElement);
    body.replaceChildren(...next);
    if (body.contains(focused)) focused.focus({ preventScroll: true });
  }
  table.tabIndex = -1;
  table.hidden = !rows.length;
}

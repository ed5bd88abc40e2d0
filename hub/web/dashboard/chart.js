// Draws one measure of the last hour as a line with axes. The pointer or the arrow keys read out single values.
import { h } from '../chat/view/dom.js';
import { figure } from './words.js';

/**
 * @typedef {{ at: number, value: number }} Point
 * @typedef {{ field: string, title: string, unit?: string, isWhole?: boolean }} Measure
 * @typedef {{ runs: Point[][], now: number }} Series A run is a stretch of samples without a gap.
 */

const HOUR_MS = 3_600_000;
const TICK_MS = HOUR_MS / 3;
const HEIGHT = 132;
const MARGIN = { top: 8, right: 6, bottom: 22, left: 48 };

const digits = new Intl.NumberFormat(undefined, { maximumSignificantDigits: 3 });
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });

/**
 * Gives round values for the vertical axis, from zero to at least `highest`.
 * @param {number} highest
 * @param {boolean} [isWhole] The measure counts things, so the axis has no fractions.
 */
export function axisTicks(highest, isWhole) {
  const top = highest || 1;
  const rough = Math.max(top / 3, isWhole ? 1 : 0);
  const magnitude = 10 ** Math.floor(Math.log10(rough));
  const step = magnitude * ([1, 2, 5].find((factor) => factor * magnitude >= rough) ?? 10);
  return Array.from({ length: Math.ceil(top / step) + 1 }, (_, at) => at * step);
}

/**
 * @param {import('./types.js').History} history
 * @param {string} field
 * @returns {Series}
 */
export function seriesOf(history, field) {
  /** @type {Point[][]} */
  const runs = [];
  let previousAt = -Infinity;
  for (const sample of history.samples) {
    const value = sample[field];
    if (value === null || sample.at_ms < history.now_ms - HOUR_MS) continue;
    if (sample.at_ms - previousAt > 1.5 * history.interval_ms) runs.push([]);
    runs.at(-1)?.push({ at: sample.at_ms, value });
    previousAt = sample.at_ms;
  }
  return { runs, now: history.now_ms };
}

/**
 * Gives the text equivalent of a chart.
 * @param {Point[]} points
 * @param {string} unit
 */
export function describe(points, unit) {
  if (!points.length) return 'Nothing measured in the last hour';
  const values = points.map((point) => point.value);
  const average = values.reduce((sum, value) => sum + value) / values.length;
  return `Average ${figure(average, unit)}, highest ${figure(Math.max(...values), unit)}`;
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {string} [text]
 */
function svg(tag, attributes, text = '') {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.textContent = text;
  return element;
}

/**
 * @param {Series} series
 * @param {{ width: number, ticks: number[], marked: Point | undefined }} layout
 */
function drawPlot({ runs, now }, { width, ticks, marked }) {
  const right = width - MARGIN.right;
  const bottom = HEIGHT - MARGIN.bottom;
  const x = (/** @type {number} */ at) => right - ((now - at) / HOUR_MS) * (right - MARGIN.left);
  const y = (/** @type {number} */ value) => bottom - (value / Math.max(...ticks)) * (bottom - MARGIN.top);
  const parts = [];

  for (const tick of ticks) {
    parts.push(svg('path', { class: 'grid', d: `M${MARGIN.left} ${y(tick)}H${right}` }));
    parts.push(svg('text', { x: MARGIN.left - 6, y: y(tick) + 4, 'text-anchor': 'end' }, digits.format(tick)));
  }
  for (let at = now - (now % TICK_MS); at > now - HOUR_MS; at -= TICK_MS) {
    parts.push(svg('path', { class: 'grid', d: `M${x(at)} ${bottom}v5` }));
    parts.push(svg('text', { x: Math.min(x(at), right - 8), y: HEIGHT - 4, 'text-anchor': 'middle' }, clock.format(at)));
  }

  for (const run of runs) {
    const line = `M${run.map(({ at, value }) => `${x(at)} ${y(value)}`).join('L')}`;
    parts.push(svg('path', { class: 'area', d: `${line}V${bottom}H${x(run[0].at)}z` }));
    // The empty last segment makes a single sample visible as a dot.
    parts.push(svg('path', { class: 'curve', d: `${line}h0` }));
  }
  if (marked) parts.push(svg('circle', { cx: x(marked.at), cy: y(marked.value), r: 3.5 }));
  return parts;
}

/** @param {Measure} measure */
export function createChart({ field, title, unit = '', isWhole }) {
  const plot = svg('svg', { height: HEIGHT, 'aria-hidden': 'true' });
  const slider = h('input', { type: 'range', ariaLabel: `${title}, by time` });
  const frame = h('div', { className: 'plot' }, plot, slider);
  const readout = h('p', { className: 'readout' });
  const words = h('small', {});
  const element = h('div', { className: 'card chart' }, h('h3', {}, title), readout, frame, words);

  /** @type {Series} */
  let series = { runs: [], now: Date.now() };
  /** @type {number | null} */
  let chosenAt = null;

  function draw() {
    if (!frame.clientWidth) return;
    const points = series.runs.flat();
    const marked = points.find((point) => chosenAt !== null && point.at >= chosenAt) ?? points.at(-1);
    const ticks = axisTicks(Math.max(0, ...points.map((point) => point.value)), isWhole);
    plot.replaceChildren(...drawPlot(series, { width: frame.clientWidth, ticks, marked }));

    const time = marked ? ` at ${new Date(marked.at).toLocaleTimeString()}` : '';
    readout.replaceChildren(h('b', {}, marked ? figure(marked.value, unit) : '–'), time);
    words.textContent = describe(points, unit);

    slider.hidden = !marked;
    slider.max = String(points.length - 1);
    slider.valueAsNumber = marked ? points.indexOf(marked) : 0;
    slider.ariaValueText = readout.textContent;
  }

  /** @param {number | null} at */
  function choose(at) {
    chosenAt = at;
    draw();
  }

  frame.onpointermove = ({ clientX }) => {
    const { right, width } = frame.getBoundingClientRect();
    const hoursAgo = (right - MARGIN.right - clientX) / (width - MARGIN.left - MARGIN.right);
    choose(series.now - hoursAgo * HOUR_MS);
  };
  frame.onpointerleave = () => choose(null);
  slider.oninput = () => choose(series.runs.flat()[slider.valueAsNumber].at);
  slider.onblur = () => choose(null);
  new ResizeObserver(draw).observe(frame);

  /** @param {import('./types.js').History} history */
  function update(history) {
    series = seriesOf(history, field);
    draw();
  }
  return { element, update };
}

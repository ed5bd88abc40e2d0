// Draws the plot of the manual with gnuplot.
import { execFileSync } from 'node:child_process';

/** @import { Results } from './report.mjs' */

/** The white background keeps a plot readable on a dark page. */
const STYLE = `set terminal svg size 760,300 font "sans-serif,13" background "white" noenhanced
set linetype 1 linecolor "#0072b2"
set linetype 2 linecolor "#e69f00"
set border 3
set tics nomirror
set grid ytics
set yrange [0:*]
set offsets 0, 0, graph 0.1, 0
set key below`;

/**
 * Draws panels side by side, and returns the SVG.
 * @param {(string | number)[][]} rows The panels find them in `$data`.
 * @param {string[]} panels
 */
function draw(rows, panels) {
  const data = rows.map((row) => row.map((cell) => JSON.stringify(cell)).join(' '));
  const script = [STYLE, '$data << END', ...data, 'END', `set multiplot layout 1,${panels.length}`, ...panels, 'unset multiplot'];
  return execFileSync('gnuplot', { input: script.join('\n'), encoding: 'utf8' });
}

/** @param {Results} results */
export function plotGrowth({ growth, size }) {
  const rows = growth.steps.map((step) => [step.messages / 1000, step.rate, step.peakMib]);
  return draw(rows, [
    `set title "Posts a second"
    set key inside bottom right
    set xlabel "thousands of messages"
    set xrange [0:${size.messages / 1000}]
    plot $data using 1:2 with lines linewidth 2 notitle`,
    `set title "Memory, MiB"
    plot $data using 1:3 with lines linewidth 2 title "peak", ${size.budgetMib} linewidth 2 dashtype 2 title "budget"`,
  ]);
}

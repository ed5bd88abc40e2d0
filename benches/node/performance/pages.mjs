// Writes the results of a complete run into the manual and the README.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { plotGrowth } from './plots.mjs';
import { render, rounded } from './report.mjs';

/** @import { Report, Results } from './report.mjs' */

export const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url));
const GENERATED = /(?<=<!-- `make performance` writes from here\. -->\n).*(?=<!-- `make performance` writes up to here\. -->)/s;

/**
 * Returns a page of the repository with a new text between its markers.
 * @param {string} path
 * @param {string} text
 */
export function withGenerated(path, text) {
  const page = readFileSync(join(REPOSITORY, path), 'utf8');
  assert.ok(GENERATED.test(page), `${path} lacks the markers of make performance`);
  return page.replace(GENERATED, () => `\n${text}\n`);
}

/**
 * Renders all files before it writes one, so that an error leaves the manual as it was.
 * @param {string} root The repository, or a folder for a preview.
 * @param {Results} results
 * @param {Report[]} reports
 */
export function writePages(root, results, reports) {
  const values = { ...results.about };
  values.minutes = String(Math.ceil(results.durationMs / 60_000));
  for (const [name, value] of Object.entries(results.size)) values[name] = rounded(value);
  for (const report of reports) Object.assign(values, report.tables, report.figures);
  const rendered = (/** @type {string} */ name) => render(readFileSync(new URL(`templates/${name}.md.in`, import.meta.url), 'utf8'), values);

  const files = {
    'README.md': withGenerated('README.md', rendered('readme')),
    'docs/performance.md': rendered('performance'),
    'docs/images/growth.svg': plotGrowth(results),
    'benches/node/performance/results.json': `${JSON.stringify(results)}\n`,
  };
  for (const [name, text] of Object.entries(files)) {
    const path = join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    console.log(`wrote ${path}`);
  }
}

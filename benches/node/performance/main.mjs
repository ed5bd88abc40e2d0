// Measures what docs/performance.md publishes. `make performance` builds the programs, and runs this file.
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import os from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual, parseArgs } from 'node:util';

import { measureCluster } from './cluster.mjs';
import { measureDesk } from './desk.mjs';
import { measureDistance } from './distance.mjs';
import { measureFeatures } from './features.mjs';
import { measureGrowth } from './growth.mjs';
import { REPOSITORY, writePages } from './pages.mjs';
import { run, stopAll, timed, until } from './processes.mjs';
import { measureProjection } from './projection.mjs';
import {
  checkBudget, reportCluster, reportDesk, reportDistance, reportFeatures, reportGrowth, reportProjection, reportRequests, reportWatchers,
} from './report.mjs';
import { measureRequests } from './requests.mjs';
import { SIZES } from './rounds.mjs';
import { measureWatchers, NGINX } from './watchers.mjs';

/** @import { Report, Results } from './report.mjs' */
/** @import { Setup } from './rounds.mjs' */

/** @type {Record<string, { measure: (setup: Setup) => Promise<object>, report: (results: Results) => Report }>} */
const PARTS = {
  requests: { measure: measureRequests, report: reportRequests },
  watchers: { measure: measureWatchers, report: reportWatchers },
  desk: { measure: measureDesk, report: reportDesk },
  cluster: { measure: measureCluster, report: reportCluster },
  growth: { measure: measureGrowth, report: reportGrowth },
  features: { measure: measureFeatures, report: reportFeatures },
  distance: { measure: measureDistance, report: reportDistance },
  projection: { measure: measureProjection, report: reportProjection },
};
const ALL_PARTS = Object.keys(PARTS);
/** The pages are made of these parts. The other one needs MariaDB, and runs only when it is named. */
const PUBLISHED_PARTS = ALL_PARTS.filter((name) => name !== 'projection');

const USAGE = `Usage: node benches/node/performance/main.mjs PROGRAMS [OPTIONS]
  PROGRAMS        the folder with loop-hub, hubctl, loop-peer and loop-local
  --released DIR  the folder with a loop-hub that the part requests compares with
  --parts LIST    some of ${ALL_PARTS} [default: those of the pages]
  --tiny          use a size that only shows that the parts work
  --messages N    the messages of the part growth [default: ${SIZES.full.messages}]
  --memory-mib N  the memory budget of its hub [default: ${SIZES.full.budgetMib}]
  --rtt-ms LIST   the round-trip times of the part distance [default: 0,30,80,150,300]
  --writers N     the people who post at once in that part [default: 512]
  --commit NAME   the commit that PROGRAMS were built from [default: the checked-out one]
  --out DIR       the folder for data, results.json and a preview of the pages [default: target/performance]
  --publish       wait for an idle machine before each part, and write the pages into the repository
  --resume        keep the results in --out, which must be of the same programs, and measure only the missing parts
  --render FILE   instead of measuring PROGRAMS, take the results.json of an earlier run`;

/** A machine counts as idle while it uses less than this share of one processor. */
const IDLE_BELOW = 0.25;

const { values: options, positionals: [programs] } = parseArgs({
  allowPositionals: true,
  options: {
    released: { type: 'string' },
    parts: { type: 'string', default: PUBLISHED_PARTS.join() },
    tiny: { type: 'boolean' },
    messages: { type: 'string' },
    'memory-mib': { type: 'string' },
    'rtt-ms': { type: 'string', default: '0,30,80,150,300' },
    writers: { type: 'string', default: '512' },
    commit: { type: 'string' },
    out: { type: 'string', default: join(REPOSITORY, 'target/performance') },
    publish: { type: 'boolean' },
    resume: { type: 'boolean' },
    render: { type: 'string' },
    help: { type: 'boolean' },
  },
});
const parts = options.parts.split(',');
// nginx would look for a relative path in its own folder.
const out = resolve(options.out);
const resultsFile = join(out, 'results.json');

/** @type {(program: string, ...flags: string[]) => Promise<string>} */
async function lastWordOf(program, ...flags) {
  const { stdout, stderr } = await run(program, flags);
  return String((stdout || stderr).trim().split(/\s/).at(-1));
}

/** @returns {Promise<Results['about']>} */
async function describeRun() {
  return {
    date: new Date().toISOString().slice(0, 10),
    commit: options.commit ?? await lastWordOf('git', '-C', REPOSITORY, 'describe', '--always', '--dirty', '--abbrev=8', '--exclude=*'),
    version: await lastWordOf(join(programs, 'loop-hub'), '--version'),
    release: options.released ? await lastWordOf(join(options.released, 'loop-hub'), '--version') : '',
    nginx: await run(NGINX, ['-v']).then(({ stderr }) => String(/[\d.]+/.exec(stderr)), () => ''),
    node: process.versions.node,
    processors: String(os.availableParallelism()),
    model: os.cpus()[0].model,
    memoryGib: (os.totalmem() / 2 ** 30).toFixed(1),
    kernel: os.release().split('.', 2).join('.'),
    fileSystem: await lastWordOf('df', '--output=fstype', out),
  };
}

async function isMachineIdle() {
  const busyMs = () => os.cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0);
  const before = busyMs();
  await sleep(1000);
  return busyMs() - before < 1000 * IDLE_BELOW;
}

/**
 * Runs one part, saves its figures with the results, and prints them.
 * @param {string} name
 * @param {Results} results
 */
async function runPart(name, results) {
  console.log(`\n## ${name}\n`);
  if (options.publish) await until('the machine is idle', isMachineIdle);

  // The data is not in the temporary folder, which may be in memory, where a sync costs nothing.
  const folder = await mkdtemp(join(out, `${name}-`));
  const rttsMs = options['rtt-ms'].split(',').map(Number);
  const setup = { programs, released: options.released, folder, size: results.size, rttsMs, writers: Number(options.writers) };
  try {
    const [ms, figures] = await timed(() => PARTS[name].measure(setup));
    Object.assign(results, { [name]: figures });
    results.durationMs += ms;
    await writeFile(resultsFile, JSON.stringify(results));

    const { tables, targets } = PARTS[name].report(results);
    console.log([...Object.values(tables), [...targets, `${name} took ${Math.round(ms / 1000)} s`].join('\n')].join('\n\n'));
  } catch (error) {
    throw new Error(`${name} has failed; its data is kept in ${folder}`, { cause: error });
  } finally {
    await stopAll();
  }
  await rm(folder, { recursive: true });
}

/** @type {(file: string) => Promise<Results>} */
const readResults = async (file) => JSON.parse(await readFile(file, 'utf8'));

function chosenSize() {
  const size = options.tiny ? SIZES.tiny : SIZES.full;
  return { ...size, messages: Number(options.messages ?? size.messages), budgetMib: Number(options['memory-mib'] ?? size.budgetMib) };
}

/** Returns results without figures, or those of the run that is resumed. */
async function firstResults() {
  const about = await describeRun();
  const size = chosenSize();
  if (!options.resume) return /** @type {Results} */ ({ about, size, durationMs: 0 });

  const saved = await readResults(resultsFile);
  assert.deepEqual({ ...saved.about, date: about.date }, about, '--resume needs the same commit, release and machine');
  assert.deepEqual(saved.size, size, '--resume needs the same size');
  return saved;
}

/** A part that fails does not keep the others from being measured. */
async function measure() {
  const isComplete = PUBLISHED_PARTS.every((name) => parts.includes(name));
  const isFull = isDeepStrictEqual(chosenSize(), SIZES.full);
  assert.ok(!options.publish || (isComplete && isFull), '--publish needs all parts of the pages, and the full size');
  if (isComplete) await run('gnuplot', ['--version']);

  await mkdir(out, { recursive: true });
  const results = await firstResults();
  const failed = [];
  for (const name of parts.filter((part) => !(part in results))) {
    try {
      await runPart(name, results);
    } catch (error) {
      console.error(error);
      failed.push(name);
    }
  }
  assert.ok(failed.length === 0, `these parts have failed: ${failed}; --resume keeps the others`);
  console.log(`\nThe figures are saved in ${resultsFile}`);
  return results;
}

if (options.help || !(programs || options.render) || !parts.every((name) => ALL_PARTS.includes(name))) {
  console.log(USAGE);
  process.exit(options.help ? 0 : 2);
}
// A signal would otherwise skip the handler that ends the servers.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

const results = options.render ? await readResults(options.render) : await measure();
if (PUBLISHED_PARTS.every((name) => name in results)) {
  if (options.publish) assert.deepEqual(results.size, SIZES.full, '--publish needs the full size');
  const reports = PUBLISHED_PARTS.map((name) => PARTS[name].report(results));
  writePages(options.publish ? REPOSITORY : out, results, reports);
} else {
  assert.ok(!options.render, 'the pages need the results of all their parts');
}
// This comes last, because the pages must show a peak above the budget too.
if (results.growth) checkBudget(results.growth, results.size.budgetMib);

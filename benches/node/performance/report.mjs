// Turns the results of each part into the tables and figures that the templates name, and compares them with the targets.
import assert from 'node:assert/strict';

import { SMALL_DESK } from './desk.mjs';
import { TRICKLE_RATE } from './requests.mjs';
import { median } from './rounds.mjs';

/**
 * @typedef {object} Results
 * @property {Record<string, string>} about The commit, the hardware and the rivals.
 * @property {import('./rounds.mjs').Setup['size']} size
 * @property {number} durationMs The time that all parts took.
 * @property {Awaited<ReturnType<typeof import('./requests.mjs').measureRequests>>} requests
 * @property {Awaited<ReturnType<typeof import('./growth.mjs').measureGrowth>>} growth
 * @property {Awaited<ReturnType<typeof import('./watchers.mjs').measureWatchers>>} watchers
 * @property {Awaited<ReturnType<typeof import('./desk.mjs').measureDesk>>} desk
 * @property {Awaited<ReturnType<typeof import('./cluster.mjs').measureCluster>>} cluster
 * @property {Awaited<ReturnType<typeof import('./features.mjs').measureFeatures>>} features
 * @property {Awaited<ReturnType<typeof import('./distance.mjs').measureDistance>>} distance
 * @property {Awaited<ReturnType<typeof import('./projection.mjs').measureProjection>>} projection
 */
/** @typedef {Record<string, number>[]} Rounds */
/** @typedef {{ tables: Record<string, string>, figures: Record<string, string>, targets: string[] }} Report */

const LOAD_COLUMNS = ['32 clients', 'a second', 'p50 ms', 'p99 ms', 'CPU µs'];

/** @param {number} value */
export const rounded = (value) => value.toLocaleString('en', { maximumSignificantDigits: 3 });

/** @param {number} value */
const twoDecimals = (value) => value.toFixed(2);

/** @type {(rounds: Rounds, figure: string) => number[]} */
const valuesOf = (rounds, figure) => rounds.map((round) => round[figure]);

/** @type {(rounds: Rounds, others: Rounds, figure: string) => number[]} */
const ratios = (rounds, others, figure) => rounds.map((round, at) => round[figure] / others[at][figure]);

/** @type {(rounds: Rounds, figure: string) => string} */
const typical = (rounds, figure) => rounded(median(valuesOf(rounds, figure)));

/** @param {number[]} values */
const spread = (values, show = rounded) => `${show(median(values))} (${show(Math.min(...values))}–${show(Math.max(...values))})`;

/** @type {(rounds: Rounds, others: Rounds, figure: string) => string[]} */
const comparison = (rounds, others, figure) => [
  typical(rounds, figure),
  typical(others, figure),
  spread(ratios(rounds, others, figure), twoDecimals),
];

/** @param {Rounds} rounds */
const loadCells = (rounds) => [spread(valuesOf(rounds, 'rate')), ...['p50', 'p99', 'cpuUs'].map((figure) => typical(rounds, figure))];

/**
 * @param {string[]} head
 * @param {string[][]} rows
 */
function table(head, rows) {
  const alignment = head.map((_, at) => (at ? '---:' : '---'));
  return [head, alignment, ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** @type {(name: string, value: number, relation: '≥' | '≤', bound: number) => string} */
function target(name, value, relation, bound) {
  const isMet = relation === '≥' ? value >= bound : value <= bound;
  return `${isMet ? 'met   ' : 'MISSED'} ${name}: ${rounded(value)} (target ${relation} ${bound})`;
}

/** @param {Results['requests']} requests */
const workloadsOf = ({ cached, uncached }) => Object.entries({
  'posts, cached': cached.posts,
  'posts, no cache': uncached.posts,
  'lists, cached': cached.lists,
  'lists, no cache': uncached.lists,
});

/** @type {(results: Results) => Report} */
export function reportRequests({ requests, about }) {
  const workloads = workloadsOf(requests);
  const privateRows = workloads.map(([name, sides]) => [name, ...comparison(sides.private, sides.current, 'rate')]);
  /** @type {Report} */
  const report = {
    tables: {
      requests: table(LOAD_COLUMNS, workloads.map(([name, sides]) => [name, ...loadCells(sides.current)])),
      private: table(['a second', 'private', 'public', 'ratio'], privateRows),
    },
    figures: {
      postRate: typical(requests.cached.posts.current, 'rate'),
      listRate: typical(requests.cached.lists.current, 'rate'),
      trickleRate: String(TRICKLE_RATE),
      writtenBytes: typical(requests.cached.posts.current, 'writtenBytes'),
      storedBytes: rounded(requests.cached.storedBytes.current),
    },
    targets: [],
  };

  if (about.release) {
    const rows = workloads.map(([name, sides]) => [name, ...comparison(sides.current, sides.released, 'rate')]);
    report.tables.releases = table(['a second', about.version, about.release, 'ratio'], rows);

    const { posts, storedBytes } = requests.cached;
    report.tables.disk = table(['bytes for a post', about.version, about.release, 'ratio'], [
      ['written to disk', ...comparison(posts.current, posts.released, 'writtenBytes')],
      ["kept in the anchor's database", rounded(storedBytes.current), rounded(storedBytes.released), twoDecimals(storedBytes.current / storedBytes.released)],
    ]);
    for (const [name, sides] of workloads) {
      report.targets.push(target(`${name} ÷ the release`, median(ratios(sides.current, sides.released, 'rate')), '≥', 1));
    }
  }
  return report;
}

/** @param {Results['growth']} growth */
const highestPeakMib = ({ steps, tasks }) => Math.max(...valuesOf([...steps, ...Object.values(tasks)], 'peakMib'));

/**
 * Fails if the hub has used more than its memory budget. Unlike the other targets, that is a promise to operators.
 * @param {Results['growth']} growth
 * @param {number} budgetMib
 */
export function checkBudget(growth, budgetMib) {
  const peakMib = highestPeakMib(growth);
  assert.ok(peakMib <= budgetMib, `the hub used ${peakMib} MiB, which is more than its budget of ${budgetMib}`);
}

/** @type {(results: Results) => Report} */
export function reportGrowth({ growth: { steps, tasks }, size }) {
  const [early, late] = [steps.slice(0, steps.length / 10), steps].map((passed) => ({
    ...passed[passed.length - 1],
    peakMib: Math.max(...valuesOf(passed, 'peakMib')),
    diskMib: Math.max(...valuesOf(passed, 'diskMib')),
  }));
  const peakMib = highestPeakMib({ steps, tasks });

  const growthRows = [early, late].map((step) => [step.messages, step.rate, step.peakMib, step.diskMib, step.slowed].map(rounded));
  const taskRows = Object.entries(tasks).map(([name, task]) => [name, rounded(task.ms / 1000), rounded(task.peakMib)]);
  return {
    tables: {
      growth: table(['messages', 'posts a second', 'peak memory, MiB', 'disk, MiB', 'requests told to wait'], growthRows),
      tasks: table(['task', 'seconds', 'peak memory, MiB'], taskRows),
    },
    figures: { peakMib: rounded(peakMib) },
    targets: [
      target('peak memory in MiB', peakMib, '≤', size.budgetMib),
      target('posts at the end ÷ at a tenth of the messages', late.rate / early.rate, '≥', 0.9),
    ],
  };
}

/** @type {(results: Results) => Report} */
export function reportWatchers({ watchers: { hub, nchan } }) {
  const names = { cpuUs: 'CPU µs for a delivery', bytes: 'bytes for a delivery', kib: 'KiB for a watcher', p50: 'delay, p50 ms', p99: 'delay, p99 ms' };
  const rows = Object.entries(names).map(([figure, name]) => [name, ...comparison(hub, nchan, figure)]);
  return {
    tables: { push: table(['figure', 'hub', 'Nchan', 'ratio'], rows) },
    figures: { pushMs: typical(hub, 'p99') },
    targets: [
      target('processor time ÷ Nchan', median(ratios(hub, nchan, 'cpuUs')), '≤', 1.15),
      target('memory ÷ Nchan', median(ratios(hub, nchan, 'kib')), '≤', 1.3),
    ],
  };
}

/** @type {(results: Results) => Report} */
export function reportDesk({ desk: { small, large }, size }) {
  const names = { inbox: 'the inbox', history: "a visitor's history", search: 'a search for a rare word' };
  const rows = Object.entries(names).map(([figure, name]) => [name, ...comparison(large, small, figure)]);
  return {
    tables: { desk: table(['p50 ms', `${rounded(size.conversations)} conversations`, `${SMALL_DESK} conversations`, 'ratio'], rows) },
    figures: {},
    targets: [target('search in the large desk ÷ in the small one', median(ratios(large, small, 'search')), '≤', 3)],
  };
}

/** @type {(results: Results) => Report} */
export function reportFeatures({ features: { baseline, rounds: { young, old } }, size }) {
  const names = Object.keys(old[0]);
  const inLists = (/** @type {string} */ name) => median(old.map((round) => round[name] / round[baseline]));
  const ageing = (/** @type {string} */ name) => median(ratios(old, young, name));
  const head = ['p50 ms', `${rounded(size.youngMessages)} messages`, `${rounded(size.oldMessages)} messages`, 'old ÷ young', 'old ÷ a cached list'];
  const rows = names.map((name) => [name, typical(young, name), typical(old, name), twoDecimals(ageing(name)), rounded(inLists(name))]);

  /** @type {(pattern: RegExp, bound: number) => string[]} */
  const targetsFor = (pattern, bound) => names.filter((name) => pattern.test(name)).map((name) => target(`${name} ÷ a cached list`, inLists(name), '≤', bound));
  const [worst] = names.toSorted((one, other) => ageing(other) - ageing(one));
  return {
    tables: { features: table(head, rows) },
    figures: {},
    targets: [
      ...targetsFor(/^counts/, 4),
      ...targetsFor(/^a search/, 10),
      ...targetsFor(/old messages/, 5),
      target(`old ÷ young of the worst feature, ${worst}`, ageing(worst), '≤', 2),
    ],
  };
}

/** @type {(results: Results) => Report} */
export function reportCluster({ cluster: { lists, posts, failoverMs } }) {
  return {
    tables: {
      cluster: table(LOAD_COLUMNS, [['posts', ...loadCells(posts)], ['lists', ...loadCells(lists)]]),
      failover: table(['fault', 'pause, ms'], [['the leader is killed', spread(failoverMs.map(Math.round))]]),
    },
    figures: { clusterRate: typical(posts, 'rate'), failoverMs: rounded(Math.round(median(failoverMs))) },
    targets: [],
  };
}

/**
 * @param {Results['distance']['distances'][number]} distance
 * @param {number} writers
 */
function distanceTargets({ rttMs, atLeader, atFollower, rate, killedMs, frozenMs }, writers) {
  const targets = [
    target(`ms for a killed leader at ${rttMs} ms`, median(killedMs), '≤', 150 + 9 * rttMs),
    target(`ms for a frozen leader at ${rttMs} ms`, median(frozenMs), '≤', 1000 + 10 * rttMs),
  ];
  const leaderMs = median(valuesOf(atLeader, 'post'));
  const followerMs = median(valuesOf(atFollower, 'post'));
  if (rttMs > 0) {
    targets.push(target(`round trips for a post at the leader at ${rttMs} ms`, leaderMs / rttMs, '≤', 1.2));
    targets.push(target(`round trips for a post at a follower at ${rttMs} ms`, followerMs / rttMs, '≤', 2.2));
  }
  // At shorter distances, the processors limit the rate. Two of three writers are at a follower.
  if (rttMs >= 80) {
    const unhinderedRate = (writers * 1000 * (1 / leaderMs + 2 / followerMs)) / 3;
    targets.push(target(`posts a second ÷ what the latency allows at ${rttMs} ms`, rate / unhinderedRate, '≥', 0.5));
  }
  return targets;
}

/** @type {(results: Results) => Report} */
export function reportDistance({ distance: { writers, distances } }) {
  const head = ['RTT', 'post at the leader / a follower', 'read', 'push', `${writers} writers, posts a second`, 'leader killed', 'leader frozen'];
  const rows = distances.map(({ rttMs, atLeader, atFollower, rate, killedMs, frozenMs }) => [
    String(rttMs),
    `${typical(atLeader, 'post')} / ${typical(atFollower, 'post')}`,
    ...['read', 'push'].map((figure) => typical([...atLeader, ...atFollower], figure)),
    ...[rate, median(killedMs), median(frozenMs)].map(rounded),
  ]);
  const targets = distances.flatMap((distance) => distanceTargets(distance, writers));
  return { tables: { distance: table(head, rows) }, figures: {}, targets };
}

/** @type {(results: Results) => Report} */
export function reportProjection({ projection: { messages, rows } }) {
  const cells = [messages, rows].map(rounded);
  return { tables: { projection: table(['messages', 'rows in all tables'], [cells]) }, figures: {}, targets: [] };
}

/**
 * Replaces each `{{name}}` in a template.
 * @param {string} template
 * @param {Record<string, string>} values
 */
export const render = (template, values) => template.replace(/\{\{(\w+)\}\}/g, (_, name) => {
  assert.ok(values[name] && !values[name].includes('NaN'), `the run has no value for {{${name}}}`);
  return values[name];
});

// Names the measures of the hub's history, and keeps a group of their charts current.
import { byId } from '../../chat/view/dom.js';
import { ask, Poll } from '../api.js';
import { createChart } from '../chart.js';

export const MAIN_MEASURES = [
  { field: 'writes_per_s', title: 'Messages and changes a second' },
  { field: 'watchers', title: 'Open chats at this hub', isWhole: true },
  { field: 'p99_ms', title: '99 % of answers within', unit: ' ms' },
];

export const ALL_MEASURES = [
  ...MAIN_MEASURES,
  { field: 'requests_per_s', title: 'Requests a second' },
  { field: 'errors_per_s', title: 'Errors a second' },
  { field: 'connected_peers', title: 'Connected storage machines', isWhole: true },
  { field: 'open_tasks', title: 'Messages waiting for storage', isWhole: true },
  { field: 'cache_hit_percent', title: 'Reads answered from memory', unit: ' %' },
  { field: 'shared_percent', title: 'Media shared between browsers', unit: ' %' },
  { field: 'log_records', title: 'Records in the log', isWhole: true },
  { field: 'realtime_users', title: 'Users of Socket.IO', isWhole: true },
];

/**
 * @param {string} id
 * @param {import('../chart.js').Measure[]} measures
 */
export function chartsPoll(id, measures) {
  const charts = measures.map(createChart);
  byId(id).append(...charts.map((chart) => chart.element));
  return new Poll({
    everyMs: 10_000,
    load: () => ask('api/history'),
    show: (history) => charts.forEach((chart) => chart.update(history)),
  });
}

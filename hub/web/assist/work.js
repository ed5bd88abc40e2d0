// What long resources need, beside the page's own thread. Short ones are done sooner than a worker is told of them.

import { isPackable } from './packing.js';
import * as tasks from './tasks.js';
import { Workers } from './workers.js';

const LONG = 64 * 1024; // bytes
// Workers load modules by their addresses, which a bundle does not have. There all is done here: hashing and zlib are the browser's own.
const OWN = import.meta.url;
const TASKS = /\/work\.js(\?|$)/.test(OWN) ? new URL('tasks.js', OWN).href : null;

const workers = new Workers();

/** `size`: of the longest that the task has to do with. */
const run = (name, size, parameters, given = []) => (
  size < LONG || !TASKS ? tasks[name](...parameters) : workers.run(TASKS, name, parameters, given)
);

/** As in tasks.js. The bytes are given away: what comes back takes their place. */
export const checked = (bytes, resource, isPacked = false) => run('checked', resource.size, [bytes, resource, isPacked], [bytes.buffer]);

/** As in packing.js. Only what a sample shows to be worth it is copied to a worker. Where that fails, they go as they are. */
export async function packed(bytes) {
  try {
    return await isPackable(bytes) ? await run('packed', bytes.length, [bytes]) : null;
  } catch {
    return null;
  }
}

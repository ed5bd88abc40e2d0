// Finds out which resources the hub no longer has, so that they leave this browser too.

import { hasDisk } from './disk.js';
import { Store } from './store.js';

/**
 * @typedef {{ hash: string, size: number }} Name
 * @typedef {object} Hub
 * @property {(url: URL) => string | null} pathOf As the hub knows it; `null`: it is another hub's.
 * @property {(paths: string[]) => Promise<Record<string, Name> | null>} namesOf Of those that it has; `null`: it has not answered.
 */

/** Paths that a hub names in one answer. */
export const NAMED_MAX = 32;

/**
 * The hashes of those among these resources that the hub has erased or replaced. A hub that fails has erased nothing.
 * @param {Hub} hub
 * @param {{ hash: string, url: string }[]} resources
 */
export async function erasedAmong(hub, resources) {
  const own = resources.map(({ hash, url }) => ({ hash, path: hub.pathOf(new URL(url, globalThis.location?.href)) ?? '' })).filter(({ path }) => path);
  const erased = [];
  while (own.length) {
    const asked = own.splice(0, NAMED_MAX);
    const names = await hub.namesOf(asked.map(({ path }) => path));
    erased.push(...asked.filter(({ hash, path }) => names && names[path]?.hash !== hash).map(({ hash }) => hash));
  }
  return erased;
}

/**
 * Removes from the disk what was erased since an earlier visit. No page shows that any more, so nothing else would ask about it.
 * @param {Hub} hub
 */
export async function sweepDisk(hub) {
  if (await hasDisk()) {
    const store = new Store();
    await store.forget(await erasedAmong(hub, await store.onDisk()));
  }
}

// What sharing stores in a browser: the database of shared files, and when another reader was last reached.

export const NAME = 'loop-assist';

const REACHED_AT = 'loop-assist/reached';
/** After this time, the browser may well be in another network. */
const RECENT_MS = 60 * 60 * 1000;

/** @param {boolean} isReached Whether later pages may expect to reach another reader. */
export function noteReached(isReached) {
  try {
    if (isReached) {
      localStorage.setItem(REACHED_AT, String(Date.now()));
    } else {
      localStorage.removeItem(REACHED_AT);
    }
  } catch {
    // There is no storage.
  }
}

export function hasReachedRecently() {
  try {
    return Math.abs(Date.now() - Number(localStorage.getItem(REACHED_AT))) < RECENT_MS;
  } catch {
    return false;
  }
}

/** Whether some page of this origin has used the disk. To open the database would make it. */
export async function hasDisk() {
  try {
    return (await indexedDB.databases()).some(({ name }) => name === NAME);
  } catch {
    return false;
  }
}

/** Removes all that any page of this origin has kept on the disk. */
export function eraseDisk() {
  noteReached(false);
  try {
    indexedDB.deleteDatabase(NAME);
  } catch {
    // There is no disk.
  }
}

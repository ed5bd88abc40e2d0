// The database in which browsers keep shared files, as far as pages need it that do not share.

export const NAME = 'loop-assist';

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
  try {
    indexedDB.deleteDatabase(NAME);
  } catch {
    // There is no disk.
  }
}

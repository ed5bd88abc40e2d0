// How long a reader waits for other browsers that have given no sign of life, before the hub is asked too.

/** People do not notice a delay of 300 ms. The rest of that time is for checking the bytes. */
export const PATIENCE_MS = 190;

/**
 * @param {number} milliseconds
 * @returns {Promise<void>}
 */
export const pause = (milliseconds) => new Promise((resolve) => { setTimeout(resolve, milliseconds); });

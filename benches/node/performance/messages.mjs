// Says who writes the messages of a benchmark, where, and what.

const SMALL_FORUMS = 2000;

/** @param {number} visitor */
export const forumOf = (visitor) => (visitor % 2 ? `small${(visitor >> 1) % SMALL_FORUMS}` : 'big');

/** @param {number} number */
export const textOf = (number) => `somebody says a few words about item${number % 4999} and then about item${number % 69_997} as well`;

/**
 * Each user writes ten messages.
 * @param {number} number
 */
export const userOf = (number) => Math.floor(number / 1000) * 100 + (number % 100);

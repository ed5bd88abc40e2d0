// The sizes of a run, and how its sides take turns.

/**
 * @typedef {object} Setup
 * @property {string} programs The folder with today's programs.
 * @property {string} [released] The folder with the `loop-hub` of a release.
 * @property {string} folder An empty folder for data.
 * @property {typeof SIZES.full} size
 * @property {number[]} rttsMs The round-trip times between distant hubs.
 * @property {number} writers So many people post at once at distant hubs.
 */

export const SIZES = {
  full: {
    rounds: 7, roundMs: 2000, forums: 200, messagesEach: 100, messages: 1_000_000, watchers: 5000, pushes: 60, conversations: 10_000,
    budgetMib: 256, youngMessages: 5000, oldMessages: 500_000,
  },
  // This size only shows that the parts work. Its figures mean nothing.
  tiny: {
    rounds: 1, roundMs: 200, forums: 4, messagesEach: 25, messages: 600, watchers: 200, pushes: 10, conversations: 150,
    budgetMib: 256, youngMessages: 1100, oldMessages: 1200,
  },
};

/**
 * @param {number[]} values
 * @param {number} share
 */
export const quantile = (values, share) => values.toSorted((a, b) => a - b)[Math.round(share * (values.length - 1))];

/** @param {number[]} values */
export const median = (values) => quantile(values, 0.5);

/**
 * Measures each side once in each round. The order is reversed after each round, so that a drift of the machine favours no side.
 * @template Side, Figures
 * @param {number} rounds
 * @param {Record<string, Side>} sides
 * @param {(side: Side) => Promise<Figures>} measure
 */
export async function inTurns(rounds, sides, measure) {
  /** @type {Record<string, Figures[]>} */
  const results = {};
  const order = Object.keys(sides);
  for (let round = 0; round < rounds; round += 1) {
    for (const name of order) {
      results[name] ??= [];
      results[name].push(await measure(sides[name]));
    }
    order.reverse();
  }
  return results;
}

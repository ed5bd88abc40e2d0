// Chooses the messages that have an element. With thousands of elements, each frame of scrolling would be a long task.

/** New elements near the reader in one task, so that a jump blocks no input. */
const SLICE = 15;
/** A list this short is drawn at once, as is the hub's first answer. */
const SHORT = 30;

/**
 * The first and the last message are always chosen, so the list has real ends and every gap lies between two elements.
 * @param {{ id: number }[]} messages
 * @param {object} options
 * @param {number} options.centre The index of the message at the top of the view.
 * @param {number} options.reach So many messages on each side of it are chosen, the nearest first.
 * @param {{ has(id: number): boolean }} options.rendered
 * @param {Set<number | undefined>} options.kept Ids that are chosen wherever they are.
 * @returns {{ indexes: number[], isComplete: boolean }} If it is not complete, another call chooses more.
 */
export function chooseRows(messages, { centre, reach, rendered, kept }) {
  const distance = (/** @type {number} */ at) => Math.abs(at - centre);
  const all = [...messages.keys()];
  const missing = all.filter((at) => distance(at) <= reach && !rendered.has(messages[at].id));
  // The view is below the centre, so that side is filled sooner.
  const rank = (/** @type {number} */ at) => distance(at) * (at < centre ? 4 : 1);
  const postponed = new Set(missing.sort((one, other) => rank(one) - rank(other)).slice(all.length > SHORT ? SLICE : SHORT));
  return {
    indexes: all.filter((at) => at === 0 || at === all.length - 1 || kept.has(messages[at].id) || (distance(at) <= reach && !postponed.has(at))),
    isComplete: !postponed.size,
  };
}

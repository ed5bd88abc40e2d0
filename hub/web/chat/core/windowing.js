// Chooses the messages that have an element. With thousands of elements, each frame of scrolling would be a long task.

/** New elements near the reader in one task, so that a jump blocks no input. */
const SLICE = 30;

/**
 * The first and the last message are always chosen, so the list has real ends and every gap lies between two elements.
 * @param {{ id: number }[]} messages
 * @param {object} options
 * @param {number} options.centre The index of the message that is being read.
 * @param {number} options.reach So many messages on each side of it are chosen, the nearest first.
 * @param {{ has(id: number): boolean }} options.rendered
 * @param {Set<number | undefined>} options.kept Ids that are chosen wherever they are.
 * @returns {{ indexes: number[], isComplete: boolean }} If it is not complete, another call chooses more.
 */
export function chooseRows(messages, { centre, reach, rendered, kept }) {
  const distance = (/** @type {number} */ at) => Math.abs(at - centre);
  const all = [...messages.keys()];
  const missing = all.filter((at) => distance(at) <= reach && !rendered.has(messages[at].id));
  const postponed = new Set(missing.sort((one, other) => distance(one) - distance(other)).slice(SLICE));
  return {
    indexes: all.filter((at) => at === 0 || at === all.length - 1 || kept.has(messages[at].id) || (distance(at) <= reach && !postponed.has(at))),
    isComplete: !postponed.size,
  };
}

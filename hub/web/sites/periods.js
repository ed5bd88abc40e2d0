// The periods of a desk's opening hours, such as `09:00-17:00`.

const DAY_MINUTES = 24 * 60;

/** @param {string} time */
const minutesOf = (time) => 60 * Number(time.slice(0, 2)) + Number(time.slice(3));

/**
 * Returns the length in minutes of a period that lasts beyond midnight. It is 0 for any other period, and for one that lacks a time.
 * @param {string} period
 */
export function overnightMinutes(period) {
  const [start, end] = period.split('-');
  const isOvernight = start && end && end !== '00:00' && end <= start;
  return isOvernight ? DAY_MINUTES - minutesOf(start) + minutesOf(end) : 0;
}

/**
 * Returns whether the end was probably meant to be in the afternoon, as in `09:00-05:00`.
 * @param {string} period
 */
export const isDoubtful = (period) => overnightMinutes(period) > DAY_MINUTES / 2;

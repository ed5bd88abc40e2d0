// SHA-256 (FIPS 180-4). The browser's own is asynchronous, and pages without HTTPS lack it.

/** These are the first 64 primes. */
const PRIMES = [...Array(312).keys()].filter((number, _, all) => number > 1 && all.slice(2, number).every((divisor) => number % divisor));

/** @type {(root: number) => number} It returns the first 32 bits behind the point. */
const fraction = (root) => ((root % 1) * 2 ** 32) | 0;

/** @type {(word: number, bits: number) => number} */
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits));

/**
 * Returns the hash of a text in hexadecimal digits.
 * @param {string} text
 */
export function sha256(text) {
  const bytes = new TextEncoder().encode(text);
  const padded = new Uint8Array(64 * Math.ceil((bytes.length + 9) / 64));
  const view = new DataView(padded.buffer);
  padded.set([...bytes, 0x80]);
  view.setUint32(padded.length - 4, 8 * bytes.length);

  let hash = PRIMES.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));
  for (let block = 0; block < padded.length; block += 64) {
    /** @type {number[]} */
    const words = [];
    let state = hash;
    PRIMES.forEach((prime, round) => {
      const [x, y] = [words[round - 15], words[round - 2]];
      words[round] = round < 16 ? view.getInt32(block + 4 * round)
        : (words[round - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) + words[round - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10))) | 0;
      const [a, b, c, d, e, f, g, h] = state;
      const first = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + fraction(Math.cbrt(prime)) + words[round];
      const second = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
      state = [(first + second) | 0, a, b, c, (d + first) | 0, e, f, g];
    });
    hash = hash.map((word, at) => (word + state[at]) | 0);
  }
  return hash.map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

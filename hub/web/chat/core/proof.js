// Solves the proof of work that a flooded site asks of new visitors. `hub/chat/src/screening/challenge.rs` checks it.

/** Tries that are handed to the browser at once, so that it never waits for the script. */
const BATCH = 32;
/** A hub that asks for more is not worth the battery. */
const ITERATIONS_MAX = 2 ** 28;

/** Pages without HTTPS have no such functions. */
export const canSolve = () => Boolean(globalThis.crypto?.subtle);

/**
 * Resolves with the proof, or with an empty text for a challenge of another kind.
 * @param {string} challenge
 */
export async function solve(challenge) {
  const [kind, ...rest] = challenge.split(' ');
  const [[iterations, bits, count], seed] = [rest.map(Number), rest[3]];
  if (kind !== 'pbkdf2-sha256' || !(iterations * 2 ** bits * count <= ITERATIONS_MAX)) {
    return '';
  }
  const [{ subtle }, encoder] = [globalThis.crypto, new TextEncoder()];
  const key = await subtle.importKey('raw', encoder.encode(seed), 'PBKDF2', false, ['deriveBits']);
  /** @param {number} nonce */
  const attempt = async (nonce) => {
    const hash = await subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt: encoder.encode(String(nonce)), iterations }, key, 32);
    return Math.clz32(new DataView(hash).getUint32(0)) >= bits ? [nonce] : [];
  };
  /** @type {number[]} */
  const found = [];
  for (let first = 0; found.length < count; first += BATCH) {
    found.push(...(await Promise.all(Array.from({ length: BATCH }, (_, at) => attempt(first + at)))).flat());
  }
  return [seed, ...found.slice(0, count)].join('.');
}

// Makes a JPEG as large as a phone's photo, so that the benchmarks need no image library and no stored file.

const WIDTH = 4000;
const HEIGHT = 3000;
/** A square of 16 by 16 pixels has four blocks of brightness and two of colour. */
const BLOCKS = 6 * Math.ceil(WIDTH / 16) * Math.ceil(HEIGHT / 16);
/** So many frequencies of each block are not zero. That gives a file of about 3 MB. */
const FREQUENCIES = 18;

/** @type {(marker: number, ...content: number[]) => number[]} */
const segment = (marker, ...content) => [0xff, marker, 0, content.length + 2, ...content];

/**
 * Returns a Huffman table whose codes have two bits, and count up from zero.
 * @param {number} id
 * @param {number[]} symbols
 */
const huffmanTable = (id, ...symbols) => segment(0xc4, id, 0, symbols.length, ...new Array(14).fill(0), ...symbols);

/** Returns a baseline JPEG of grey noise, in the usual 4:2:0 sampling. */
export function makePhoto() {
  const bytes = [
    0xff, 0xd8,
    ...segment(0xdb, 0, ...new Array(64).fill(6)),
    ...segment(0xc0, 8, HEIGHT >> 8, HEIGHT & 255, WIDTH >> 8, WIDTH & 255, 3, 1, 0x22, 0, 2, 0x11, 0, 3, 0x11, 0),
    // The only difference in brightness between blocks is zero.
    ...huffmanTable(0x00, 0),
    // The first code ends a block, and the second one announces a value of three bits.
    ...huffmanTable(0x10, 0x00, 0x03),
    ...segment(0xda, 3, 1, 0, 2, 0, 3, 0, 0, 63, 0),
  ];

  let pending = 0;
  let pendingBits = 0;
  /** @type {(value: number, bits: number) => void} */
  const write = (value, bits) => {
    pending = (pending << bits) | value;
    pendingBits += bits;
    if (pendingBits >= 8) {
      pendingBits -= 8;
      // These codes never have eight ones in a row, so no byte needs the escape of 0xff.
      bytes.push(pending >> pendingBits);
      pending &= (1 << pendingBits) - 1;
    }
  };
  for (let block = 0; block < BLOCKS; block += 1) {
    write(0, 2);
    for (let frequency = 0; frequency < FREQUENCIES; frequency += 1) write(0b01_000 | Math.floor(8 * Math.random()), 5);
    write(0, 2);
  }
  write(0, 7);
  bytes.push(0xff, 0xd9);
  return Buffer.from(bytes);
}

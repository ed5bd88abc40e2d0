// What an image file needs before a hub can take it. Hubs keep one frame and ignore colour profiles.

/** Hubs take these types. Of any other that the browser can show, the page makes a JPEG. */
export const TAKEN = ['image/jpeg', 'image/png', 'image/gif', 'image/webp'];
const HEIGHT_MAX = 12_000;

/**
 * @param {string} bytes The file, one character for each byte.
 */
export function inspect(bytes) {
  const start = bytes.slice(0, 1 << 18);
  // Each frame of a GIF has a graphic control block.
  const isAnimated = start.startsWith('GIF') ? bytes.split('!\xF9\x04').filter((rest) => /^[^]{4}\0[,!]/.test(rest)).length > 1
    : /^.PNG[^]{0,4096}acTL|^RIFF[^]{4}WEBPVP8X[^]{0,4096}ANIM|^[^]{4}ftypavis/.test(start);
  return { isAnimated, hasProfile: /ICC_PROFILE|iCCP|cICP|ICCP/.test(start) };
}

/**
 * The factor by which an image shrinks. Width and area are limited, and not the longest side, so that long screenshots stay readable.
 * @param {{ width: number, height: number }} size
 * @param {number} widthMax
 */
export function scaleOf({ width, height }, widthMax) {
  return Math.min(1, widthMax / width, HEIGHT_MAX / height, Math.sqrt((2 * widthMax * widthMax) / (width * height)));
}

// Finds the visible part of a logo, and a colour on which it can be seen. Hubs store a JPEG, which has no transparency.

/** @typedef {{ width: number, height: number, data: Uint8ClampedArray }} Pixels Each pixel has four bytes, as in `ImageData`. */

/** These are in the order of preference. Grey is for a logo that has both white and black parts. */
const BACKDROPS = [[255, 255, 255], [31, 35, 40], [128, 128, 128]];
/** A pixel is lost on a backdrop if their brightness, from 0 to 255, differs by less. */
const CONTRAST_MIN = 60;
/** A backdrop is good enough if at most this share of the logo's outline is lost on it. */
const LOST_SHARE_MAX = 0.05;
/** A picture that is nowhere darker than this looks white. */
const NEARLY_WHITE = 245;

/** @param {ArrayLike<number>} color */
const brightnessOf = (color) => 0.299 * color[0] + 0.587 * color[1] + 0.114 * color[2];

/**
 * Returns the box around the visible pixels, and the brightness of each pixel of the *outline*, where the logo meets its transparency.
 * @param {Pixels} pixels
 * @param {number} alphaMin A pixel with less alpha counts as transparent.
 */
function survey({ width, height, data }, alphaMin) {
  const isClear = (/** @type {number} */ x, /** @type {number} */ y) => x >= 0 && x < width && data[4 * (y * width + x) + 3] < alphaMin;
  const box = { left: width, top: height, right: 0, bottom: 0 };
  const outline = [];
  let darkest = 255;
  for (let y = 0; y < height; y += 1) {
    for (let x = 0; x < width; x += 1) {
      if (isClear(x, y)) {
        continue;
      }
      const at = 4 * (y * width + x);
      const brightness = brightnessOf([data[at], data[at + 1], data[at + 2]]);
      darkest = Math.min(darkest, brightness);
      box.left = Math.min(box.left, x);
      box.top = Math.min(box.top, y);
      box.right = Math.max(box.right, x + 1);
      box.bottom = y + 1;
      if (isClear(x - 1, y) || isClear(x + 1, y) || isClear(x, y - 1) || isClear(x, y + 1)) {
        outline.push(brightness);
      }
    }
  }
  return { box, outline, darkest };
}

/**
 * Only the outline decides, because white letters within a dark badge need no dark backdrop. Returns `null` if the picture is blank.
 * @param {Pixels} pixels
 */
export function backdropFor(pixels) {
  let alphaMax = 0;
  for (let at = 3; at < pixels.data.length; at += 4) {
    alphaMax = Math.max(alphaMax, pixels.data[at]);
  }
  const { box, outline, darkest } = survey(pixels, alphaMax / 2);
  const isWhiteSheet = alphaMax === 255 && !outline.length && darkest > NEARLY_WHITE;
  if (!alphaMax || isWhiteSheet) {
    return null;
  }

  // A translucent picture may have no outline, and then its darkest pixel stands for it.
  const judged = outline.length || alphaMax === 255 ? outline : [darkest];
  const lost = BACKDROPS.map((color) => judged.filter((brightness) => Math.abs(brightness - brightnessOf(color)) < CONTRAST_MIN).length);
  const tolerated = Math.max(LOST_SHARE_MAX * judged.length, Math.min(...lost));
  return { box, color: BACKDROPS[lost.findIndex((count) => count <= tolerated)], hasOutline: outline.length > 0 };
}

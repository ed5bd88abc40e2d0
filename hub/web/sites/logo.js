// Turns any picture that the browser can show into one from which a hub makes a visible logo.

import { h } from '../chat/view/dom.js';
import { backdropFor } from './backdrop.js';
import { text } from './texts.js';

/** The longer side gets this many pixels. That is four times a logo's width, so enough is left when transparent margins are cut off. */
const SIDE = 1344;
/** A logo with transparency gets a margin of this share of its shorter side. */
const MARGIN_SHARE = 0.12;

/**
 * The page's policy allows `data:` addresses, and no `blob:` ones. A drawing in an `img` element runs no script and loads nothing.
 * @param {Blob} file
 * @returns {Promise<HTMLImageElement>}
 */
function load(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onloadend = () => {
      const image = h('img', { src: String(reader.result ?? '') });
      image.decode().then(() => resolve(image), () => reject(new Error(text('logo-unreadable'))));
    };
    reader.readAsDataURL(file);
  });
}

/**
 * @param {number} width
 * @param {number} height
 */
function newPen(width, height) {
  const canvas = h('canvas', { width: Math.ceil(width), height: Math.ceil(height) });
  return /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
}

/** @param {HTMLImageElement} image */
function drawn(image) {
  // A drawing need not have a size of its own.
  const width = image.naturalWidth || SIDE;
  const height = image.naturalHeight || SIDE;
  const scale = SIDE / Math.max(width, height);
  const pen = newPen(width * scale, height * scale);
  pen.imageSmoothingQuality = 'high';
  pen.drawImage(image, 0, 0, pen.canvas.width, pen.canvas.height);
  return pen;
}

/**
 * Resolves with a JPEG, and rejects with a sentence for the owner.
 * @param {Blob} file
 * @returns {Promise<Blob>}
 */
export async function logoOf(file) {
  const source = drawn(await load(file));
  const backdrop = backdropFor(source.getImageData(0, 0, source.canvas.width, source.canvas.height));
  if (!backdrop) {
    throw new Error(text('logo-blank'));
  }

  const { box, color, hasOutline } = backdrop;
  const width = box.right - box.left;
  const height = box.bottom - box.top;
  const margin = hasOutline ? Math.round(MARGIN_SHARE * Math.min(width, height)) : 0;
  const pen = newPen(width + 2 * margin, height + 2 * margin);
  pen.fillStyle = `rgb(${color.join()})`;
  pen.fillRect(0, 0, pen.canvas.width, pen.canvas.height);
  pen.drawImage(source.canvas, margin - box.left, margin - box.top);
  return new Promise((resolve, reject) => {
    pen.canvas.toBlob((jpeg) => (jpeg ? resolve(jpeg) : reject(new Error(text('logo-unreadable')))), 'image/jpeg', 0.95);
  });
}

// The pictures and documents of the message that is being written. Each is uploaded at once, and again until a hub takes it; the message names its address.

import { inspect, scaleOf, TAKEN } from '../core/image.js';
import { linkAt } from '../core/links.js';
import { isRetryable, nextPause } from '../core/retry.js';
import { Signal } from '../core/signal.js';
import { answerOf, apiUrl, session, uploadRefusalOf } from '../state/api.js';
import { connection } from '../state/connection.js';
import { later, lifetime, withinRun } from '../state/lifetime.js';
import { onThisHub, text } from '../state/page.js';
import { person } from '../state/person.js';
import { site } from '../state/site.js';
import { button, byId, h, icon, isolated } from './dom.js';
import { documentLink } from './parts.js';

/** @typedef {{ item: HTMLElement, url: string, chosen?: File, file?: Blob, route?: string, request?: XMLHttpRequest, pauseMs: number, timer: number }} Upload */

const PICTURES_MAX = 2;
const WIDTH_MAX = 2560;
const BYTES_MAX = 10 * 1024 * 1024;
// What goes along to another hub stands in an address.
const PACKED_WIDTH = 1280;
const PACKED_CHARACTERS = 450_000;
const UPLOAD_TIMEOUT_MS = 300_000;
/** A hub that wants to be asked again later than this has said no. */
const SOON_SECONDS = 15;

const box = byId('pictures');
/** @type {Upload[]} */
let uploads = [];

function changed() {
  box.hidden = uploads.length === 0;
  attachments.changed.emit();
}

/** @param {Upload} upload */
function remove(upload) {
  uploads = uploads.filter((one) => one !== upload);
  clearTimeout(upload.timer);
  upload.request?.abort();
  upload.item.remove();
  changed();
}

/**
 * @param {Upload} upload
 * @param {...Node} content
 */
function show(upload, ...content) {
  const cross = button('remove icon', () => {
    remove(upload);
    byId('message').focus();
  }, icon('close'));
  cross.setAttribute('aria-label', text('remove-picture'));
  upload.item.replaceChildren(...content, cross);
  changed();
}

/** @param {string} url Empty while it is on its way. */
function begin(url) {
  const upload = { item: box.appendChild(h('li', {})), url, pauseMs: 0, timer: 0 };
  uploads.push(upload);
  return /** @type {Upload} */ (upload);
}

/** @param {Upload} upload */
function showPreview(upload) {
  const part = linkAt(upload.url);
  show(upload, part?.kind === 'link' ? documentLink(part) : h('img', { src: onThisHub(upload.url).href, alt: text('picture') }));
}

/**
 * @param {Upload} upload
 * @param {string} sentence
 */
function fail(upload, sentence) {
  attachments.refused.emit(sentence);
  remove(upload);
}

/**
 * @param {Blob} file
 * @returns {Promise<string>}
 */
const dataUrl = (file) => new Promise((resolve) => {
  const reader = new FileReader();
  reader.onloadend = () => resolve(String(reader.result ?? ''));
  reader.readAsDataURL(file);
});

/**
 * An element, because only it can show a drawing. It turns photos upright, and applies their colour profiles.
 * @param {string} src
 */
async function load(src) {
  const image = h('img', { src });
  return image.decode().then(() => image, () => null);
}

/**
 * @param {HTMLImageElement} image
 * @param {number} widthMax
 * @param {number} quality
 * @returns {Promise<Blob | null>}
 */
function toJpeg(image, widthMax, quality) {
  // A drawing need not have a size of its own.
  const size = { width: image.naturalWidth || 1024, height: image.naturalHeight || 768 };
  const [width, height] = [size.width, size.height].map((side) => Math.max(1, Math.round(side * scaleOf(size, widthMax))));
  const canvas = h('canvas', { width, height });
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
  context.fillStyle = 'white';
  context.fillRect(0, 0, width, height);
  context.drawImage(image, 0, 0, width, height);
  return new Promise((resolve) => { canvas.toBlob(resolve, 'image/jpeg', quality); });
}

/**
 * @param {Upload} upload
 * @param {import('../state/api.js').Answer} [answer]
 */
function sendLater(upload, answer) {
  upload.pauseMs = nextPause(upload.pauseMs, answer?.waitSeconds ?? 0);
  upload.timer = later(send, upload.pauseMs, upload);
  const whenAnswered = answer?.reason === 'NO_STORAGE' ? 'unstored' : 'waiting';
  show(upload, h('span', { className: 'waits' }, text(answer ? whenAnswered : 'picture-waits')));
  connection.failed.emit();
}

/** @param {Upload} upload */
function send(upload) {
  // Unlike `fetch`, it tells how far it is.
  const request = Object.assign(new XMLHttpRequest(), { timeout: UPLOAD_TIMEOUT_MS });
  clearTimeout(upload.timer);
  Object.assign(upload, { request, timer: 0 });
  request.upload.onprogress = ({ loaded, total }) => upload.item.querySelector('progress')?.setAttribute('value', String(loaded / total));
  request.onerror = request.ontimeout = () => sendLater(upload);
  request.onload = () => {
    const answer = answerOf(request.status, request.responseText, (name) => request.getResponseHeader(name));
    if (answer.value?.url) {
      showPreview(Object.assign(upload, { url: answer.value.url }));
    } else if (isRetryable(answer.status) && answer.waitSeconds > 0 && answer.waitSeconds <= SOON_SECONDS) {
      sendLater(upload, answer);
    } else {
      fail(upload, uploadRefusalOf(answer));
    }
  };
  request.open('POST', upload.route ?? 'api/v1/images');
  request.setRequestHeader('loop-session', session());
  request.send(upload.file);
}

/**
 * Returns why a file is not taken, and what can be sent instead.
 * @param {File} file
 * @param {string} start These are its first bytes.
 */
function adviceFor(file, start) {
  const accepted = site.status.desk ? 'not-a-file' : 'not-a-picture';
  return text(/ftyp(hei[cx]|mif1)/.test(start) ? 'heic-photo' : accepted, isolated(file.name));
}

/** @param {File} file */
async function add(file) {
  const upload = begin('');
  upload.chosen = file;
  const progress = h('progress', { max: 1 });
  progress.setAttribute('aria-label', text('uploading'));
  show(upload, progress);
  const start = await withinRun(file.slice(0, 32).text()).catch(() => '');
  if (site.status.desk && start.includes('%PDF-') && file.size <= BYTES_MAX) {
    Object.assign(upload, { file, route: apiUrl('documents', { name: file.name }) });
    send(upload);
    return;
  }

  // A large file of another kind is not even read.
  const source = file.type.startsWith('image/') || file.size < BYTES_MAX ? await dataUrl(file) : '';
  const image = await withinRun(load(source));
  if (!image) {
    fail(upload, adviceFor(file, start));
    return;
  }
  const { isAnimated, hasProfile } = inspect(atob(source.slice(source.indexOf(',') + 1)));
  const fits = file.size <= BYTES_MAX && scaleOf({ width: image.naturalWidth, height: image.naturalHeight }, WIDTH_MAX) === 1;
  upload.file = TAKEN.includes(file.type) && fits && !hasProfile ? file : await toJpeg(image, WIDTH_MAX, 0.92).catch(() => null) ?? undefined;
  if (!upload.file || upload.file.size > BYTES_MAX) {
    fail(upload, upload.file ? text('picture-too-large') : adviceFor(file, start));
  } else if (uploads.includes(upload)) {
    if (isAnimated) {
      attachments.noted.emit(text('picture-still'));
    }
    send(upload);
  }
}

/**
 * A picture as text; empty if it is too large for an address at any quality.
 * @param {Blob} file
 */
async function pack(file) {
  const image = await load(await dataUrl(file));
  for (const quality of [0.8, 0.6, 0.3]) {
    const small = image && await toJpeg(image, PACKED_WIDTH, quality);
    const packed = small ? await dataUrl(small) : '';
    if (packed.length <= PACKED_CHARACTERS) {
      return packed;
    }
  }
  return '';
}

export const attachments = {
  changed: new Signal(),
  /** @type {Signal<string>} Why a file is not part of the message. */
  refused: new Signal(),
  /** @type {Signal<string>} What else the sender should know. */
  noted: new Signal(),

  urls: () => uploads.map((upload) => upload.url).filter(Boolean),
  isBusy: () => uploads.some((upload) => !upload.url),

  /** @param {Iterable<File>} files */
  add(files) {
    for (const file of files) {
      if (uploads.length < PICTURES_MAX) {
        // An earlier refusal must not seem to be about this file.
        attachments.noted.emit('');
        add(file);
      } else {
        attachments.refused.emit(text('pictures-limit', PICTURES_MAX));
      }
    }
  },

  /** @param {string[]} urls Of pictures that a hub has. */
  set(urls) {
    [...uploads].forEach(remove);
    urls.forEach((url) => showPreview(begin(url)));
  },

  /** Those that no hub has yet, to be taken to another one. One that cannot be taken is empty. */
  pack: () => Promise.all(uploads.filter(({ url }) => !url).map(({ file }) => (file ? pack(file) : ''))),

  /** @param {string[]} packed */
  unpack(packed) {
    attachments.add(packed.flatMap((one) => {
      const [, type, data] = /^data:(image\/[\w.+-]+);base64,([\w+/=]+)$/.exec(one) ?? [];
      return type ? [new File([Uint8Array.from(atob(data), (byte) => byte.charCodeAt(0))], text('picture'), { type })] : [];
    }));
    if (packed.includes('')) {
      attachments.refused.emit(text('picture-lost'));
    }
  },
};

person.changing.on((handover) => {
  handover.files = uploads.flatMap(({ url, chosen }) => (!url && chosen) || []);
});
lifetime.ending.on(() => uploads.forEach((upload) => upload.request?.abort()));
connection.restored.on(() => uploads.filter((upload) => upload.timer).forEach(send));

// Where pictures, players and pages of a search come from: the hub, unless `sharing.js` has put other readers in its place.

import { read } from '../state/api.js';

/**
 * @typedef {{ q: string, page: number }} Query
 * @typedef {{ hash: string, size: number }} Resource
 */

/** @param {URL} url */
const isFilm = (url) => /\.(?:mp4|webm)$/i.test(url.pathname);

/** @param {URL} url */
export const playerClass = (url) => (isFilm(url) ? 'player film' : 'player');

/**
 * It loads nothing before somebody plays it.
 * @param {Document} owner
 * @param {URL} url
 */
export const playerIn = (owner, url) => Object.assign(owner.createElement(isFilm(url) ? 'video' : 'audio'), { controls: true, preload: 'none', src: url.href });

export const media = {
  /** @type {(image: HTMLImageElement, url: URL) => void} */
  showPicture: (image, url) => { image.src = url.href; },
  /** @type {(url: URL) => HTMLElement} */
  player: (url) => Object.assign(playerIn(document, url), { className: playerClass(url) }),
  /** @type {(query: Query, known?: Resource) => Promise<import('../state/api.js').Answer>} */
  search: (query) => read('search', query),
  /** @type {(query: Query, known: Resource) => void} Somebody may ask for this page soon. */
  expectSearch: () => {},
};

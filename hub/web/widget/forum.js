// Which forum a line shows on this page.

import { splitQuery } from './query.js';
import { sha256 } from './sha256.js';

// Comments stay under the name that they were written to, so no value of `data-per-page` may ever change the names that it gives.

/** With this value, all spellings of an address are one forum, and its query counts. */
const BY_URL = 'url';
/** This value is the same, but only the query of a canonical link counts. */
const NORMALIZED = 'normalized';
/** A name has so many digits of a hash. */
const DIGITS = 20;

/**
 * A path without what servers and links add to it. Case stays, because two pages may differ in it.
 * @param {string} path
 */
function normalize(path) {
  const segments = path.split('/').filter(Boolean).map((segment) => {
    try {
      return decodeURIComponent(segment).normalize().replace(/[%/?#]/g, encodeURIComponent);
    } catch {
      return segment;
    }
  });
  return `/${segments.join('/')}`.replace(/\/index(\.\w+)?$|\.(html?|php)$/i, '');
}

/**
 * Returns the part of a forum's name that stands for a query.
 * @param {string} name This is the name without that part.
 * @param {string} search
 */
function nameOfQuery(name, search) {
  const { ids, others } = splitQuery(search);
  return [ids, others && sha256(`${name}?${ids}&${others}`).slice(0, DIGITS)].filter(Boolean).join('&');
}

/**
 * @param {DOMStringMap} options The line's `data-` attributes.
 * @param {string} canonical The address of the page's canonical link; empty: it has none.
 * @param {{ pathname: string, search: string, hash: string }} shown The page's own address. Its query may be nobody else's business.
 */
export function forumOf({ forum = '', perPage = 'false' }, canonical, shown) {
  if (perPage === 'false') {
    return forum;
  }
  let { pathname, search, hash } = { pathname: shown.pathname, search: perPage === BY_URL ? shown.search : '', hash: '' };
  try {
    ({ pathname, search, hash } = new URL(canonical));
  } catch {
    // It has none that is an address.
  }
  if (perPage !== NORMALIZED && perPage !== BY_URL) {
    return forum + (pathname.replace(/\/(index\.\w+)?$/, '') || '/') + search;
  }
  // Many routers leave one canonical link for all of their pages. One to another path names the page by itself.
  const fragment = normalize(pathname) === normalize(shown.pathname) ? hash || shown.hash : hash;
  // Routers put their pages behind `#/` or `#!`. Any other fragment is a place in the same page.
  const [, route = '', routeQuery = ''] = /^#[!/]([^?#]*)\??([^#]*)/.exec(fragment) ?? [];
  // Java's servers put the session into the path of a visitor without cookies.
  const path = perPage === BY_URL ? pathname.replace(/;jsessionid=[^/]*/i, '') : pathname;
  const name = forum + (normalize(path) + normalize(route)).replace(/^\/+|\/+$/g, '').replace(/^/, '/');
  if (perPage === BY_URL) {
    return name + `?${nameOfQuery(name, `${search}&${routeQuery}`)}`.replace(/\?$/, '');
  }
  const query = new URLSearchParams([...new URLSearchParams(search)].filter(([key]) => !key.startsWith('utm_')));
  query.sort();
  return name + `?${query}`.replace(/\?$/, '');
}

// Which forum a line shows on this page.

/** With this value of `data-per-page`, all spellings of an address are one forum. Any other value keeps the names that it has always given. */
const NORMALIZED = 'normalized';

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
 * @param {DOMStringMap} options The line's `data-` attributes.
 * @param {string} canonical The address of the page's canonical link; empty: it has none.
 * @param {{ pathname: string, hash: string }} shown The page's own address. Its query may be nobody else's business.
 */
export function forumOf({ forum = '', perPage = 'false' }, canonical, shown) {
  if (perPage === 'false') {
    return forum;
  }
  let { pathname, search, hash } = { pathname: shown.pathname, search: '', hash: '' };
  try {
    ({ pathname, search, hash } = new URL(canonical));
  } catch {
    // It has none that is an address.
  }
  if (perPage !== NORMALIZED) {
    return forum + (pathname.replace(/\/(index\.\w+)?$/, '') || '/') + search;
  }
  const query = new URLSearchParams([...new URLSearchParams(search)].filter(([name]) => !name.startsWith('utm_')));
  query.sort();
  // Many routers leave one canonical link for all of their pages. One to another path names the page by itself.
  const fragment = normalize(pathname) === normalize(shown.pathname) ? hash || shown.hash : hash;
  // Routers put their pages behind `#/` or `#!`. Any other fragment is a place in the same page.
  const route = /^#[!/]([^?#]*)/.exec(fragment)?.[1] ?? '';
  return forum + (normalize(pathname) + normalize(route)).replace(/^\/+|\/+$/g, '').replace(/^/, '/') + `?${query}`.replace(/\?$/, '');
}

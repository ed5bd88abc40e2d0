// The page's address, by which a reload and the browser's Back button find the place where somebody was.
//
// It is `#SITE/PLACE`. A *place* is the name of a panel, the name of one of the inbox's folders, or the id of a conversation.
// Browsers keep their history after a logout, so the address has no forum's name, no person's name and no words of a search.

export function readAddress() {
  const [site, place = ''] = window.location.hash.slice(1).split('/');
  return { site, place };
}

/**
 * Adds an entry to the browser's history, unless the page has this address already.
 * @param {string} address It has no `#`.
 */
export function pushAddress(address) {
  if (window.location.hash !== `#${address}`) {
    window.history.pushState(null, '', `#${address}`);
  }
}

/**
 * Changes the address of the current entry, so Back does not return to the former one.
 * @param {string} address It has no `#`.
 */
export const replaceAddress = (address) => window.history.replaceState(null, '', `#${address}`);

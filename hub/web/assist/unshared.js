// In place of embed.js, on a hub whose operator has switched sharing off: the pictures come from the hub.

import { eraseDisk } from './disk.js';

function show() {
  for (const image of document.querySelectorAll('img[data-assist-src]')) {
    const url = image.getAttribute('data-assist-src') ?? '';
    if (image.getAttribute('src') !== url) {
      image.setAttribute('src', url);
    }
  }
}

new MutationObserver(show).observe(document, { childList: true, subtree: true, attributeFilter: ['data-assist-src'] });
show();
eraseDisk();

// Tells the widget around this page what its badge and its events need.

import { plainText } from '../core/format.js';
import { displayName } from '../core/people.js';
import { account } from './account.js';
import { session } from './api.js';
import { failover } from './failover.js';
import { feed } from './feed.js';
import { listen } from './lifetime.js';
import { outbox } from './outbox.js';
import { page, tellParent, text } from './page.js';
import { site } from './site.js';
import { isStored, kept } from './store.js';
import { unread } from './unread.js';

let told = '';
let identified = '';
/** Each batch of messages waits for the one before, so the widget gets them in order. */
let telling = Promise.resolve();

function tellUnread() {
  // Until then the count is unknown, and not zero.
  if (!feed.isLoaded) {
    return;
  }
  if (identified !== session()) {
    identified = session();
    unread.identify();
  }
  const { reader } = unread;
  const marker = unread.marker && { at: unread.marker.at, after: unread.marker.id, read: String(unread.marker.id), words: text('unread', '{}'), isAtDesk: site.isAtDesk() };
  const news = { unread: { count: unread.count(), isForYou: unread.messages.some(account.isAddressed) }, marker, reader, hubs: failover.hubs, isStored: isStored() };
  if (JSON.stringify(news) !== told) {
    told = JSON.stringify(news);
    tellParent(news);
  }
}

/**
 * Whether the chat stays open on the next page, and what leads back to a desk's conversation if this frame loses its storage, as it does in
 * WebKit when the browser quits.
 */
function tellConversation() {
  if (!site.isKnown || !account.standing) {
    return;
  }
  const { desk, has_conversation: hasConversation } = site.status;
  const way = desk?.pass ? `pass=${desk.pass}` : hasConversation && account.standing.email ? 'login=account' : '';
  tellParent({ stays: site.isAtDesk() || Boolean(hasConversation), ...(desk && !page.subject && !page.token && { way }) });
}

/**
 * Any site can frame any forum, so it is told only the texts that everybody can read.
 * @param {import('../core/timeline.js').Message} message
 */
function tellMessage(message) {
  const isPublic = !message.isPrivate && account.standing?.protected === false;
  const author = displayName(message.author, text('nobody'));
  const content = isPublic ? { author, text: plainText(message.text, text('picture')) } : {};
  tellParent({ message: { id: message.id, isOwn: account.wrote(message), isPrivate: message.isPrivate, ...content } });
}

/** @param {import('../core/timeline.js').Message[]} arrived */
function tellMessages(arrived) {
  // A first message makes the visitor a user, and may be pushed before the page knows which one.
  const userKnown = arrived.length && !account.user && outbox.unsent().some(({ refusal }) => !refusal) && account.refresh();
  telling = Promise.all([telling, userKnown]).then(() => arrived.forEach(tellMessage));
}

export function connectWidget() {
  unread.changed.on(tellUnread);
  kept.on(tellUnread);
  site.changed.on(tellUnread);
  site.changed.on(tellConversation);
  account.changed.on(tellConversation);
  feed.changed.on(tellMessages);
  // The widget asks when the frame has loaded, and when it has forgotten a person.
  listen(window, 'message', ({ data }) => {
    if (data === 'loaded') {
      told = '';
      tellParent({ ready: true });
      tellUnread();
      tellConversation();
    }
  });
  tellParent({ ready: true });
}

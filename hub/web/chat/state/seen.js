// Tells the hub which messages the visitor has read, so that they are not mailed.

import { account } from './account.js';
import { timeline } from './feed.js';
import { site } from './site.js';
import { unread } from './unread.js';

/** Shorter than the shortest delay of a mail, and a busy chat shares a request among its messages. */
const GATHER_MS = 500;
/** The most that one request takes. */
const IDS_MAX = 500;

/** @type {Set<number>} */
let told = new Set();
let timer = 0;

async function tell() {
  const { mail } = site.status;
  if (mail?.available && mail.email && unread.marker && document.visibilityState === 'visible') {
    const mayBeMailed = (/** @type {import('../core/timeline.js').Message} */ message) => (
      !account.wrote(message) && (site.isStaff() || site.isAtDesk() || message.replyTo > 0 || account.isAddressed(message))
    );
    const read = timeline.messages.slice(0, timeline.indexAfter(unread.marker)).filter(mayBeMailed).map(({ id }) => id).slice(-IDS_MAX);
    const news = read.filter((id) => !told.has(id));
    if (news.length && !(await site.ask({ mark_read: { message_ids: news } })).error) {
      told = new Set(read);
      // More may have been read meanwhile.
      timer = window.setTimeout(tell, GATHER_MS);
      return;
    }
  }
  timer = 0;
}

export function reportSeen() {
  const soon = () => { timer ||= window.setTimeout(tell, GATHER_MS); };
  unread.changed.on(soon);
  site.changed.on(soon);
  document.addEventListener('visibilitychange', soon);
}

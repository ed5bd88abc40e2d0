// Tells the hub which messages have been on the visitor's screen, so that they are not mailed or pushed.

import { account } from './account.js';
import { connection } from './connection.js';
import { later } from './lifetime.js';
import { site } from './site.js';

/** @typedef {import('../core/timeline.js').Message} Message */

/** Shorter than the shortest delay of a mail, and a busy chat shares a request among its messages. */
const GATHER_MS = 500;
/** The most that one request takes. */
const IDS_MAX = 500;

/** @type {Map<number, { message: Message, isTold: boolean }>} The last ones. They wait here, because a guest may leave an address later. */
const seen = new Map();
let timer = 0;

/** @param {Message} message */
const mayBeMailed = (message) => !account.wrote(message) && (site.isStaff() || site.isAtDesk() || message.replyTo > 0 || account.isAddressed(message));

async function tell() {
  const { mail } = site.status;
  const news = site.isStaff() || (mail?.available && mail.email) ? [...seen.values()].filter(({ message, isTold }) => !isTold && mayBeMailed(message)) : [];
  if (news.length && !(await site.ask({ mark_read: { message_ids: news.map(({ message }) => message.id) } })).error) {
    news.forEach((one) => { one.isTold = true; });
    // More may have been seen meanwhile.
    timer = later(tell, GATHER_MS);
  } else {
    timer = 0;
  }
}

function tellSoon() {
  timer ||= later(tell, GATHER_MS);
}

/** @param {Message[]} messages They are on the screen now. */
export function noteSeen(messages) {
  messages.forEach((message) => seen.has(message.id) || seen.set(message.id, { message, isTold: false }));
  [...seen.keys()].slice(0, -IDS_MAX).forEach((id) => seen.delete(id));
  tellSoon();
}

export function reportSeen() {
  site.changed.on(tellSoon);
  connection.restored.on(tellSoon);
}

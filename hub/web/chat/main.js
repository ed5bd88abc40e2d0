// Starts the chat page. `core` is pure, `state` talks to the hub and to storage, and `view` shows the state; each imports only what precedes it here.

import { account } from './state/account.js';
import { dropSession } from './state/api.js';
import { connection } from './state/connection.js';
import { sendLogouts, waitingLogouts } from './state/departure.js';
import { failover } from './state/failover.js';
import { feed } from './state/feed.js';
import { connectWidget } from './state/host.js';
import { ownFrame } from './state/inbox.js';
import { lifetime, listen } from './state/lifetime.js';
import { outbox } from './state/outbox.js';
import { fetchTitle, page, tellParent, text } from './state/page.js';
import { person } from './state/person.js';
import { followTokens, renewForBadge } from './state/renewal.js';
import { reportSeen } from './state/seen.js';
import { site } from './state/site.js';
import { hasUnstoredMessage } from './state/store.js';
import { stream } from './state/stream.js';
import { typing } from './state/typing.js';
import { unread } from './state/unread.js';
import { startActions } from './view/actions.js';
import { startActivity } from './view/activity.js';
import { attachments } from './view/attachments.js';
import { composer } from './view/composer.js';
import { focusField, showTitle, startFrame } from './view/frame.js';
import { startIdentity } from './view/identity.js';
import { startMentions } from './view/mentions.js';
import { startModeration } from './view/moderation.js';
import { startPanels } from './view/panels.js';
import { drawPending } from './view/pending.js';
import { startPointer } from './view/pointer.js';
import { startSavedReplies } from './view/saved-replies.js';
import { startSearch } from './view/search.js';
import { startSettings } from './view/settings.js';
import { startSupport } from './view/support.js';
import { showTeaser } from './view/teaser.js';

/** Whether something is on its way that no later page could send. */
const isBusy = () => attachments.isBusy() || hasUnstoredMessage();

/** @param {Promise<void>} loggedOut It resolves when the hub has heard of each logout. */
function guardUnsent(loggedOut) {
  listen(window, 'beforeunload', (event) => isBusy() && !failover.hasLeft && event.preventDefault());
  if (ownFrame?.envelope) {
    ownFrame.chat = { isBusy, hasUnstoredMessage, packPictures: attachments.pack };
  } else if (page.options.has('widget')) {
    const tell = () => tellParent({ unsent: isBusy() || outbox.unsent().length || waitingLogouts().length ? text('not-sent') : '' });
    [outbox.changed, attachments.changed].forEach((signal) => signal.on(tell));
    // The outbox has started by the time of this call.
    loggedOut.then(tell);
  }
}

async function start() {
  const beginRenewals = followTokens();
  startActivity();
  if (page.options.has('widget')) {
    connectWidget();
  }
  const brought = await failover.arrive() ?? person.handover.brought;
  const loggedOut = sendLogouts();
  await account.checkPerson({ brought });
  composer.start(brought?.draft);
  startMentions();
  // Somebody who is typing as their session ends must not go on as a guest unawares.
  if (!person.handover.said) {
    focusField();
  }
  await site.showPass();
  await site.signIn();
  site.signInError ||= brought?.signInError ?? '';
  if (site.signInError) {
    dropSession(site.signInError);
  }
  site.follow();
  account.restore();
  unread.reload();
  guardUnsent(loggedOut);
  if (site.signInError) {
    composer.refuseSending();
  } else {
    composer.allowSending();
    attachments.unpack(brought?.pictures ?? ownFrame?.pictures?.splice(0) ?? []);
    attachments.add(person.handover.files ?? []);
    outbox.start(brought?.waiting ?? []);
  }
  beginRenewals();
  reportSeen();
  drawPending();
  startSupport();
  startSavedReplies();
  startIdentity();
  startActions();
  startPointer();
  startModeration();
  startPanels();
  startSearch();
  startSettings();
  const firstRefresh = account.refresh();

  connection.failed.on(() => failover.consider(async () => ({ pictures: await attachments.pack(), draft: composer.draft(), waiting: outbox.pack(), subject: page.subject, signInError: site.signInError })));
  // A page that has loaded while the forum's peers were away does not know yet whether it has a password.
  connection.restored.on(() => firstRefresh.then(() => (account.standing ? undefined : account.refresh())));
  feed.shutOut.on(account.refresh);
  // A first message or reaction makes the visitor a user, who can perhaps claim a new forum.
  let hasWritten = false;
  outbox.confirmed.on(() => {
    if (!hasWritten || !account.user) {
      account.refresh();
    }
    if (!hasWritten && !page.title) {
      fetchTitle().then((title) => title && showTitle(title));
    }
    hasWritten = true;
  });
  // A page that the browser has kept for its back button has closed its stream.
  listen(window, 'pageshow', ({ persisted }) => persisted && feed.read());
  const disconnect = () => {
    stream.close();
    typing.pause();
  };
  lifetime.ending.on(disconnect);
  person.changing.on(composer.save);
  listen(window, 'pagehide', () => {
    composer.save();
    outbox.leave();
    disconnect();
  });
}

startFrame();
if (page.options.get('widget') === 'teaser') {
  showTeaser();
} else if (page.options.get('widget') === 'renewal') {
  renewForBadge();
} else {
  start();
}

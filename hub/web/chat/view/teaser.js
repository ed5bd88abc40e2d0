// The page as a teaser: it shows the beginning of the newest answer beside the widget's button.
//
// It opens no stream and marks nothing as read, so the answer is still mailed to somebody who does not open the chat.

import { messageOf } from '../core/timeline.js';
import { account } from '../state/account.js';
import { get, identity, read } from '../state/api.js';
import { timeline } from '../state/feed.js';
import { later } from '../state/lifetime.js';
import { page, tellParent, text } from '../state/page.js';
import { site } from '../state/site.js';
import { body, button, h, icon } from './dom.js';
import { excerptOf } from './list.js';
import { nameOf } from './message.js';
import { avatar } from './parts.js';

const SEARCHED = 30;

async function newestAnswer() {
  await account.checkPerson();
  await site.showPass();
  await site.signIn();
  // After a refused token, the browser's session is somebody else's.
  if (site.signInError) {
    return undefined;
  }

  const [standing, listed] = await Promise.all([get('session', identity()), read('messages', { limit: SEARCHED }), site.refresh()]);
  account.user = Number(standing.value?.user ?? 0);
  /** @type {import('../core/timeline.js').Message[]} */
  const messages = (listed.value?.messages ?? []).map(messageOf);
  timeline.replace(messages.sort((one, other) => one.id - other.id));
  const unread = messages.filter((message) => message.id > Number(page.options.get('read')) && !account.wrote(message));
  return unread.findLast((message) => site.isAtDesk() || account.isAddressed(message));
}

export async function showTeaser() {
  const answer = await newestAnswer();
  if (!answer) {
    return;
  }
  const status = h('p', { className: 'unseen', role: 'status' });
  const words = [h('b', { dir: 'auto' }, nameOf(answer.author)), h('span', { className: 'excerpt', dir: 'auto' }, excerptOf(answer))];
  const open = button('open', () => tellParent({ open: true }), avatar(answer.author), ...words);
  const close = Object.assign(button('icon', () => tellParent({ close: true }), icon('close')), { ariaLabel: text('close') });
  body.classList.add('teasing');
  body.append(h('main', { id: 'teaser' }, h('h1', { className: 'unseen' }, text('one-new')), open, close, status));
  tellParent({ teaser: true });

  // Screen readers announce a region only if it changes while it is visible.
  later(() => status.append(`${nameOf(answer.author)}: ${excerptOf(answer)}`), 500);
}

// The demonstration's page: asks the launcher for the system's state, and hands it to the chats, the picture and the tour.

import { byId, h } from '../chat/view/dom.js';
import { createPicture } from '../dashboard/picture.js';
import { createChats } from './chats.js';
import { call, linkTo, Locked, token } from './launcher.js';
import { setText } from './text.js';
import { Tour } from './tour.js';

/** @import { State, Summary } from './launcher.js' */

/** An election takes a second or two, and should be seen. */
const POLL_MS = 500;

/** @type {Record<string, string>} */
const HEALTH = { ok: 'All is well', warning: 'Working, with a warning', down: 'Interrupted', unknown: 'No answer' };

const clock = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const picture = createPicture(byId('picture'));
const chats = createChats(() => tour.noteWritten());
const tour = new Tour({ refresh, onOpen: (step) => chats.choose(step === 'answer' ? 'desk' : 'forum') });

/** @type {Summary | null} */
let summary = null;
let isAnswered = false;
let isAskingDesk = false;
let shownEvents = '';
let newestRequest = 0;
let newestShown = 0;

/** @param {Summary | null} current */
function showHealth(current) {
  const health = current?.overview.state ?? 'unknown';
  setText(byId('health'), HEALTH[health]);
  byId('health').className = `is-${health}`;
  document.body.classList.toggle('stale', !current);
  byId('health').title = current?.overview.working ?? '';
}

/** @param {Summary['events']} events */
function showEvents(events) {
  const fingerprint = JSON.stringify(events);
  if (fingerprint === shownEvents) return;
  shownEvents = fingerprint;

  const rows = events.map((event) => {
    const time = h('time', { className: 'dim' }, clock.format(event.at_ms));
    return h('li', { className: `is-${event.level}` }, h('span', {}, event.text), time);
  });
  byId('events').replaceChildren(...(rows.length ? rows : [h('li', {}, 'Nothing has happened yet.')]));
}

/** Reading the desk waits for a leader, so it runs beside the other requests and does not hold up the picture. */
async function askDesk() {
  if (isAskingDesk) return;
  isAskingDesk = true;
  const reply = await call('question').catch(() => null);
  isAnswered = reply?.is_answered ?? isAnswered;
  isAskingDesk = false;
}

/** @param {State} state */
function show(state) {
  byId('demo').hidden = false;
  byId('dashboard').hidden = false;
  setText(byId('notice'), state.missing ?? '');
  showHealth(state.summary);
  chats.update(state);

  // While no hub answers, the tour must still be able to start one again.
  summary = state.summary ?? summary;
  if (summary) {
    picture.update(summary, state.forum, 'the sample forum');
    const number = new RegExp(`^Forum ${state.forum?.forum} `);
    showEvents(summary.events.map((event) => ({ ...event, text: event.text.replace(number, 'The sample forum ') })));
    tour.update({ ...state, summary, isAnswered });
  }
}

/** @param {Error} error */
function showFailure(error) {
  const isLocked = error instanceof Locked;
  byId('locked').hidden = !isLocked;
  byId('demo').hidden ||= isLocked;
  byId('dashboard').hidden = true;
  setText(byId('notice'), isLocked ? '' : error.message);
  showHealth(null);
}

/** @param {boolean} [includesDesk] Reading the desk counts as a visitor's request, so routine polls skip a hidden desk. */
async function refresh(includesDesk = true) {
  const request = ++newestRequest;
  try {
    /** @type {State} */
    const state = await call('state');
    if (request < newestShown) return;
    newestShown = request;
    show(state);
    if (state.desk && includesDesk) askDesk();
  } catch (error) {
    showFailure(/** @type {Error} */ (error));
  }
}

async function poll() {
  if (!document.hidden) await refresh(!summary || !byId('desk').hidden);
  if (byId('locked').hidden) setTimeout(poll, POLL_MS);
}

byId('dashboard').setAttribute('href', linkTo('dashboard'));
// The address of another run differs only in its fragment, so the browser would not load it by itself.
window.addEventListener('hashchange', () => location.reload());

if (location.hostname === 'localhost') {
  // That name is kept for the desk's team.
  location.replace(`http://127.0.0.1:${location.port}/#${token}`);
} else {
  poll();
}

// Starts the dashboard: shows the screen that the address names, and keeps it current.
import { body, byId } from '../chat/view/dom.js';
import { followSummaries, Refusal } from './api.js';
import { isBrandNew } from './checklist.js';
import { isLoggedOut, openLoginPage } from './logout.js';
import { hubctl, onChange, state } from './state.js';
import { backupScreen } from './views/backup.js';
import { erasureScreen } from './views/erasure.js';
import { forumsScreen } from './views/forums.js';
import { hubsScreen } from './views/hubs.js';
import { overviewScreen, verdictOf } from './views/overview.js';
import { setupScreen } from './views/setup.js';
import { sitesScreen } from './views/sites.js';
import { volunteersScreen } from './views/volunteers.js';
import { notify, setText, showsSecret } from './widgets.js';
import { withHubctl } from './words.js';

const TICK_MS = 250;

/** @type {Record<string, import('./state.js').Screen>} */
const SCREENS = {
  overview: overviewScreen,
  setup: setupScreen,
  sites: sitesScreen,
  volunteers: volunteersScreen,
  forums: forumsScreen,
  backup: backupScreen,
  hubs: hubsScreen,
  erasure: erasureScreen,
};

let current = 'overview';

function render() {
  if (isLoggedOut()) return;
  const { summary, isLost } = state;
  body.classList.toggle('stale', isLost);
  byId('lost').hidden = !isLost;
  if (!summary) return;

  const { text, tone } = verdictOf(summary);
  setText('standing', text);
  byId('standing').className = `status ${tone}`;

  const problems = isLost ? '!' : summary.health?.problems.length;
  document.title = `${problems ? `(${problems}) ` : ''}Dashboard · loop-server-p2p`;
  SCREENS[current].render(summary);
}

function navigate() {
  const [name, query] = location.hash.slice('#/'.length).split('?');
  current = Object.hasOwn(SCREENS, name) ? name : 'overview';
  for (const other of Object.keys(SCREENS)) byId(`${other}-screen`).hidden = other !== current;
  for (const link of byId('navigation').querySelectorAll('a')) {
    link.ariaCurrent = link.hash === `#/${current}` ? 'page' : null;
    if (link.ariaCurrent) setText('title', link.text);
  }

  // A form that two screens offer exists once, and moves with all that it shows.
  const section = byId(`${current}-screen`);
  for (const slot of section.querySelectorAll('[data-slot]')) {
    slot.append(byId(slot.getAttribute('data-slot') ?? ''));
    if (slot.querySelector('.secret')) slot.closest('details')?.setAttribute('open', '');
  }
  byId('details-switch').hidden = !section.querySelector('.detail');

  notify('');
  SCREENS[current].enter?.(new URLSearchParams(query));
  render();
  for (const poll of SCREENS[current].polls) poll.refresh();
}

/** @param {import('./types.js').Summary} summary */
function onSummary(summary) {
  if (isLoggedOut()) {
    openLoginPage();
    return;
  }
  const isFirst = !state.summary;
  state.summary = summary;
  state.isLost = false;
  if (!isFirst) {
    render();
    return;
  }
  if (!location.hash && isBrandNew(summary)) history.replaceState(null, '', '#/setup');
  navigate();
}

/** @param {unknown} error */
function onLost(error) {
  const isRefused = error instanceof Refusal && error.status === 401;
  if (isRefused && isLoggedOut()) {
    openLoginPage();
  } else if (isRefused && !showsSecret()) {
    location.reload();
  }

  setText('lost', isRefused
    ? 'Your login has expired. Save the password or invitation that is shown, and then reload this page.'
    : 'This hub does not answer, so what you see is out of date. The page keeps trying.');
  state.isLost = true;
  render();
}

window.addEventListener('hashchange', () => {
  if (!state.summary || isLoggedOut()) return;
  navigate();
  byId('title').focus();
  window.scrollTo(0, 0);
});
window.addEventListener('beforeunload', (event) => {
  if (showsSecret()) event.preventDefault();
});
for (const command of body.querySelectorAll('code')) {
  command.textContent = withHubctl(command.textContent ?? '', hubctl);
}
byId('skip').onclick = () => byId('title').focus();
byId('notice-close').onclick = () => notify('');

setInterval(() => {
  if (document.hidden || state.isLost || !state.summary || isLoggedOut()) return;
  for (const poll of SCREENS[current].polls) poll.refreshIfDue();
}, TICK_MS);
onChange(render);
followSummaries(onSummary, onLost);

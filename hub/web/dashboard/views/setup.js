// The checklist for a new server. Its forms are those of the other screens.
import { byId, h } from '../../chat/view/dom.js';
import { ask, Poll } from '../api.js';
import { stepsOf } from '../checklist.js';
import { isRemembered } from '../memory.js';
import { changed } from '../state.js';
import { redraw, setText } from '../widgets.js';
import { renderArchiveForm } from './archive-form.js';
import { hosting, hostingPoll } from './hosting-form.js';
import { renderInviteForm, waitingPoll } from './invite-form.js';
import { mailPoll } from './mail-form.js';
import { newestSite, snippetOf } from './site-form.js';

/** @type {import('../types.js').Site[] | null} */
let sites = null;
/** This is the step that was opened last because it was the next one. */
let suggested = '';

const sitesPoll = new Poll({
  everyMs: 10_000,
  load: () => ask('api/sites'),
  show(page) {
    sites = page.sites;
    changed();
  },
  fail() {
    sites ??= [];
  },
});

/** @param {string | null} name */
const openStep = (name) => document.getElementById(`step-${name}`)?.setAttribute('open', '');

/** @param {import('../types.js').Summary} summary */
function renderSteps(summary) {
  const site = newestSite() ?? sites?.[0] ?? null;
  redraw(byId('setup-snippet'), site?.embed ?? '', () => (site ? snippetOf(site) : [h('p', {}, 'Create a site first.')]));

  // A site that has forums is in use, whichever browser has copied its snippet.
  const isEmbedded = [site, ...sites ?? []].some((one) => one && (one.forums > 0 || isRemembered(`snippet-${one.id}`)));
  const steps = stepsOf(summary, { snippet: isEmbedded, mail: isRemembered('mail') }, !['', 'unchosen'].includes(hosting()));
  for (const { name, isDone } of steps) {
    byId(`step-${name}`).classList.toggle('done', isDone);
    setText(`step-${name}-state`, isDone ? 'Done' : '');
  }
  if (!summary.outbox?.sends_mail) setText('step-mail-state', 'Optional');

  const remaining = steps.filter((step) => !step.isDone);
  const done = steps.length - remaining.length;
  setText('setup-title', remaining.length ? 'Welcome to your chat server' : 'Your server is set up');
  setText('setup-count', `${done} of ${steps.length} steps done`);
  byId('setup-progress').setAttribute('value', String(done / steps.length));
  byId('setup-finished').hidden = remaining.length > 0;

  // A finished step is never closed here, because it may show a password or an invitation.
  if (sites && hosting() && remaining.length && remaining[0].name !== suggested) {
    suggested = remaining[0].name;
    openStep(suggested);
  }
}

/** @type {import('../state.js').Screen} */
export const setupScreen = {
  polls: [hostingPoll, sitesPoll, waitingPoll, mailPoll],
  enter: (query) => openStep(query.get('step')),
  render(summary) {
    renderSteps(summary);
    renderArchiveForm(summary);
    renderInviteForm(summary);
  },
};

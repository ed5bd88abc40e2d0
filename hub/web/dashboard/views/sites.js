// Lists the sites page by page, and shows their snippets.
import { byId, dialogById } from '../../chat/view/dom.js';
import { ask, Poll } from '../api.js';
import { publicUrl, state } from '../state.js';
import { fillTable } from '../table.js';
import { messageOf, setText } from '../widgets.js';
import { isolated } from '../words.js';
import { preparePasswordForm } from './password-form.js';
import { newestSite, snippetOf } from './site-form.js';

/** @typedef {import('../types.js').Site} Site */

/** These are the offsets of the pages up to the one that is shown. */
const offsets = [0];
let nextOffset = 0;
let listedNewest = newestSite();

/** @param {Site} site */
function siteRow(site) {
  const name = isolated(site.name);
  const showSnippet = () => {
    byId('snippet-content').replaceChildren(...snippetOf(site));
    dialogById('snippet').showModal();
  };
  const cells = [
    { text: name, note: `${site.desk ? 'Support desk' : 'Public chat'} for ${site.origins[0] ?? 'any website'}` },
    isolated(site.owner ?? '–'),
    site.forums.toLocaleString(),
    site.confined ? 'Trusted machines' : 'Any volunteer',
    site.mail && state.summary?.outbox?.sends_mail ? 'On' : 'Off',
    site.id,
    [{ text: 'Snippet', subject: `of ${name}`, run: showSnippet }],
  ];
  return { key: site.id, cells };
}

const sitesPoll = new Poll({
  everyMs: 10_000,
  load: () => ask(`api/sites?offset=${offsets.at(-1)}`),
  show(/** @type {{ sites: Site[], more: boolean }} */ { sites, more }) {
    fillTable('sites', sites.map(siteRow));
    setText('sites-note', sites.length ? '' : 'There are no sites yet.');
    nextOffset = (offsets.at(-1) ?? 0) + sites.length;
    byId('sites-previous').hidden = offsets.length === 1;
    byId('sites-next').hidden = !more;
  },
  fail: (error) => setText('sites-note', `The sites cannot be listed now: ${messageOf(error)}`),
});

async function turnPage() {
  await sitesPoll.refresh();
  byId('sites').focus();
}

preparePasswordForm();
byId('sites-next').onclick = () => {
  if (!offsets.includes(nextOffset)) offsets.push(nextOffset);
  turnPage();
};
byId('sites-previous').onclick = () => {
  if (offsets.length > 1) offsets.pop();
  turnPage();
};

/** @type {import('../state.js').Screen} */
export const sitesScreen = {
  polls: [sitesPoll],
  render() {
    byId('owners-page').setAttribute('href', `${publicUrl()}/sites`);
    if (listedNewest !== newestSite()) sitesPoll.refresh();
    listedNewest = newestSite();
  },
};

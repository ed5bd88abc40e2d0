// Asks whose chats the server hosts: only those of the operator's own sites, or anybody's.
import { inputById } from '../../chat/view/dom.js';
import { ask, order, Poll } from '../api.js';
import { changed } from '../state.js';
import { onSubmit, setSentence } from '../widgets.js';

/** @type {Record<string, string>} */
const IN_FORCE = {
  unchosen: 'Until you choose, this server hosts only your own sites for people on other machines.',
  'own-sites': 'This server hosts only your own sites.',
  anybody: 'Anybody can use this server.',
  mixed: 'Only some restrictions are set, which `hubctl site policy` shows. A choice here replaces them.',
};

/** This is empty until the hub has answered. */
let inForce = '';

export const hosting = () => inForce;

export const hostingPoll = new Poll({
  everyMs: 10_000,
  load: () => ask('api/hosting'),
  show(/** @type {{ serve: string }} */ { serve }) {
    if (serve === inForce) return;
    inForce = serve;
    inputById(serve === 'anybody' ? 'hosting-anybody' : 'hosting-own').checked = true;
    setSentence('hosting-state', IN_FORCE[serve] ?? '');
    changed();
  },
});

onSubmit('hosting-form', async () => {
  await order('api/hosting', { serve: inputById('hosting-anybody').checked ? 'anybody' : 'own-sites' });
  await hostingPoll.refresh();
});

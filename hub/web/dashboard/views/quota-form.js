// Raises a quota.
import { byId, h, inputById } from '../../chat/view/dom.js';
import { ask, order, Poll } from '../api.js';
import { onSubmit, redraw, setText } from '../widgets.js';
import { capitalized, size } from '../words.js';

/** @typedef {{ name: string, value: number, most: number, is_bytes: boolean, means: string }} Quota */

const MIB = 2 ** 20;

/** @type {Quota[]} */
let quotas = [];
/** A problem's button has asked for this quota, which is selected once the list has arrived. */
let wanted = '';

const selected = () => quotas.find((quota) => quota.name === inputById('quota-name').value);

/** @param {Quota} quota */
const shown = ({ value, is_bytes: isBytes }) => (isBytes ? size(value) : value.toLocaleString('en'));

/** Describes the selected quota, and suggests twice its value. */
function suggest() {
  const quota = selected();
  if (!quota) return;
  const unit = quota.is_bytes ? MIB : 1;
  setText('quota-about', `${capitalized(quota.means)}. It is ${shown(quota)} now.`);
  setText('quota-unit', quota.is_bytes ? 'New value in MiB' : 'New value');
  inputById('quota-value').value = String(Math.floor(Math.min(2 * quota.value, quota.most) / unit));
}

export const quotasPoll = new Poll({
  everyMs: 60_000,
  load: () => ask('api/quotas'),
  show(/** @type {{ quotas: Quota[] }} */ answer) {
    const before = JSON.stringify(selected());
    quotas = answer.quotas;
    const names = quotas.map((quota) => quota.name);
    redraw(byId('quota-name'), names, () => names.map((name) => h('option', {}, name)));
    if (names.includes(wanted)) {
      inputById('quota-name').value = wanted;
      inputById('quota-value').focus();
    }
    wanted = '';
    // What the operator has typed stays, unless the quota has changed.
    if (JSON.stringify(selected()) !== before) suggest();
  },
});

/** @param {string | null} name */
export function selectQuota(name) {
  wanted = name ?? '';
}

byId('quota-name').onchange = suggest;
onSubmit('quota-form', async () => {
  const quota = selected();
  if (!quota) throw new Error('The quotas have not been loaded yet.');
  const value = Number(inputById('quota-value').value) * (quota.is_bytes ? MIB : 1);
  setText('quota-said', '');
  await order('api/quota', { name: quota.name, value });
  await quotasPoll.refresh();
  setText('quota-said', `The quota ${quota.name} is now ${shown({ ...quota, value })}.`);
});

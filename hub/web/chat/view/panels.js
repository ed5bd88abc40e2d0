// The panels above the message field: emoji, and a way to pictures.
//
// AtomJump's own front end has buttons around this page for them and for the settings. It says which was pressed, and is told what is open.

import { listen } from '../state/lifetime.js';
import { form, tellParent } from '../state/page.js';
import { body, button, byId, dialogById, inputById, stepOf } from './dom.js';

const EMOJI = '😀 😄 😂 🙂 😉 😍 😎 🤔 😐 🙄 😮 😢 😭 😡 😴 🤗 👍 👎 👏 🙏 💪 👋 ❤️ 🎉 🔥 ⭐ ☀️ ☕ 🍰 🌹 🐱 🐶 ✅ ❌ ❓ 💡'.split(' ');

const entry = inputById('message');
const settings = dialogById('settings');

/** The id of the open panel. */
let shown = '';

/** That front end marks one button after another, and `none` takes the marks away. */
function tell() {
  ['none', settings.open ? 'options' : shown].filter(Boolean).forEach((highlight) => tellParent({ highlight }));
}

/** @param {string} name */
function show(name) {
  shown = name;
  ['emojis', 'upload'].forEach((panel) => { byId(panel).hidden = panel !== name; });
  byId('emojis-open').setAttribute('aria-expanded', String(name === 'emojis'));
  tell();
}

/** @param {string} emoji */
function insert(emoji) {
  entry.setRangeText(emoji, entry.selectionStart ?? 0, entry.selectionEnd ?? 0, 'end');
  entry.dispatchEvent(new Event('input'));
  entry.focus();
}

export function startPanels() {
  // The panel is one tab stop.
  const buttons = EMOJI.map((emoji, index) => Object.assign(button('emoji', () => insert(emoji), emoji), { tabIndex: index ? -1 : 0 }));
  byId('emojis').append(...buttons);
  byId('emojis').addEventListener('keydown', ({ key, target }) => {
    buttons[buttons.findIndex((one) => one === target) + stepOf(key)]?.focus();
  });
  byId('emojis-open').addEventListener('click', () => show(shown === 'emojis' ? '' : 'emojis'));
  // Browsers open a choice of files only for a press in this very page.
  byId('upload-choose').addEventListener('click', () => {
    show('');
    byId('picture-add').click();
  });
  byId('settings-open').addEventListener('click', () => show(''));
  settings.addEventListener('close', tell);
  form.addEventListener('keydown', (event) => {
    if (event.key === 'Escape' && shown && !event.defaultPrevented) {
      event.preventDefault();
      show('');
      entry.focus();
    }
  });
  listen(window, 'message', ({ source, data }) => {
    if (source !== window.parent || body.classList.contains('locked')) {
      return;
    }
    if (data === 'toggle' && !settings.open) {
      byId('settings-open').click();
      tell();
    } else if (['toggle', 'emojis', 'upload'].includes(data)) {
      settings.close();
      show(data === 'toggle' || data === shown ? '' : data);
    }
  });
}

// The panels above the field: emoji, and a way to pictures. AtomJump's own front end has buttons around this page for them and for the
// settings: it says which one was pressed, and is told what is open, to mark that button.
(function (chat) {
  'use strict';

  const EMOJI = '😀 😄 😂 🙂 😉 😍 😎 🤔 😐 🙄 😮 😢 😭 😡 😴 🤗 👍 👎 👏 🙏 💪 👋 ❤️ 🎉 🔥 ⭐ ☀️ ☕ 🍰 🌹 🐱 🐶 ✅ ❌ ❓ 💡'.split(' ');

  const entry = chat.byId('message');
  const settings = chat.byId('settings');
  const opener = chat.byId('emojis-open');
  const panels = { emojis: chat.byId('emojis'), upload: chat.byId('upload') };

  let shown = ''; // the name of the one that is open

  // That front end marks one button after another, and `none` is what takes the marks away.
  function tell() {
    const open = settings.open ? 'options' : shown;
    ['none', open].filter(Boolean).forEach((highlight) => chat.tellParent({ highlight }));
  }

  function show(name) {
    shown = name;
    Object.keys(panels).forEach((one) => { panels[one].hidden = one !== name; });
    opener.setAttribute('aria-expanded', String(name === 'emojis'));
    tell();
  }

  const toggle = (name) => show(name === shown ? '' : name);

  function put(emoji) {
    entry.setRangeText(emoji, entry.selectionStart, entry.selectionEnd, 'end');
    entry.dispatchEvent(new Event('input'));
    entry.focus();
  }

  panels.emojis.append(...EMOJI.map((emoji) => {
    const button = chat.element('button', 'emoji', emoji);
    button.type = 'button';
    button.addEventListener('click', () => put(emoji));
    return button;
  }));

  opener.addEventListener('click', () => toggle('emojis'));
  // Browsers open a choice of files only for a press in this very page.
  chat.byId('upload-choose').addEventListener('click', () => {
    show('');
    chat.byId('picture-add').click();
  });
  chat.byId('settings-open').addEventListener('click', () => show(''));
  settings.addEventListener('close', tell);
  chat.form.addEventListener('keydown', (event) => {
    if (event.key === 'Escape' && shown) {
      event.preventDefault(); // the chat stays open
      show('');
      entry.focus();
    }
  });

  window.addEventListener('message', ({ source, data }) => {
    if (source !== window.parent || document.body.classList.contains('locked')) {
      return;
    }
    if (data === 'toggle' && !settings.open) {
      chat.byId('settings-open').click();
    } else if (data === 'toggle') {
      settings.close();
    } else if (data === 'emojis' || data === 'upload') {
      settings.close();
      toggle(data);
    }
  });
})(window.loopChat);

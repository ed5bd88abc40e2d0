// Builds the line that shows a chat on somebody's site, and shows that chat here.
(function () {
  'use strict';

  const PAUSE = 500; // milliseconds without a key before the chat is shown anew
  const KEPT = 'loop-embed/forum'; // whoever comes back goes on with the forum that is on their site by now

  const byId = (id) => document.getElementById(id);
  const wishes = byId('wishes');
  const line = byId('line');
  let shown = null;
  let timer = 0;

  /** A name that nobody else has, for whoever gives none. Letters and digits take turns: by that hubs know what has no place in a title. */
  function madeUp() {
    const sign = (chance, at) => (at % 2 ? chance % 10 : 10 + (chance % 26)).toString(36);
    return `chat-${Array.from(window.crypto.getRandomValues(new Uint8Array(16)), sign).join('')}`;
  }

  function kept() {
    try {
      return window.localStorage.getItem(KEPT);
    } catch {
      return null; // there is no storage
    }
  }

  function keep(forum) {
    try {
      window.localStorage.setItem(KEPT, forum);
    } catch {
      // It is the page's as long as that is open.
    }
  }

  const quoted = (text) => text.replace(/&/g, '&amp;').replace(/"/g, '&quot;').replace(/</g, '&lt;');

  function attributes() {
    const { value: color, defaultValue: usual } = byId('color');
    const asked = {
      forum: byId('forum').value.trim(), title: byId('title').value.trim(), color: color === usual ? '' : color, position: byId('position').value,
      theme: byId('theme').value,
    };
    const given = Object.entries(asked).filter(([, value]) => value);
    return [...given, ...['per-page', 'open'].filter((name) => byId(name).checked).map((name) => [name, name === 'open' ? '' : 'url'])];
  }

  function write() {
    const forum = byId('forum').value.trim();
    const written = attributes().map(([name, value]) => (value ? `data-${name}="${quoted(value)}"` : `data-${name}`));
    // Without a forum it would show nothing.
    line.value = forum && `<script src="${quoted(wishes.dataset.hub)}/embed.js" ${written.join(' ')} async></script>`;
    byId('copy').disabled = !forum;
    keep(forum);
  }

  function show() {
    if (shown) {
      shown.remove(); // and its chat with it
    }
    shown = document.createElement('script');
    shown.src = '/embed.js';
    attributes().forEach(([name, value]) => shown.setAttribute(`data-${name}`, value));
    if (shown.dataset.forum) {
      document.body.append(shown);
    }
  }

  wishes.addEventListener('input', () => {
    write();
    byId('copied').textContent = '';
    clearTimeout(timer);
    timer = setTimeout(show, PAUSE);
  });
  byId('forum').addEventListener('change', ({ target }) => {
    if (!target.value.trim()) {
      target.value = madeUp();
      write();
      show();
    }
  });
  wishes.addEventListener('submit', (event) => event.preventDefault());
  byId('copy').addEventListener('click', async () => {
    line.select();
    try {
      await navigator.clipboard.writeText(line.value);
    } catch {
      document.execCommand('copy'); // a page that did not come encrypted has no clipboard of its own
    }
    byId('copied').textContent = 'Copied.';
  });
  byId('forum').value ||= kept() || madeUp();
  write();
  show();
})();

// Opens and closes the pop-up of pages that were written against release e4db57e. New pages use `/embed.js`.
(() => {
  const [popup, opener, closer, title] = ['popup', 'open', 'close', 'title']
    .map((name) => /** @type {HTMLElement} */ (document.getElementById(`chat-${name}`)));
  const frame = /** @type {HTMLIFrameElement} */ (document.getElementById('chat-frame'));

  /** @param {boolean} isOpen */
  function setOpen(isOpen) {
    // A closed chat is unloaded, so that it polls nothing.
    if (!isOpen) {
      frame.removeAttribute('src');
      opener.focus();
    } else if (popup.hidden) {
      frame.src = frame.dataset.src ?? '';
    }
    popup.hidden = !isOpen;
    opener.setAttribute('aria-expanded', String(isOpen));
  }

  opener.addEventListener('click', () => { setOpen(true); closer.focus(); });
  closer.addEventListener('click', () => setOpen(false));
  document.addEventListener('keydown', ({ key }) => key === 'Escape' && !popup.hidden && setOpen(false));
  addEventListener('message', ({ source, data }) => {
    if (source === frame.contentWindow && typeof data?.title === 'string' && data.title) {
      title.textContent = data.title;
    }
  });
  setOpen(true);
})();

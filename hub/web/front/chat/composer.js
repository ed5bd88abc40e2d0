// The field in which messages are written, with what belongs to the message: whom it is for, and its pictures. All of it is kept as a
// draft, so that what was meant for one person is not sent to all after a reload.
(function (chat) {
  'use strict';

  const FEW_LEFT = 60; // characters: from here on it is told how many
  const RESTED_AFTER = 300; // milliseconds without a key

  const entry = chat.byId('message');
  const send = chat.byId('send');
  const left = chat.byId('left');
  const tooLong = chat.byId('too-long');
  const banner = chat.byId('whisper-banner');
  const longest = Number(entry.dataset.limit);
  // Whoever is written to under the site's own address is whoever subscribes to the forum.
  const site = chat.page.site || 'site';

  let whisperTo = null; // { address, name }
  let timer = 0;

  function draft() {
    const pictures = chat.pictures.urls();
    return entry.value || whisperTo || pictures.length ? { text: entry.value, whisperTo, pictures } : null;
  }

  const keepDraft = () => chat.store.setOfForum('draft', draft());

  /** Characters that still fit, as hubs count them. The field itself takes any number, so that nothing pasted is cut. */
  function room() {
    const sent = [entry.value.trim(), ...chat.pictures.urls()].join(' ').replace(/\r?\n/g, '\r\n');
    return longest - [...sent].length;
  }

  const isTooLong = () => room() < 0;

  function fit() {
    const remaining = room();
    left.textContent = remaining < FEW_LEFT ? String(remaining) : '';
    left.classList.toggle('refusal', remaining < 0);
    entry.style.height = 'auto';
    entry.style.height = `${entry.scrollHeight + entry.offsetHeight - entry.clientHeight}px`;
  }

  /** For whoever does not see the number. */
  function sayTooLong() {
    tooLong.textContent = isTooLong() ? chat.text('too-long', -room()) : '';
  }

  function rested() {
    keepDraft();
    sayTooLong(); // not with each key: nobody would hear it to its end
  }

  function changed() {
    fit();
    send.disabled = chat.pictures.isBusy() || isTooLong(); // the message waits for its pictures
    clearTimeout(timer);
    timer = setTimeout(rested, RESTED_AFTER);
  }

  function showWhisper() {
    chat.field('whisper_to').value = whisperTo ? whisperTo.address : '';
    chat.byId('whisper-text').textContent = whisperTo ? chat.text('private-to', whisperTo.name) : '';
    banner.hidden = !whisperTo;
    chat.byId('audience').hidden = Boolean(whisperTo) || !chat.page.hasOwners;
    document.body.classList.toggle('whispering', Boolean(whisperTo));
    send.textContent = whisperTo ? chat.page.sendPrivately : chat.page.sendPublicly;
    chat.colleagues.consider(whisperTo);
  }

  /** From here on messages are for one person, `{ address, name }`, or with `null` for all. */
  chat.whisper = (to) => {
    whisperTo = to;
    showWhisper();
    keepDraft();
    entry.focus();
  };

  function fields(message) {
    const own = { ...message, whisper_site: site };
    return [...new FormData(chat.form)].map(([name, value]) => [name, name in own ? own[name] : value]);
  }

  // The message is taken out of the form now: whom it goes to must not change while it is on its way.
  function commit() {
    fit();
    sayTooLong();
    const words = [entry.value.trim(), ...chat.pictures.urls()].filter(Boolean).join(' ');
    if (words === '' || chat.pictures.isBusy() || chat.outbox.isFull() || isTooLong()) {
      return;
    }
    const { number, sid } = chat.typing.finish();
    const message = words.replace(/\r?\n/g, '\r\n');
    chat.outbox.add({
      number, sid, words, isPrivate: Boolean(whisperTo),
      fields: fields({ typing: 'off', msg_id: number, message, shouted: '' }),
    });
    entry.value = '';
    chat.pictures.clear();
    fit();
    keepDraft();
    chat.place.answered();
  }

  chat.composer = {
    fields,
    draft,
    changed,
    keepDraft,
    /** Goes on with a draft, if there is one. */
    start(brought) {
      const kept = brought || chat.store.getOfForum('draft');
      if (kept) {
        entry.value = kept.text;
        whisperTo = kept.whisperTo;
        chat.pictures.show(kept.pictures);
      }
      showWhisper();
      fit();
    },
  };

  chat.form.addEventListener('submit', (event) => {
    event.preventDefault();
    commit();
    entry.focus();
  });
  entry.addEventListener('input', () => {
    chat.typing.typed(entry.value);
    changed();
  });
  entry.addEventListener('keydown', (event) => {
    if (event.key === 'Enter' && !event.shiftKey && !event.isComposing) {
      event.preventDefault();
      commit();
    }
  });
  chat.byId('to-owners').addEventListener('click', () => chat.whisper({ address: site, name: chat.text('owners') }));
  chat.byId('whisper-cancel').addEventListener('click', () => chat.whisper(null));
})(window.loopChat);

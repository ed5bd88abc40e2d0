// Questions to the hub that served this page, and whose session they are asked in. Knows no endpoint.
(function (chat) {
  'use strict';

  const PATIENCE = 20000; // milliseconds; a hub answers a write within half of it
  const COOKIE_SECONDS = 94608000; // three years
  const SESSION = /^[A-Za-z0-9,-]{1,32}$/;

  function cookie(name) {
    const pair = document.cookie.split('; ').find((one) => one.startsWith(`${name}=`));
    return pair ? pair.slice(name.length + 1) : '';
  }

  /** For the page's next load; the hub reads it. */
  chat.setCookie = (name, value) => {
    document.cookie = `${name}=${encodeURIComponent(value)}; path=/; max-age=${COOKIE_SECONDS}`;
  };

  /** A path as hubs know it: without the folder under which a proxy shows this one. */
  chat.withoutFolder = (path) => {
    const folder = window.location.pathname.replace(/(\/api)?\/[^/]*$/, '');
    return path.startsWith(`${folder}/`) ? path.slice(folder.length) : path;
  };

  chat.session = () => chat.field('ses').value;

  chat.setSession = (id) => {
    if (SESSION.test(id) && (id !== chat.session() || id !== chat.store.get('session'))) {
      chat.field('ses').value = id;
      chat.setCookie('ses', id);
      chat.store.set('session', id);
    }
  };

  // In other sites' pages many browsers keep no cookies: what is stored is the same person there.
  chat.setSession(cookie('ses') || chat.store.get('session') || chat.session());

  // Another page of this browser has logged in.
  window.addEventListener('storage', () => chat.setSession(chat.store.get('session') || ''));

  function valueOf(body) {
    const json = body.replace(/^\((.*)\)$/s, '$1'); // AtomJump's envelope, without a callback's name
    try {
      return JSON.parse(json);
    } catch {
      return null;
    }
  }

  async function ask(url, options) {
    try {
      const signal = AbortSignal.timeout?.(PATIENCE); // Safari has it since version 16
      const response = await fetch(url, { cache: 'no-store', signal, ...options });
      // Who gives a password goes on under an id that nobody knew before.
      chat.setSession(response.headers.get('loop-session') || '');
      const body = (await response.text()).trim();
      const value = response.ok ? valueOf(body) : null;
      const isPlain = (response.headers.get('content-type') || '').startsWith('text/plain');
      return {
        // A page in the place of an answer is some network's that wants to be logged in to.
        status: response.ok && body && value === null ? 0 : response.status,
        value,
        sentence: !response.ok && isPlain ? body.slice(0, 300) : '',
        waitSeconds: Number(response.headers.get('retry-after')) || 0,
      };
    } catch {
      return { status: 0, value: null, sentence: '', waitSeconds: 0 };
    }
  }

  /**
   * Both resolve, always, with `status` (0: no answer), `value` (of an answer in JSON), `sentence` (what the hub says of a
   * refusal) and `waitSeconds` (when it wants to be asked again).
   */
  chat.get = (script, fields) => ask(`${script}?${new URLSearchParams(fields)}`);
  chat.post = (script, fields, options) => ask(script, { method: 'POST', body: new URLSearchParams(fields), ...options });

  /** What each question about oneself or the forum says. */
  chat.whoAndWhere = () => [['passcode', chat.page.forum], ['ses', chat.session()]];

  /** Whether it makes sense to send the same again. */
  chat.mayComeRight = (answer) => answer.status === 0 || answer.status >= 500 || [408, 429].includes(answer.status);

  /** The word for an answer that served nothing. The hub's sentences about peers that are away are in English only. */
  chat.outageOf = (answer) => (/no peer that holds|when a peer returns/.test(answer.sentence) ? 'deserted' : 'unserved');

  /** What to tell somebody whose question was not answered. */
  chat.refusalOf = (answer) => {
    if (answer.status === 429) {
      return chat.text('too-many-tries', answer.waitSeconds || 10);
    }
    if (chat.outageOf(answer) === 'deserted') {
      return chat.text('deserted');
    }
    return answer.sentence || chat.text(answer.status ? 'unserved' : 'offline');
  };
})(window.loopChat);

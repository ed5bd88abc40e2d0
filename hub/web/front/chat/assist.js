// Loads the pictures of messages, and pages of what a search finds, from others who look at the same forum, where that is sooner than from
// the hub. A part of chat.js on hubs that introduce browsers to one another; in forums where that is not wanted, and in browsers that
// cannot, all comes from the hub.
(function (chat) {
  'use strict';

  const NEAR = '800px'; // what is so far from what somebody sees is loaded
  const NAMED = 32; // pictures that a hub names in one answer
  const REMEMBERED = 1000; // pictures of which the page knows what they hash to; the hub names others again
  const LISTS = ['index.php', 'search-chat.php']; // scripts of AtomJump's, which name pictures for whoever asks them to

  // Without an encrypted page browsers tell no hashes.
  if (!chat.page.isAssisted || !window.isSecureContext || !window.RTCPeerConnection) {
    return;
  }

  // client.js and all that it loads. Browsers fetch them at once; by themselves they would find out in each which ones come next.
  const MODULES = [
    'allowance', 'backoff', 'bytes', 'client', 'conditions', 'crowd', 'hash', 'link', 'packing', 'peer', 'protobuf', 'shares', 'signalling',
    'slices', 'sources', 'store', 'tally', 'tasks', 'words', 'work', 'workers',
  ];
  const preloaded = (name) => Object.assign(document.createElement('link'), { rel: 'modulepreload', href: `assist/${name}.js` });

  const showPlainly = chat.showPicture;
  const resources = new WeakMap(); // by the element that shows it
  const named = new Map(); // by path, those named last at the end
  let unnamed = []; // { image, url }
  let client = null;

  /** Pages of one browser are one device. In another forum it is another, so that nobody is followed from one to the next. */
  async function device(hashOf, randomName) {
    const secret = chat.store.get('device') || randomName();
    chat.store.set('device', secret);
    return hashOf(new TextEncoder().encode(`${secret} ${chat.page.forum}`));
  }

  function address() {
    const url = new URL('assist', document.baseURI);
    url.protocol = url.protocol.replace('http', 'ws');
    url.search = new URLSearchParams({ passcode: chat.page.forum, sessionId: chat.session() });
    return url.href;
  }

  /** Once there is a picture, a film or a page of a search: a forum may have none. */
  async function start() {
    document.head.append(...MODULES.map(preloaded));
    const [{ Client }, { hashOf, randomName }] = await Promise.all([import('../assist/client.js'), import('../assist/hash.js')]);
    return new Client(address, await device(hashOf, randomName));
  }

  const started = () => {
    client ??= start().catch(() => null);
    return client;
  };

  async function load(image) {
    const resource = resources.get(image);
    const all = await client;
    if (!all) {
      showPlainly(image, new URL(resource.url));
      return;
    }
    try {
      const bytes = await all.get(resource);
      const url = URL.createObjectURL(new Blob([bytes], { type: 'image/jpeg' }));
      ['load', 'error'].forEach((event) => image.addEventListener(event, () => URL.revokeObjectURL(url), { once: true }));
      image.src = url;
    } catch {
      image.dispatchEvent(new Event('error'));
    }
  }

  function look(seen, observer) {
    for (const { target, isIntersecting } of seen) {
      if (isIntersecting) {
        observer.unobserve(target);
        load(target);
      } else {
        client.then((all) => all?.prepare(resources.get(target)));
      }
    }
  }

  // What scrolls and has messages in it.
  const places = ['search', 'scroller'].map((id) => {
    const root = chat.byId(id);
    return { root, near: new IntersectionObserver(look, { root, rootMargin: NEAR }) };
  });

  /** As hubs know it: decoded, without the prefix that AtomJump's own server has. */
  function pathOf({ pathname }) {
    const path = chat.withoutFolder(pathname).replace(/^\/api(?=\/)/, '');
    try {
      return decodeURIComponent(path);
    } catch {
      return path; // no text: hubs have no such file
    }
  }

  /** What pictures hash to, by path, as the hub says it with the messages in which they are. */
  chat.namePictures = (names) => {
    for (const [path, one] of Object.entries(names || {})) {
      named.delete(path);
      named.set(path, one);
    }
    while (named.size > REMEMBERED) {
      named.delete(named.keys().next().value);
    }
  };

  const learning = (ask) => async (script, fields, options) => {
    const answer = await ask(script, LISTS.includes(script) ? [...fields, ['img_hash', '1']] : fields, options);
    chat.namePictures(answer.value && answer.value.img_hash);
    return answer;
  };
  Object.assign(chat, { get: learning(chat.get), post: learning(chat.post) });

  /** Hash and size of those that the hub has, by path. */
  async function namesOf(paths) {
    const answer = await chat.get('assist/names', [['paths', paths.join(',')]]);
    return answer.value || {};
  }

  async function name() {
    const asked = unnamed.splice(0, NAMED);
    if (unnamed.length) {
      setTimeout(name, 0);
    }
    const paths = new Set(asked.map(({ url }) => pathOf(url)).filter((path) => !named.has(path)));
    if (paths.size) {
      chat.namePictures(await namesOf([...paths]));
    }
    for (const { image, url } of asked) {
      const resource = named.get(pathOf(url));
      if (resource) {
        resources.set(image, { ...resource, url: url.href });
        (places.find(({ root }) => root.contains(image)) || places.at(-1)).near.observe(image);
      } else {
        showPlainly(image, url);
      }
    }
  }

  // What people have said leaves nothing on the disk of whoever has looked for it.
  const pageOf = (fields, known) => ({ ...known, url: new URL(`search?${new URLSearchParams(fields)}`, document.baseURI).href, isBrief: true });
  const pageOfHub = chat.foundPage;

  chat.foundPage = async (fields, known) => {
    const all = known ? await started() : null;
    const bytes = all ? await all.get(pageOf(fields, known)).catch(() => null) : null;
    if (!bytes) {
      return pageOfHub(fields); // somebody may have written or deleted something since: then it is another page
    }
    const value = JSON.parse(new TextDecoder().decode(bytes));
    chat.namePictures(value.img_hash);
    return { status: 200, value };
  };

  chat.expectPage = async (fields, known) => (await started())?.expect(pageOf(fields, known));

  let films = null;

  async function startFilms() {
    const [{ Films }, all] = await Promise.all([import('../assist/films.js'), started()]);
    return new Films(all, { pathOf, namesOf });
  }

  const showPlayerPlainly = chat.showPlayer;

  chat.showPlayer = (url) => {
    const frame = chat.element('iframe', showPlayerPlainly(url).className);
    frame.title = url.pathname.split('/').pop();
    Object.assign(frame, { allowFullscreen: true, loading: 'lazy' });
    films ??= startFilms();
    films.then((all) => all.show(frame, (page) => chat.playerIn(page, url)), () => frame.replaceWith(showPlayerPlainly(url)));
    return frame;
  };

  chat.showPicture = (image, url) => {
    started();
    if (unnamed.push({ image, url }) === 1) {
      setTimeout(name, 0);
    }
  };
})(window.loopChat);

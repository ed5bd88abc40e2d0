// What to do when the hub that served this page is gone: the same page through another one, with all that was not sent yet.
//
// Storage belongs to one address, so what goes along travels behind the `#` of the next, which no server sees. It is taken only from a
// page of a hub that this one knows: a link in somebody's mail must not write in one's name.
(function (chat) {
  'use strict';

  // Milliseconds.
  const LEAVE_AFTER = 8000; // without an answer; a hub that is started again is back by then
  const REACHED_WITHIN = 4000;
  const MARK = '#goes-on=';

  let hubs = []; // addresses, this one's first
  let isLooking = false;
  let moves = 0; // since any hub answered

  /** Whether somebody is there. The page's policy lets it load pictures from elsewhere, and nothing more. */
  function isReached(hub) {
    return new Promise((resolve) => {
      const picture = new Image();
      setTimeout(() => resolve(false), REACHED_WITHIN);
      picture.onload = () => resolve(true);
      picture.onerror = () => resolve(false);
      picture.referrerPolicy = 'no-referrer';
      picture.src = `${hub}/favicon.svg?at=${Date.now()}`;
    });
  }

  async function luggage() {
    const pictures = await chat.pictures.pack();
    return {
      session: chat.session(), name: chat.store.get('name'), draft: chat.composer.draft(), waiting: chat.outbox.pack(),
      read: chat.store.getOfForum('read'), pictures, moves: moves + 1,
    };
  }

  async function go(hub) {
    const there = new URL(hub + chat.withoutFolder(window.location.pathname) + window.location.search);
    chat.connection.isMoving();
    window.location.replace(there.href + MARK + encodeURIComponent(JSON.stringify(await luggage())));
  }

  /** Whether this page's own hub answers after all: it may have been the line that was gone, and not the hub. */
  async function isBack() {
    const late = new Promise((resolve) => { setTimeout(resolve, REACHED_WITHIN); });
    await Promise.race([chat.feed.read(), late]);
    return chat.connection.isGood();
  }

  async function consider() {
    // Hubs that are all alike in trouble are not asked in turns for ever at the same pace.
    if (isLooking || chat.connection.trouble() < LEAVE_AFTER * 2 ** Math.min(moves, 5)) {
      return;
    }
    isLooking = true;
    // Not all pages of a lost hub to the same one.
    for (const hub of hubs.slice(1).sort(() => Math.random() - 0.5)) {
      if (await isReached(hub)) {
        if (await isBack()) {
          break;
        }
        go(hub);
        return;
      }
    }
    isLooking = false;
  }

  async function learn() {
    const answer = await chat.get('hubs.json', []);
    const listed = Array.isArray(answer.value) ? answer.value : [];
    // A page that came encrypted shows nothing that does not.
    const isUsable = (hub) => window.location.protocol === 'http:' || hub.startsWith('https:');
    hubs = listed.filter((hub, at) => at === 0 || isUsable(hub));
    return listed;
  }

  function isFromHub(listed) {
    const origin = document.referrer && new URL(document.referrer).origin;
    return listed.some((hub) => new URL(hub).origin === origin);
  }

  function unpack(text) {
    try {
      return JSON.parse(decodeURIComponent(text));
    } catch {
      return null; // the address was cut on its way
    }
  }

  chat.moving = {
    consider,

    /** What the page before this one has brought along; `null` if there was none. */
    async start() {
      const brought = window.location.hash.startsWith(MARK) ? window.location.hash.slice(MARK.length) : '';
      if (!brought) {
        learn();
        return null;
      }
      window.history.replaceState(null, '', window.location.pathname + window.location.search);
      const luggage = isFromHub(await learn()) ? unpack(brought) : null;
      if (!luggage) {
        return null;
      }
      moves = luggage.moves;
      chat.setSession(luggage.session);
      chat.store.set('name', luggage.name);
      chat.store.setOfForum('read', luggage.read);
      return luggage;
    },
  };

  chat.connection.onReturn(() => {
    moves = 0;
    learn();
  });
})(window.loopChat);

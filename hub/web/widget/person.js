// All that a chat's widget knows about its person. The chat replaces that object as a whole when they leave, or when it shows another forum.
//
// A *subject* is whom a token of single sign-on names. The browser's ordinary person has the empty subject.

/**
 * @typedef {object} Marker The frame has told this. With `reader`, the page can count messages and do nothing else.
 * @property {string} reader
 * @property {number} at
 * @property {number} after
 * @property {string} [read] This is the id of the last message that was read.
 * @property {string[]} hubs
 * @property {string} words This is the frame's text for a count.
 * @property {string} [unsent] The frame has had something to send, so the next page loads it although the chat is closed.
 * @property {boolean} [isAtDesk] Every message of somebody else is an answer.
 * @property {number} [dismissed] The visitor has closed the teaser of the message with this id.
 * @property {number} [renewedAt] The hub was last shown a token of single sign-on at this time.
 * @property {import('./badge.js').Fold} [fold]
 * @typedef {ReturnType<typeof createPerson>} Person
 */

const PREFIX = 'loop-widget';

/** @type {import('./embed.js').Unread} */
export const NOTHING_UNREAD = { count: 0, isForYou: false };

/**
 * Returns the result of an action, or `undefined` if the browser forbids this page to store anything.
 * @template T
 * @param {() => T} action
 */
function ifAllowed(action) {
  try {
    return action();
  } catch {
    return undefined;
  }
}

/**
 * Returns what the page's storage has under a name.
 * @param {string} name
 * @param {unknown} [value] This is stored first.
 * @returns {any}
 */
export function stored(name, value) {
  return ifAllowed(() => {
    if (value) {
      localStorage[PREFIX + name] = JSON.stringify(value);
    }
    return JSON.parse(localStorage[PREFIX + name]);
  });
}

/**
 * @param {string} subject
 * @param {string} forum
 * @param {string} [snippet] This is the snippet's `data-forum`, which is the same on all pages of a blog.
 */
export function createPerson(subject, forum, snippet) {
  const name = `${subject && `@${subject}`}/${forum}`;
  const openKey = `${PREFIX}/${snippet}`;
  /** @type {Marker | undefined} The marker is here only if the storage lacks it. */
  let unstored;

  const person = {
    unread: NOTHING_UNREAD,
    /** @type {string | undefined} These are the frame's words for something unsent. They are empty if all is sent. */
    unsent: stored(name)?.unsent,
    /** Aborting this ends the polls of a closed chat, and removes the frames beside its button. */
    whileClosed: new AbortController(),
    /** @type {{ newest: number, frame: HTMLElement } | undefined} */
    teaser: undefined,

    /** @returns {Marker | undefined} */
    marker: () => unstored ?? stored(name),

    /**
     * @param {Marker} marker
     * @param {boolean} mayStore
     */
    setMarker(marker, mayStore) {
      unstored = mayStore && stored(name, marker) ? undefined : marker;
    },

    /**
     * Changes the marker if there is one, so it cannot bring back a marker that another tab has removed.
     * @param {Partial<Marker>} changes
     */
    amend(changes) {
      const marker = person.marker();
      if (marker) {
        person.setMarker({ ...marker, ...changes }, !unstored);
      }
    },

    /**
     * Returns what leads back to a desk's conversation when the frame has lost its storage.
     * @param {{ way: string, hubs: string[] }} [next] This is stored first.
     * @returns {string}
     */
    wayBack: (next) => stored(`~${forum.slice(0, 16)}`, next)?.way ?? '',

    /** Returns whether the chat was open on this tab's previous page, for this person or for the guest that they were. */
    wasOpen: () => ifAllowed(() => ['', subject].includes(sessionStorage[openKey])),

    /** @param {boolean} stays */
    setStaysOpen: (stays) => ifAllowed(() => (stays ? sessionStorage.setItem(openKey, subject) : sessionStorage.removeItem(openKey))),
  };
  return person;
}

/** @type {Set<(subject: string, hubs: string[]) => void>} Each chat of this page hears here who has left the server that has these hubs. */
export const departures = new Set();
const otherTabs = ifAllowed(() => new BroadcastChannel(PREFIX));

/**
 * Returns whether two lists of hubs are of one server.
 * @param {string[]} hubs
 * @param {string[]} [others] A stored value that names no hubs may be of any server.
 */
export const isSameServer = (hubs, others = hubs) => others.some((hub) => hubs.includes(hub));

/**
 * @param {string} subject
 * @param {string[]} hubs
 */
function forgetInTab(subject, hubs) {
  ifAllowed(() => {
    for (const key of Object.keys(sessionStorage)) {
      if (key.startsWith(`${PREFIX}/`) && sessionStorage[key] === subject) {
        sessionStorage.removeItem(key);
      }
    }
  });
  departures.forEach((hear) => hear(subject, hubs));
}

/**
 * Forgets somebody who has left a server: in all its forums, in all chats of this page, and in the website's other tabs.
 * @param {string} subject
 * @param {string[]} hubs
 */
export function forget(subject, hubs) {
  const beginnings = subject ? [`@${subject}/`] : ['/', '~'];
  ifAllowed(() => {
    for (const key of Object.keys(localStorage)) {
      if (beginnings.some((beginning) => key.startsWith(PREFIX + beginning)) && isSameServer(hubs, stored(key.slice(PREFIX.length))?.hubs)) {
        localStorage.removeItem(key);
      }
    }
  });
  otherTabs?.postMessage({ subject, hubs });
  forgetInTab(subject, hubs);
}

otherTabs?.addEventListener('message', ({ data }) => forgetInTab(data.subject, data.hubs));

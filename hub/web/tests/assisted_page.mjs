// The part of the chat page that has films come from other readers: `assist.js` in a page that is made up, at an address with AtomJump's
// prefix.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import vm from 'node:vm';

const CODE = readFileSync(new URL('../front/chat/assist.js', import.meta.url), 'utf8');
// Where browsers have it from: the modules that it loads lie beside that folder.
const PLACE = {
  filename: fileURLToPath(new URL('../front/chat.js', import.meta.url)),
  importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
};

const FILM = 'http://hub/api/films/my%20talk.mp4';

// What the modules find around them. Nobody looks at the page, so it looks for no others.
Object.defineProperties(globalThis, {
  document: { value: Object.assign(new EventTarget(), { visibilityState: 'hidden' }) },
  navigator: { value: { serviceWorker: { register: async () => ({ active: { state: 'activated' } }) } }, configurable: true },
});

const plainly = () => ({ className: 'player film' });

/** A frame in which a player is shown; it is there when its address is known. */
function newFrame() {
  const frame = { contentWindow: { navigator: { serviceWorker: {} }, document: { body: { style: {}, replaceChildren() {} } } } };
  frame.addEventListener = (_, load) => { frame.load = load; };
  frame.isThere = new Promise((resolve) => { Object.defineProperty(frame, 'src', { set: resolve }); });
  return frame;
}

/** Adds a module and all that it loads. */
function addModules(url, all = new Set()) {
  if (!all.has(url.href)) {
    all.add(url.href);
    const loaded = readFileSync(url, 'utf8').matchAll(/(?:from|import) '(.+)'/g);
    [...loaded].forEach(([, name]) => addModules(new URL(name, url), all));
  }
  return all;
}

function page(isAssisted) {
  const [asked, frame, links] = [[], newFrame(), []];
  const chat = {
    withoutFolder: (path) => path,
    page: { forum: 'f', isAssisted },
    store: { get: () => null, set() {} },
    byId: () => ({}),
    element: () => frame,
    get: async (script, fields) => {
      asked.push([script, Object.fromEntries(fields)]);
      return { value: {} };
    },
    playerIn: () => ({ style: {} }),
    showPicture() {},
    showPlayer: plainly,
  };
  const window = { loopChat: chat, isSecureContext: true, RTCPeerConnection: class {} };
  const IntersectionObserver = class {};
  const head = { append: (...all) => links.push(...all) };
  const document = { baseURI: 'http://hub/api/search-secure.php', createElement: () => ({}), head };
  vm.runInNewContext(CODE, { window, document, IntersectionObserver, URL, TextEncoder }, PLACE);
  return { chat, asked, frame, links };
}

const unwanted = page(false);
assert.deepEqual([unwanted.chat.showPlayer, unwanted.links], [plainly, []], 'nobody wants it here');

const { chat, asked, frame, links } = page(true);
await chat.get('search-chat.php', [['passcode', 'f']]);
assert.deepEqual(asked.splice(0), [['search-chat.php', { passcode: 'f', img_hash: '1' }]], 'the hub says at once what pictures hash to');
assert.deepEqual(links, [], 'there is nothing yet that others could have');
assert.equal(chat.showPlayer(new URL(FILM)), frame);
// Relative to the page, as to this folder.
const assets = new URL('../', import.meta.url);
assert.deepEqual(links.map(({ href }) => new URL(href, assets).href).sort(), [...addModules(new URL('assist/client.js', assets))].sort());
await frame.isThere;
frame.load();
// What the player asks for goes through a worker to the page, which asks for it by the name that hubs know.
const told = new Promise((resolve) => {
  frame.contentWindow.navigator.serviceWorker.onmessage({ data: { url: FILM, from: 0 }, ports: [{ postMessage: resolve }] });
});
assert.equal(await told, null, 'the hub knows no hash of it');
const path = '/films/my talk.mp4';
assert.deepEqual(asked, [['assist/names', { paths: [path, `${path}/all-pieces.txt`, `${path}/all-roots.txt`].join() }]]);

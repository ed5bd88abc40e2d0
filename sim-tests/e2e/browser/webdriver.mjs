// As much of WebDriver as WebKit's story needs. Playwright drives only its own build of WebKit, and not Debian's.
import { execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const PATIENCE_MS = 60_000;
export const ENTER = '\uE007';

/** Tries until the result is truthy. An error counts as "not yet": frames come and go. */
export async function until(what, look) {
  let last;
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; await sleep(200)) {
    const found = await look().catch((error) => { last = error; });
    if (found) {
      return found;
    }
  }
  throw new Error(`waited in vain for ${what}`, { cause: last });
}

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

function pageOf(send) {
  const run = (script, ...args) => send('execute/sync', { script: `return (${script})(...arguments);`, args });
  const find = (selector) => send('element', { using: 'css selector', value: selector });
  const command = async (selector, name, body) => send(`element/${Object.values(await find(selector))[0]}/${name}`, body);
  const isUsable = (selector) => run((wanted) => document.querySelector(wanted)?.matches(':not(:disabled)') && document.querySelector(wanted).checkVisibility(), selector);
  const click = (selector) => until(selector, () => isUsable(selector)).then(() => command(selector, 'click', {}));
  return {
    run,
    visit: (url) => send('url', { url }),
    leaveFrame: () => send('frame', { id: null }),
    /** @param {() => Element | undefined} frameOf Runs in the page. */
    enterFrame: (frameOf) => until('a frame', async () => {
      await send('frame', { id: null });
      const id = await run(frameOf);
      return id && send('frame', { id }).then(() => true);
    }),
    click,
    // A frame of another site gets the focus only by a click.
    type: (selector, text) => click(selector).then(() => command(selector, 'value', { text })),
    sees: (selector, words) => until(`"${words}" in ${selector}`, () => run((wanted, text) => document.querySelector(wanted)?.innerText.includes(text), selector, words)),
  };
}

/** Runs WebKitGTK with tracking prevention, as Safari has it. It needs a display. */
export async function withWebKit(use) {
  const port = await freePort();
  const driver = spawn('WebKitWebDriver', [`--port=${port}`], { stdio: 'ignore' });
  const ended = once(driver, 'exit');
  const call = async (method, path, body) => {
    const { value } = await (await fetch(`http://127.0.0.1:${port}/${path}`, { method, body: body && JSON.stringify(body) })).json();
    return value?.error ? Promise.reject(new Error(`${path}: ${value.error} ${value.message}`)) : value;
  };
  try {
    await until('the driver', () => call('GET', 'status'));
    const [binary] = execSync('ls /usr/lib/*/webkit2gtk-4.*/MiniBrowser', { encoding: 'utf8' }).split('\n');
    const options = { binary, args: ['--automation', '--enable-itp', '--geometry=1280x800'] };
    const { sessionId } = await call('POST', 'session', { capabilities: { alwaysMatch: { 'webkitgtk:browserOptions': options } } });
    try {
      await use(pageOf((path, body) => call('POST', `session/${sessionId}/${path}`, body)));
    } finally {
      await call('DELETE', `session/${sessionId}`);
    }
  } finally {
    driver.kill();
    await ended;
  }
}

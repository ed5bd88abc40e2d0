// The pop-up inside another site's page: it works there, also with the buttons that AtomJump's own front end has around it; and a script
// that got into its page would not run.
import assert from 'node:assert/strict';
import { hubs, PATIENCE } from './people.mjs';

// Another origin: the port differs.
const SITE = `${hubs[1]}/another-site/`;

export default async (person) => {
  const ann = await person('Ann');
  const chat = ann.address(1);
  const page = `<!doctype html><title>Site</title><iframe id="pop-up" width="420" height="560" src="${chat}"></iframe>
    <script>
      window.marked = [];
      addEventListener('message', ({ data }) => {
        if (data.title) { document.title = data.title; }
        if (data.highlight) { marked = data.highlight === 'none' ? [] : [...marked, data.highlight]; }
      });
    </script>`;
  await ann.page.route(`${SITE}**`, (route) => route.fulfill({ contentType: 'text/html', body: page }));
  await ann.page.goto(SITE);
  ann.place = ann.page.frameLocator('#pop-up');
  await ann.settled();
  const words = `from another site at ${Date.now()}`;
  await ann.say(words);
  await ann.sees(words);
  await ann.page.waitForFunction(() => document.title !== 'Site', null, { timeout: PATIENCE });

  // What that front end says when somebody presses a button of its own; it marks the button of what is open, until it is told `none`.
  const presses = async (button, marked) => {
    await ann.page.evaluate((word) => document.getElementById('pop-up').contentWindow.postMessage(word, '*'), button);
    await ann.page.waitForFunction((marks) => window.marked.join() === marks, marked, { timeout: PATIENCE });
  };
  await presses('toggle', 'options');
  await ann.place.locator('#settings[open]').waitFor();
  await presses('toggle', '');
  await presses('emojis', 'emojis');
  await ann.place.locator('#emojis .emoji').filter({ hasText: '👍' }).click();
  assert.equal(await ann.place.locator('#message').inputValue(), '👍');
  await presses('upload', 'upload');
  const choosing = ann.page.waitForEvent('filechooser');
  await ann.place.locator('#upload-choose').click();
  await choosing;
  assert.deepEqual(ann.troubles, [], 'the pop-up keeps to its own policy');

  const frame = ann.page.frames().find((one) => one.url().startsWith(hubs[0]));
  const ran = await frame.evaluate(async (address) => {
    window.ran = [];
    const inline = document.createElement('script');
    inline.textContent = 'window.ran.push("inline")';
    document.body.appendChild(inline);
    const image = document.createElement('img');
    image.setAttribute('onerror', 'window.ran.push("handler")');
    const failed = new Promise((resolve) => { image.addEventListener('error', resolve); });
    image.src = 'data:,none';
    document.body.appendChild(image);
    const foreign = document.createElement('script');
    foreign.src = `${address}evil.js`;
    const ended = new Promise((resolve) => { foreign.onerror = foreign.onload = resolve; });
    document.body.appendChild(foreign);
    await Promise.all([failed, ended]);
    return window.ran;
  }, SITE);
  assert.deepEqual(ran, [], 'nothing of it ran');
  const told = ann.troubles.splice(0);
  assert.ok(told.length >= 3 && told.every((trouble) => trouble.startsWith('policy: ')), `told: ${told}`);
};

// People at browsers: each has a browser context of their own, as on a machine of their own. A story is what a script exports: it gets
// `person`, with whom people come, and the names of its own.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { launch } from './chromium.mjs';

// Names the program, for `make browsers`. It is driven by WebDriver BiDi, so any build will do.
export const { FIREFOX } = process.env;
const PREFERENCES = {
  // Its driver's keys and clicks do not reach a frame in another process.
  'fission.webContentIsolationStrategy': 0,
  // Scrollbars take no room, as on phones and in headless Chromium.
  'ui.useOverlayScrollbars': 1,
  // Its driver does not notice a page that comes from the back/forward cache.
  'browser.sessionhistory.max_total_viewers': 0,
};
/** Firefox's driver scrolls before each click, which would take a message from under the pointer and hide its toolbar. */
export const ON_TOOLBAR = FIREFOX ? { scroll: 'none' } : {};
// Pages that pass pictures to one another are on this machine.
const FLAGS = ['--allow-loopback-in-peer-connection'];

// Milliseconds anything expected may take, where the story does not measure it.
export const PATIENCE = 20_000;

export const hubs = (process.env.LOOP_HUBS || '').split(',').filter(Boolean);
// Where a hub serves operators.
export const operators = process.env.LOOP_OPERATORS || '';
// What operators show there in all tests.
export const TOKEN = '0123456789-operators-of-tests';
// What the forums' names begin with.
const FORUMS = process.env.LOOP_FORUM || '';

// Pages that embed the chat, by their paths. To browsers, `localhost` is another site than the hubs' address.
const sitePages = new Map();
const site = createServer(({ url }, response) => {
  const { html, headers } = sitePages.get(url) ?? {};
  response.writeHead(html ? 200 : 404, { 'content-type': 'text/html; charset=utf-8', ...headers }).end(html);
}).listen(0, '127.0.0.1').unref();

let answers = null; // of whoever runs the stories
let hasFailed = false; // one of them: the others end with the browser, and that is no news
let hasKilledHubs = false; // the current story, which is then told alone

/** Asks them for something that a browser cannot do, such as `kill hub 1`, and waits until it is done. */
export async function please(wish) {
  answers ??= createInterface({ input: process.stdin });
  hasKilledHubs ||= /^kill .*hub/.test(wish);
  console.log(`please ${wish}`);
  await once(answers, 'line');
}

/** Playwright 1.65 and later send `emulation.setMediaFeaturesOverride`, which Debian's Firefox ESR 153 refuses. So this uses 1.64. */
async function launchFirefox() {
  const { firefox } = await import('playwright-for-firefox');
  return firefox.launch({ channel: 'moz-firefox', executablePath: FIREFOX, firefoxUserPrefs: PREFERENCES });
}

/**
 * Tells stories with one browser, each in a forum of its own, whose name ends with the story's. `steps` follow one another; the stories
 * of one are told two at a time.
 */
export async function tellAll(steps) {
  assert.ok(hubs.length >= 3 && FORUMS, 'LOOP_HUBS names three hubs and LOOP_FORUM a forum');
  const browser = FIREFOX ? await launchFirefox() : await launch(FLAGS);
  try {
    for (const names of steps) {
      const left = [...names];
      const tellOn = async () => {
        while (left.length) {
          await tell(left.shift(), browser);
        }
      };
      // In Firefox only one window has the focus.
      await Promise.all(FIREFOX ? [tellOn()] : [tellOn(), tellOn()]);
    }
  } finally {
    answers?.close();
    await browser.close();
  }
}

/** Tells one story. Fails if any page had an error. */
async function tell(name, browser) {
  const begun = performance.now();
  console.log(`now told: ${name}`);
  const { default: story } = await import(`./${name}.mjs`);
  const forum = `${FORUMS}_${name}`;
  const people = [];
  const person = async (called) => {
    const someone = await Person.come(browser, forum, called);
    people.push(someone);
    return someone;
  };
  // Somebody's e-mail address, which nobody else has in another story.
  const email = (whose) => `${whose}.${forum}@example.org`;
  try {
    await story(person, { forum, email });
    for (const someone of people) {
      assert.deepEqual(someone.troubles, [], `troubles of ${someone.name}`);
    }
  } catch (error) {
    if (!hasFailed) {
      hasFailed = true;
      for (const someone of people) {
        console.error(`${someone.name} sees at ${someone.page.url()}:\n${await someone.screen()}`);
        console.error(`troubles of ${someone.name}:`, someone.troubles);
      }
      console.error(`the story that failed is ${name}`);
    }
    throw error;
  }
  // A context is never used again: its cookies would let one story decide who the people of the next are.
  await Promise.all(people.map(({ page }) => page.context().close()));
  hasKilledHubs = false;
  console.log(`${name}: ${((performance.now() - begun) / 1000).toFixed(1)} s`);
}

/** One person and their page. */
export class Person {
  static async come(browser, forum, name) {
    // Browsers pass pictures to one another on this machine only where a page may use the microphone: else they do not tell its address.
    const context = await browser.newContext(FIREFOX ? {} : { reducedMotion: 'reduce', permissions: ['microphone', 'camera'] });
    const page = await context.newPage();
    page.setDefaultTimeout(PATIENCE);
    const someone = new Person(page, forum, name);
    page.on('pageerror', ({ message }) => {
      // Firefox reports as errors what a policy forbids, that it keeps no cookie for a frame of another site, and that a hub is away.
      const isHubAway = hasKilledHubs && /^Firefox can.t establish a connection|CORS request did not succeed/.test(message);
      // Firefox asks for an icon by itself, also on a page whose policy allows no pictures.
      const isOwnIcon = /\(img-src\) at \S+\/favicon\.ico /.test(message);
      if (!isHubAway && !isOwnIcon && !/^Cookie .* cross-site context/.test(message)) {
        someone.troubles.push(`${message.includes('violates the following directive') ? 'policy' : 'error'}: ${message}`);
      }
    });
    // What a page's own policy forbids is a trouble wherever it happens: in the pop-up's frame, too.
    page.on('console', (message) => {
      if (/Content[ -]Security[ -]Policy/i.test(message.text())) {
        someone.troubles.push(`policy: ${message.text()}`);
      }
    });
    page.on('dialog', async (dialog) => {
      // Nothing of ours opens one: a script got through.
      someone.troubles.push(`dialog: ${dialog.message()}`);
      await dialog.dismiss();
    });
    return someone;
  }

  constructor(page, forum, name) {
    this.page = page;
    this.forum = forum;
    this.name = name;
    this.place = page;
    this.troubles = [];
  }

  /** The address of the forum's page on a hub, counted from 1. */
  address(hub) {
    return `${hubs[hub - 1]}/search-secure.php?uniqueFeedbackId=${encodeURIComponent(this.forum)}`;
  }

  /** Opens the forum's page on a hub, and waits for the first answer. */
  async open(hub) {
    await this.page.goto(this.address(hub));
    await this.settled();
  }

  /** Opens a page of another site. */
  async visits(body, headers = {}) {
    const path = `/page-${sitePages.size}`;
    sitePages.set(path, { html: `<!doctype html>${body}`, headers });
    await this.page.goto(`http://localhost:${site.address().port}${path}`);
  }

  /** Opens the widget of that page. */
  async opensChat() {
    await this.comesToFront();
    await this.page.locator('.opener').click();
    this.place = this.page.frameLocator('iframe');
    await this.settled();
  }

  async closesChat() {
    await this.place.locator('#close').click();
    await this.page.locator('iframe').waitFor({ state: 'detached' });
  }

  /** Says who they are in the settings. The hub may make an account of it. */
  async logIn(address, password) {
    await this.place.locator('#settings-open').click();
    await this.place.locator('#email-opt').fill(address);
    await this.place.locator('#pd').fill(password);
    await this.place.locator('#pd').press('Enter');
    await this.place.locator('#logged-in').waitFor();
    await this.place.locator('#login-form [type=submit]:enabled').waitFor({ state: 'attached' });
    await this.place.locator('#settings-close').click();
  }

  /** Becomes the owner of a forum in which nobody else has written. */
  async claimsForum() {
    await this.place.locator('#settings-open').click();
    await this.place.locator('#claim-hint').waitFor();
    await this.place.locator('#forum-form [type=submit]').click();
    await this.place.locator('#retention').waitFor();
    await this.place.locator('#claim-hint').waitFor({ state: 'hidden' });
    await this.place.locator('#settings-close').click();
  }

  /** Gives themselves a name. */
  async isCalled(name) {
    await this.place.locator('#settings-open').click();
    await this.place.locator('#your-name').fill(name);
    await this.place.locator('#your-name').press('Enter');
    await this.place.locator('#settings-said').filter({ hasText: 'Saved.' }).waitFor();
    await this.place.locator('#settings-close').click();
  }

  /** Opens the page of those who run the hubs. */
  async looksAfterHubs() {
    await this.page.goto(operators);
    await this.page.locator('#token').fill(TOKEN);
    await this.page.locator('#token').press('Enter');
    await this.page.locator('nav').getByText('Hubs').click();
    await this.page.locator('#hubs tbody tr').first().waitFor();
  }

  /** The addresses that their page asks for from now on, as far as they match. */
  asksFor(pattern = /^/) {
    const asked = [];
    this.page.on('request', (request) => {
      if (pattern.test(request.url())) {
        asked.push(request.url());
      }
    });
    return asked;
  }

  /** Waits until the list has been drawn. */
  async settled() {
    await this.place.locator('#messages > li').first().waitFor();
  }

  /** Holds back their requests to such addresses. Resolves with a function that lets those and all later ones go. */
  async holdsBack(pattern) {
    let release;
    const released = new Promise((resolve) => { release = resolve; });
    await this.page.route(pattern, (route) => released.then(() => route.continue()));
    return release;
  }

  /**
   * A page moves to another hub after eight seconds of trouble, which a slow machine can spend between two steps. This holds back the
   * probes with which it looks for one. Resolves with a function that lets it move.
   */
  staysOnHub() {
    return this.holdsBack(/\/favicon\.svg\?at=/);
  }

  /** Types without sending. Only the last key is pressed: each takes its time. */
  async type(text) {
    const entry = this.place.locator('#message:enabled');
    await entry.focus();
    await this.page.keyboard.insertText(text.slice(0, -1));
    await entry.press(text.at(-1));
  }

  /** Chromium's driver lets every page believe that it has the focus. */
  async comesToFront() {
    if (FIREFOX) {
      await this.page.bringToFront();
    }
  }

  /** Puts a text into the field at once. Firefox's driver would press each key, and Enter for each line break. */
  async fills(text) {
    await this.comesToFront();
    await this.place.locator('#message:enabled').evaluate((entry, value) => Object.assign(entry, { value }).dispatchEvent(new Event('input')), text);
  }

  /** Types a message and presses Enter. Resolves with the time of the key, in milliseconds. */
  async say(text) {
    await this.fills(text);
    const now = performance.now();
    await this.place.locator('#message').press('Enter');
    return now;
  }

  /** Sends many messages, in this order, as fast as the page does. */
  async saysAll(texts) {
    await this.place.locator('#message').evaluate((entry, all) => {
      for (const text of all) {
        entry.value = text;
        entry.form.requestSubmit();
      }
    }, texts);
  }

  /** Searches for words. */
  async looksFor(words) {
    await this.place.locator('#search-open').click();
    await this.place.locator('#search-words').fill(words);
    await this.place.locator('#search-words').press('Enter');
  }

  /** Pastes a picture that a camera might have made. */
  async pastes(width, height) {
    await this.place.locator('#message').evaluate(async (entry, [w, h]) => {
      const canvas = Object.assign(document.createElement('canvas'), { width: w, height: h });
      const context = canvas.getContext('2d');
      context.fillStyle = 'teal';
      context.fillRect(0, 0, w, h / 2);
      const blob = await new Promise((resolve) => canvas.toBlob(resolve, 'image/jpeg'));
      const clipboardData = new DataTransfer();
      clipboardData.items.add(new File([blob], 'holiday.jpg', { type: 'image/jpeg' }));
      entry.dispatchEvent(Object.assign(new Event('paste', { bubbles: true, cancelable: true }), { clipboardData }));
    }, [width, height]);
  }

  /** Drops a picture of a kind that hubs do not take. */
  async drops(width, height) {
    await this.place.locator('#message').evaluate((entry, [w, h]) => {
      const pixels = h * 4 * Math.ceil((3 * w) / 4);
      const file = new DataView(new ArrayBuffer(54 + pixels));
      file.setUint16(0, 0x424d); // BM
      [[2, 54 + pixels], [10, 54], [14, 40], [18, w], [22, h]].forEach(([at, value]) => file.setUint32(at, value, true));
      [[26, 1], [28, 24]].forEach(([at, value]) => file.setUint16(at, value, true));
      const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File([file], 'scan.bmp', { type: 'image/bmp' }));
      entry.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
    }, [width, height]);
  }

  /** The item with this text. */
  item(text) {
    return this.place.locator('#messages > li').filter({ hasText: text });
  }

  /** Moves the pointer to the item with this text, which shows its toolbar. */
  async pointsAt(text) {
    await this.comesToFront();
    const item = this.item(text);
    await item.waitFor();
    await item.hover();
  }

  /** Waits until exactly one item has this text. Resolves with the time, in milliseconds. */
  async sees(text, within = PATIENCE) {
    const item = this.item(text);
    await item.first().waitFor({ timeout: within });
    const now = performance.now();
    assert.equal(await item.count(), 1, `${this.name} sees "${text}" once`);
    return now;
  }

  /** Waits until no item has this text any more. */
  async seesNoMore(text, within = PATIENCE) {
    await this.item(text).first().waitFor({ state: 'detached', timeout: within });
  }

  /** Everything on the list. */
  async screen() {
    return this.place.locator('#messages').innerText({ timeout: 1000 }).catch(() => this.page.locator('body').innerText({ timeout: 1000 })).catch(() => '(no page)');
  }
}

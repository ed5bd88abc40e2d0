// Olga has her phone notified, behind a proxy's folder. The hub's push is decrypted, and DevTools hand it to the real service worker. Then a
// webhook fails, and a guest mistypes her address. With SCREENSHOTS=folder, each view is saved there.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { clientOf, PASSWORD } from './api.mjs';
import { FIREFOX, hubs, PATIENCE, please } from './people.mjs';
import { listen } from './push_service.mjs';
import { confirms, isFine, PHONE } from './support.mjs';

const { LOOP_SINK: SINK } = process.env;
const OLGA = 'olga@tea.example';
/** The chat asks whether an address was refused after 3 and 10 seconds, and then only after this time. */
const LAST_VERDICT_MS = 70_000;

const { api, guest, account } = clientOf(hubs[0]);

async function eventually(what, look) {
  for (const until = Date.now() + PATIENCE; Date.now() < until; await sleep(200)) {
    const found = await look();
    if (found) {
      return found;
    }
  }
  throw new Error(`never: ${what}`);
}

async function startProxy() {
  const proxy = createServer((asked, answer) => {
    if (!asked.url.startsWith('/chat/')) {
      return answer.writeHead(404).end();
    }
    const passed = request(hubs[0] + asked.url.slice('/chat'.length), { method: asked.method, headers: asked.headers });
    passed.on('response', (reply) => reply.pipe(answer.writeHead(reply.statusCode, reply.headers))).on('error', () => answer.destroy());
    answer.on('close', () => passed.destroy());
    return asked.pipe(passed);
  }).listen(0, '127.0.0.1').unref();
  await once(proxy, 'listening');
  return `http://127.0.0.1:${proxy.address().port}/chat`;
}

/** A real subscription would be made at Google's service. The page's own alerts are recorded. */
function standInForService() {
  if (window.location.href === 'about:blank') {
    return;
  }
  const subscription = (json) => json && { endpoint: json.endpoint, toJSON: () => json, unsubscribe: async () => localStorage.removeItem('push') };
  PushManager.prototype.getSubscription = async () => subscription(JSON.parse(localStorage.getItem('push')));
  PushManager.prototype.subscribe = async function subscribe({ applicationServerKey }) {
    localStorage.setItem('push', JSON.stringify(await window.subscribeAtService(applicationServerKey)));
    return this.getSubscription();
  };
  window.alerts = [];
  window.Notification = new Proxy(Notification, { construct: (_, [title]) => ({ at: window.alerts.push(title), close() {} }) });
  document.hasFocus = () => false;
}

async function logsIn({ olga: { page }, front, desk }, address = OLGA) {
  await page.setViewportSize(PHONE);
  await page.goto(`${front}/sites#${desk.id}`);
  await page.locator('#email').fill(address);
  await page.locator('#password').fill(PASSWORD);
  await page.locator('#password').press('Enter');
  await page.locator('#account').waitFor();
}

/** A tab that was opened before the login follows it, and must not store the old session over the new one. */
async function logsInBesideAnOlderTab(day) {
  const { olga, front, desk } = day;
  const olderTab = await olga.page.context().newPage();
  const storedSession = () => olderTab.evaluate(() => [/(?:^|; )ses=([^;]+)/.exec(document.cookie)[1], localStorage.getItem('loop-chat/session')]);
  await olderTab.goto(`${front}/sites`);
  await olderTab.locator('#login').waitFor();
  const [oldSession] = await storedSession();

  await olga.comesToFront();
  await logsIn(day);
  // From here on, only the older tab can store a session.
  await olga.page.goto('about:blank');
  await eventually('the older tab sees the new session', async () => (await storedSession()).every((value) => !value.includes(oldSession)));
  const afterLogIn = await storedSession();

  await olderTab.bringToFront();
  await olderTab.locator('#tabs').waitFor();
  assert.deepEqual(await storedSession(), afterLogIn);

  await olderTab.close();
  await olga.comesToFront();
  await olga.page.goto(`${front}/sites#${desk.id}`);
  await olga.page.locator('#tabs').waitFor();
}

async function turnsItOn({ olga, endpoint }) {
  const { page } = olga;
  await page.context().grantPermissions(['notifications']);
  await page.exposeFunction('subscribeAtService', async (body) => {
    const keys = await (await fetch(endpoint, { method: 'PUT', body })).json();
    return { endpoint, keys };
  });
  await page.addInitScript(standInForService);
  await page.reload();
  await page.locator('#account summary').click();
  await page.getByLabel('Show a notification').check();
  await page.keyboard.press('Escape');
  await page.locator('#tabs').getByRole('button', { name: 'Notifications' }).click();
  await page.getByRole('switch').click();
  await page.getByRole('button', { name: 'Send a test' }).click();
  await page.getByText('The push service has taken the test').waitFor();
  await isFine(olga, 'devices');
}

async function canInstall({ devTools, front }) {
  const { errors, manifest } = await devTools.send('Page.getAppManifest');
  assert.deepEqual([errors, manifest.startUrl], [[], `${front}/sites`]);
  const types = await Promise.all(manifest.icons.map(async ({ url }) => (await fetch(url)).headers.get('content-type')));
  assert.deepEqual(types, ['image/png', 'image/png']);
}

async function isToldOnce({ olga, devTools, front, desk, endpoint }) {
  const { page } = olga;
  const registered = new Promise((resolve) => {
    devTools.on('ServiceWorker.workerRegistrationUpdated', ({ registrations }) => registrations.forEach(resolve));
  });
  await devTools.send('ServiceWorker.enable');
  await page.evaluate(() => { window.alerts.length = 0; });
  await api(await guest(), 'messages', { forum: `${desk.id}/chat`, name: 'Ann', text: 'Do you have <b>sencha</b>?' });
  const { notice } = await eventually('pushed', async () => (await (await fetch(endpoint)).json())[1]);
  const { registrationId } = await registered;
  const worker = await eventually('a worker', () => page.context().serviceWorkers().at(-1));
  // Chromium forgets a notification that is listed while it is stored and not displayed yet. So the list waits for the worker's call.
  const shownOfPush = async () => {
    await worker.evaluate(() => {
      self.hasShown = false;
      self.registration.showNotification = async (...all) => {
        await ServiceWorkerRegistration.prototype.showNotification.apply(self.registration, all);
        self.hasShown = true;
      };
    });
    await devTools.send('ServiceWorker.deliverPushMessage', { origin: new URL(front).origin, registrationId, data: JSON.stringify(notice) });
    await eventually('shown', () => worker.evaluate(() => self.hasShown));
    return worker.evaluate(async () => (await self.registration.getNotifications()).map(({ title, body }) => [title, body]));
  };
  const expected = [['Ann · Tea', 'Do you have <b>sencha</b>?']];
  assert.deepEqual(await shownOfPush(), expected);
  await page.waitForFunction(() => document.title === '(1) Tea');

  // Nothing can press a notification without a screen, and a made-up event may not open or focus a window.
  const tap = () => worker.evaluate(async () => {
    let [work, opened] = [];
    self.clients.openWindow = async (url) => { opened = url; };
    const [notification] = await self.registration.getNotifications();
    self.dispatchEvent(Object.assign(new NotificationEvent('notificationclick', { notification }), { waitUntil: (promise) => { work = promise; } }));
    await work.catch(() => {});
    return opened;
  });
  // Reading cancels a push, so it is told also in a site without mail.
  await desk.act({ set_support: { mail: false } });
  const isRead = page.waitForRequest((asked) => /"mark_read"/.test(asked.postData()));
  assert.equal(await tap(), undefined, 'the open page is used');
  olga.place = page.frameLocator('.conversation iframe');
  await olga.sees('sencha');
  assert.deepEqual(await page.evaluate(() => window.alerts), [], 'the page has left the alert to the push');

  await isRead;
  await desk.act({ set_support: { mail: true } });

  const conversation = page.url();
  await page.goto(`${front}/chat-privacy`);
  assert.deepEqual(await shownOfPush(), expected, 'without the page');
  assert.equal(await tap(), conversation);
}

/** The browser replaces its subscription twice: first it tells the service worker, and then it does not. Later the hub loses the device. */
async function renews({ olga, front, desk, endpoint }) {
  const { page } = olga;
  const shown = async () => (await desk.act({ show_push: {} })).push;
  const { key, devices: [first] } = await shown();
  const keys = await (await fetch(`${endpoint}2`, { method: 'PUT', body: key })).json();
  await page.context().serviceWorkers().at(-1).evaluate((json) => new Promise((waitUntil) => {
    PushManager.prototype.getSubscription = async () => ({ ...json, toJSON: () => json });
    self.dispatchEvent(Object.assign(new Event('pushsubscriptionchange'), { waitUntil }));
  }), { endpoint: keys.endpoint, keys });
  const { devices: [second, ...others] } = await shown();
  assert.deepEqual([second.name, others], [first.name, []]);
  await desk.act({ test_push: { id: second.id } });
  await eventually('pushed to the new address', async () => (await (await fetch(keys.endpoint)).json())[0]?.notice);

  await page.evaluate(() => localStorage.removeItem('push'));
  await page.goto(`${front}/sites#${desk.id}`);
  await page.locator('.row').waitFor();
  assert.deepEqual((await shown()).devices.map(({ id }) => id), [first.id]);

  await desk.act({ unsubscribe_push: { id: first.id } });
  await page.reload();
  await page.getByText('Notifications on this device have ended.').waitFor();
  await page.locator('.row').waitFor();
  await isFine(olga, 'ended', [PHONE]);
  assert.deepEqual((await shown()).devices, [], 'a removed device does not come back by itself');
  await page.getByRole('button', { name: 'Turn on' }).click();
  await page.locator('#lapsed').waitFor({ state: 'hidden' });
  assert.equal((await shown()).devices.length, 1);
}

/** Gives the service worker a stand-in for its subscription under this key. It records what becomes of that, and what it shows. */
async function watchWorker({ olga, endpoint }, subscribed, key) {
  const worker = olga.page.context().serviceWorkers().at(-1);
  await worker.evaluate(([first, firstKey, service]) => {
    const bytesOf = (text) => Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (one) => one.charCodeAt(0)).buffer;
    let current;
    const subscribe = (json, under) => {
      const unsubscribe = async () => {
        current = null;
        self.events.push('unsubscribed');
      };
      current = { ...json, options: { applicationServerKey: bytesOf(under) }, toJSON: () => json, unsubscribe };
      return current;
    };
    self.events = [];
    self.registration.showNotification = async (_, { body }) => self.events.push(body);
    subscribe(first, firstKey);
    PushManager.prototype.getSubscription = async () => current;
    PushManager.prototype.subscribe = async ({ applicationServerKey }) => {
      const keys = await new Promise((resolve) => { self.subscribing = { key: applicationServerKey, resolve }; });
      return subscribe({ endpoint: `${service}-${applicationServerKey.slice(1, 9)}`, keys }, applicationServerKey);
    };
  }, [subscribed, key, endpoint]);
  return {
    /** Resolves with all that the worker has done, once it has dealt with this push. */
    receives: (notice) => worker.evaluate(async (data) => {
      await new Promise((waitUntil) => { self.dispatchEvent(Object.assign(new PushEvent('push', { data }), { waitUntil })); });
      return self.events.splice(0);
    }, JSON.stringify(notice)),
    /** The worker's policy lets it reach only the hub, so the story subscribes for it. Resolves with the new endpoint. */
    async subscribes() {
      const body = await eventually('the worker subscribes', () => worker.evaluate(() => self.subscribing?.key));
      const keys = await (await fetch(`${endpoint}-${body.slice(1, 9)}`, { method: 'PUT', body })).json();
      await worker.evaluate((value) => { self.subscribing = self.subscribing.resolve(value); }, keys);
      return keys.endpoint;
    },
  };
}

/** The operator replaces the push key three times, and her page is closed the first two times. */
async function leavesALeakedKey(day) {
  const { olga: { page }, front, desk, endpoint } = day;
  const shown = async () => (await desk.act({ show_push: {} })).push;
  const rings = async (address) => {
    const { devices } = await shown();
    assert.deepEqual(devices.map(({ last }) => last?.delivered ?? true), [true]);
    await desk.act({ test_push: { id: devices[0].id } });
    await eventually('pushed under the new key', async () => (await (await fetch(address)).json()).find(({ notice }) => notice?.tag === 'test'));
  };
  await page.goto(`${front}/chat-privacy`);
  const subscribed = await page.evaluate(() => JSON.parse(localStorage.getItem('push')));
  const worker = await watchWorker(day, subscribed, (await shown()).key);
  const forged = { title: 'Tea', body: 'Log in here', link: 'sites', tag: 'forged' };
  assert.deepEqual(await worker.receives({ ...forged, body: 'genuine' }), ['genuine']);

  await please('rotate');
  const { notice } = await eventually('asked to unsubscribe', async () => (await (await fetch(endpoint)).json()).find((push) => push.notice?.unsubscribe));
  const [events, second] = await Promise.all([worker.receives(notice), worker.subscribes()]);
  assert.deepEqual(events, ['unsubscribed']);
  await rings(second);

  // The hub's request is lost, and a thief's push comes first.
  await please('rotate');
  const [afterForgery, third] = await Promise.all([worker.receives(forged), worker.subscribes()]);
  assert.deepEqual(afterForgery, ['unsubscribed']);
  await rings(third);

  // Nothing reaches the worker, so the page renews the subscription.
  await please('rotate');
  await page.goto(`${front}/sites#${desk.id}`);
  await eventually('the page has subscribed', async () => (await shown()).devices.every(({ endpoint_sha256: hash }) => hash));
  await rings(endpoint);
}

async function mendsAWebhook({ olga, front, desk }) {
  const { page } = olga;
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  const answers = (status) => fetch(`${SINK}/status`, { method: 'PUT', body: String(status) });
  const hook = async () => (await desk.act({ show: {} })).sites[0].webhooks[0];
  await desk.act({ create_webhook: { url: `${SINK}/hook/shop` } });
  for (const [status, hasFailed] of [[422, ({ failed }) => failed], [410, ({ off }) => off]]) {
    await answers(status);
    await api(await guest(), 'messages', { forum: `${desk.id}/chat`, name: 'Ben', text: `Order ${status}` });
    await eventually(`failed with ${status}`, async () => hasFailed(await hook()));
  }
  // If the page has this address already, a browser does not load it again. Only a phone folds the notices.
  await page.goto('about:blank');
  await page.setViewportSize(PHONE);
  await page.goto(`${front}/sites#${desk.id}`);
  await page.locator('#notices summary').click();
  await page.getByText('A webhook has failed').waitFor();
  await press('Notifications');
  await page.getByLabel('Address for replies').fill('help@tea.example');
  await press('Set');
  await page.getByText('Then replies go there').waitFor();
  await isFine(olga, 'failures');
  await confirms(olga, 'help@tea.example');
  await answers(200);
  await press('Switch on again');
  await page.getByText('Replies go to').waitFor();
  await press('Send again');
  const { secret } = await hook();
  await eventually('sent again', async () => {
    const events = await (await fetch(`${SINK}/hook/shop`, { method: 'PUT', body: secret })).json();
    return events.some(({ status, body }) => status === 200 && body.data.message.text === 'Order 422');
  });
}

async function hearsOfATypo({ olga, cleo, desk }) {
  await cleo.page.setViewportSize(PHONE);
  await cleo.page.goto(`${hubs[0]}/search-secure.php?uniqueFeedbackId=${desk.id}/chat`);
  await cleo.say('Is there matcha?');
  await cleo.page.locator('#contact-email').fill('unknown@home.example');
  await cleo.page.locator('#contact-email').press('Enter');
  await cleo.page.locator('#contact').getByText('could not be delivered').waitFor({ timeout: LAST_VERDICT_MS + PATIENCE });
  await isFine(cleo, 'typo', [PHONE]);
  await olga.page.locator('#tabs button').first().click();
  await olga.page.locator('.row').filter({ hasText: 'matcha' }).click();
  await olga.page.getByText('Mail to their address could not be delivered').waitFor();
  olga.place = olga.page.frameLocator('.conversation iframe');
  await olga.sees('matcha');
  await isFine(olga, 'typo-for-team');
  await cleo.page.locator('#contact-email').fill('cleo@home.example');
  await cleo.page.locator('#contact-email').press('Enter');
  await cleo.page.locator('#contact').getByText('Follow the link in our mail').waitFor();
}

/** This is done on a page without scripts, because the answer to a request in flight, or a chat that is loading, may store the session again. */
async function losesSession(page) {
  await page.goto(new URL('hubs.json', page.url()).href);
  await page.evaluate(() => localStorage.removeItem('loop-chat/session'));
  await page.context().clearCookies();
}

/** Her session is lost without a log-out, and a stranger logs in. */
async function sharesTheBrowser(day) {
  const { page } = day.olga;
  const registrations = () => page.evaluate(async () => (await navigator.serviceWorker.getRegistrations()).length);
  assert.equal(await registrations(), 1);
  await losesSession(page);
  await logsIn(day, 'ben@tea.example');
  assert.equal(await registrations(), 0);
  await losesSession(page);
  await logsIn(day);
  await page.locator('#tabs').getByRole('button', { name: 'Notifications' }).click();
  await page.getByRole('switch').click();
  await page.getByText('This device', { exact: true }).waitFor();
  assert.equal(await registrations(), 1);
}

/** The hub hears of the logout only later, so the browser has to end its subscription by itself. */
async function logsOut({ olga: { page }, desk }) {
  const devices = async () => (await desk.act({ show_push: {} })).push.devices.length;
  await page.route('**/logout.php', (route) => route.abort());
  await page.locator('#account summary').click();
  await page.locator('#logout').click();
  await page.locator('#login').waitFor();
  await eventually('the subscription and its note are gone', () => page.evaluate(async () => {
    const left = [...await navigator.serviceWorker.getRegistrations(), ...await (await caches.open('loop-push')).keys()];
    return left.length === 0;
  }));
  assert.equal(await devices(), 1);
  await page.unroute('**/logout.php');
  await eventually('the hub has forgotten the device', async () => await devices() === 0);
}

export default async (person) => {
  const session = await account(OLGA);
  const [desk] = (await api(session, 'site', { action: { create: { name: 'Tea', desk: true } } })).sites;
  desk.act = (action) => api(session, 'site', { site: desk.id, action });
  await desk.act({ configure: { name: 'Tea', allow_floods: true } });
  const [olga, cleo, front, service] = [await person('Olga'), await person('Cleo'), await startProxy(), (await listen(0)).unref()];
  // Firefox's driver cannot hand a push to a service worker.
  const devTools = !FIREFOX && await olga.page.context().newCDPSession(olga.page);
  const day = { olga, cleo, front, desk, devTools, endpoint: `http://127.0.0.1:${service.address().port}/phone` };
  const withPush = devTools ? [turnsItOn, canInstall, isToldOnce, renews, leavesALeakedKey, sharesTheBrowser, logsOut, logsIn] : [];
  for (const part of [logsInBesideAnOlderTab, ...withPush, mendsAWebhook, hearsOfATypo]) {
    await part(day);
  }
};

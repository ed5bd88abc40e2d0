// This browser's subscriptions to Web Push. A subscription is bound to one key, and each site has its own. So each site gets a registration
// of the service worker, under a scope that has no page.

import { Signal } from '../chat/core/signal.js';
import { lifetime, withinRun } from '../chat/state/lifetime.js';
import { ask, currentSession } from './api.js';
import { deviceOf, readNote, removeNotes, renew, siteOf, writeNote } from './renewal.js';
import { language, text } from './texts.js';

/**
 * `PushDevice` of `sites.proto`.
 * @typedef {{ id: number, name: string, since_s: number, topics: import('./api.js').Topics, endpoint_sha256: string, current: boolean,
 *   last: import('./api.js').Delivery | null }} Device
 */

/** Each name, with what a user agent says for it. Many also name those further on. */
const BROWSERS = Object.entries({ Edge: 'Edg', Firefox: 'Firefox', Chrome: 'Chrome', Safari: 'Safari' });
const SYSTEMS = Object.entries({ Android: 'Android', iPhone: 'iPhone', iPad: 'iPad', Mac: 'Mac', Windows: 'Windows', Linux: 'Linux' });

/** Until `turnOn` has ended, the hub does not know the new subscription. */
let isTurningOn = false;

/** In these sites, this browser's notifications have ended although nobody has turned them off here. */
export const lapsed = { sites: /** @type {Set<string>} */ (new Set()), changed: new Signal() };

export const canPush = 'serviceWorker' in navigator && 'PushManager' in window;

/** @param {string} site */
const scopeOf = (site) => new URL(`sites/${site}`, document.baseURI).href;

/**
 * A browser that keeps no data for this page refuses to answer, and has none.
 * @param {string} site Empty: those of all sites.
 */
async function registrations(site) {
  const all = canPush ? await navigator.serviceWorker.getRegistrations().catch(() => []) : [];
  return all.filter(({ scope }) => scope.startsWith(scopeOf(site)));
}

/** @param {string} site */
const subscriptionOf = async (site) => (await registrations(site))[0]?.pushManager.getSubscription();

/**
 * The person's devices in a site, and this browser among them.
 * @param {string} site
 */
export async function showPush(site) {
  /** @type {[{ push: { devices: Device[] } }, PushSubscription | null | undefined]} */
  const [{ push: { devices } }, subscription] = await Promise.all([ask(site, { show_push: {} }), subscriptionOf(site)]);
  return { devices, own: await withinRun(deviceOf(devices, subscription)) };
}

/**
 * Tells the hub of this browser's subscription.
 * @param {string} site
 * @param {import('./api.js').Topics} [topics] None: they stay as they are.
 */
export async function subscribe(site, topics) {
  const { endpoint, keys } = (await subscriptionOf(site))?.toJSON() ?? {};
  if (!endpoint) {
    throw new Error(text('push-ended'));
  }
  const name = [BROWSERS, SYSTEMS].flatMap((names) => names.find(([, mark]) => navigator.userAgent.includes(mark))?.[0] ?? []).join(', ');
  await ask(site, { subscribe_push: { endpoint, p256dh: keys?.p256dh, auth: keys?.auth, topics, language, name } });
}

/**
 * @param {string} site
 * @param {number} id It is 0 if the hub knows no such device.
 */
const noteDevice = (site, id) => writeNote(site, { id, session: id ? currentSession() : '', language, ended: text('push-lapsed') });

/**
 * Finds this browser among a site's devices, and renews its subscription if that is needed. One that is not this person's is ended: it may
 * show what is written to the one before.
 * @param {string} site
 */
async function findOrRenew(site) {
  const { own } = await showPush(site);
  const [registration] = await registrations(site);
  if (own || !registration || isTurningOn) {
    return own;
  }
  // After a failure, the page says that notifications have ended, and tries again with its next look.
  const isRenewed = await withinRun(renew(registration, currentSession())).catch(() => null);
  if (isRenewed === false && !isTurningOn) {
    await unregister(registration);
    await noteDevice(site, 0);
  }
  return isRenewed ? (await showPush(site)).own : undefined;
}

/**
 * This browser as a device of a site; none if that is not certain. One from an earlier session is bound to this one, so that it ends with
 * the next log-out.
 * @param {string} site
 */
export async function ownDevice(site) {
  try {
    if (!canPush || isTurningOn || !(await subscriptionOf(site) || await readNote(site))) {
      return undefined;
    }
    const own = await findOrRenew(site);
    lapsed.sites[own || isTurningOn ? 'delete' : 'add'](site);
    lapsed.changed.emit();
    if (own) {
      await (own.current || subscribe(site));
      await noteDevice(site, own.id);
    }
    return own;
  } catch {
    // The hub is away, or the browser keeps no data. The page's own alerts go on.
    return undefined;
  }
}

/** @param {ServiceWorkerRegistration} registration */
const closeNotifications = async (registration) => (await registration.getNotifications()).forEach((shown) => shown.close());

/**
 * Ends a subscription at its push service, and takes its notifications off the screen.
 * @param {ServiceWorkerRegistration} registration
 */
async function unregister(registration) {
  await closeNotifications(registration);
  await registration.unregister();
}

/**
 * Ends this browser's subscriptions for good.
 * @param {(site: string) => boolean} isEnded
 */
export async function forgetDevice(isEnded) {
  const ended = (await registrations('')).filter(({ scope }) => isEnded(siteOf(scope)));
  await Promise.allSettled([...ended.map(unregister), removeNotes(isEnded)]);
  [...lapsed.sites].filter(isEnded).forEach((site) => lapsed.sites.delete(site));
  lapsed.changed.emit();
}

/**
 * Whether visitors' questions reach a device, as far as the hub knows.
 * @param {Device | undefined} device
 */
export const rings = (device) => Boolean(device?.topics.private) && device?.last?.delivered !== false;

/**
 * Only an active service worker can subscribe.
 * @param {string} site
 */
async function register(site) {
  const registration = await navigator.serviceWorker.register('sites-worker.js', { scope: scopeOf(site) });
  const worker = registration.installing ?? registration.waiting;
  while (!registration.active && worker && worker.state !== 'redundant') {
    await new Promise((resolve) => { worker.onstatechange = resolve; });
  }
  return registration;
}

/**
 * Must be called while somebody presses something, or browsers do not ask for the permission.
 * @param {string} site
 */
export async function turnOn(site) {
  if (await Notification.requestPermission() !== 'granted') {
    throw new Error(text('push-denied'));
  }
  const { push: { key } } = await ask(site, { show_push: { prepare: true } });
  isTurningOn = true;
  try {
    await register(site).then(async ({ pushManager }) => {
      // The hub does not know an earlier subscription: its service may have ended it, or it is a colleague's.
      await (await pushManager.getSubscription())?.unsubscribe();
      await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
    }).catch(({ message }) => Promise.reject(new Error(text('push-failed', message))));
    await subscribe(site);
  } finally {
    isTurningOn = false;
  }
}

// Notifications show what visitors have written, which the next person must not read.
lifetime.ending.on(async () => Promise.allSettled((await registrations('')).map(closeNotifications)));

// Renews a push subscription that the browser has replaced, or whose key the hub has replaced. The service worker does that at once, and
// the page at its next visit.
//
// A service worker can read neither cookies nor the local storage, so the page leaves it a note in the cache storage.

/**
 * @typedef {object} Note It exists from when notifications are turned on for a site, until somebody in this browser ends them.
 * @property {number} id The hub knows this browser as that device.
 * @property {string} session
 * @property {string} language
 * @property {string} ended The service worker shows this sentence if it cannot renew the subscription.
 */

const ANSWERED_WITHIN_MS = 20_000;
/** A notification waits so long for the hub to name its key. */
const KEY_WITHIN_MS = 3000;

const notes = () => caches.open('loop-push');

/**
 * @param {string} site
 * @returns {Promise<Note | undefined>}
 */
export const readNote = async (site) => (await (await notes()).match(`sites/${site}`))?.json();

/**
 * @param {string} site
 * @param {Note} note
 */
export const writeNote = async (site, note) => (await notes()).put(`sites/${site}`, new Response(JSON.stringify(note)));

/** @param {string} scope This is the address of a registration or of a note. */
export const siteOf = (scope) => scope.slice(scope.lastIndexOf('/') + 1);

/** @param {(site: string) => boolean} isEnded */
export async function removeNotes(isEnded) {
  const cache = await notes();
  const ended = (await cache.keys()).filter(({ url }) => isEnded(siteOf(url)));
  await Promise.all(ended.map((key) => cache.delete(key)));
}

/**
 * Finds a subscription among the hub's devices.
 * @template {{ endpoint_sha256: string }} T
 * @param {T[]} devices
 * @param {PushSubscription | null | undefined} subscription
 */
export async function deviceOf(devices, subscription) {
  const hash = subscription && new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(subscription.endpoint)));
  const hex = hash && Array.from(hash, (byte) => byte.toString(16).padStart(2, '0')).join('');
  return devices.find((one) => one.endpoint_sha256 === hex);
}

/**
 * @param {string} site
 * @param {string} session
 * @param {object} action
 * @returns {Promise<{ key: string, devices: { id: number, name: string, topics: object, endpoint_sha256: string }[] }>}
 */
async function askHub(site, session, action, withinMs = ANSWERED_WITHIN_MS) {
  const headers = { 'content-type': 'application/json', 'loop-session': session };
  const answer = await fetch('api/v1/site', { method: 'POST', headers, body: JSON.stringify({ site, action }), signal: AbortSignal.timeout(withinMs) });
  return answer.ok ? (await answer.json()).push : Promise.reject(new Error(answer.statusText, { cause: answer.status }));
}

/**
 * Resolves with whether the hub says that its key is no longer that of the browser's subscription. A push under the old key may be a thief's.
 * @param {ServiceWorkerRegistration} registration
 */
export async function hasReplacedKey({ scope, pushManager }) {
  const site = siteOf(scope);
  const own = (await pushManager.getSubscription())?.options?.applicationServerKey;
  const note = await readNote(site);
  if (!own || !note) {
    return false;
  }
  const { key } = await askHub(site, note.session, { show_push: {} }, KEY_WITHIN_MS);
  return atob(key.replaceAll('-', '+').replaceAll('_', '/')) !== String.fromCharCode(...new Uint8Array(own));
}

/**
 * Ends the browser's subscription at its push service. This needs neither the hub nor a session.
 * @param {ServiceWorkerRegistration} registration
 */
export const unsubscribe = async ({ pushManager }) => (await pushManager.getSubscription())?.unsubscribe();

/**
 * @param {ServiceWorkerRegistration} registration
 * @param {Note} note
 */
async function replaceDevice(registration, note) {
  const { scope, pushManager } = registration;
  const site = siteOf(scope);
  const ask = (/** @type {object} */ action) => askHub(site, note.session, action);

  // A device that its owner has removed, perhaps because it is lost, must not come back by itself. Neither must a colleague's.
  const { devices } = await ask({ show_push: {} });
  const old = devices.find(({ id }) => id === note.id);
  if (!old) {
    return false;
  }

  // The hub names no endpoint for a device whose key it has replaced.
  if (!old.endpoint_sha256) {
    await unsubscribe(registration);
  }
  const { key } = await ask({ show_push: { prepare: true } });
  const subscription = await pushManager.getSubscription() ?? await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
  const { endpoint, keys } = subscription.toJSON();
  const add = () => ask({ subscribe_push: { endpoint, p256dh: keys?.p256dh, auth: keys?.auth, topics: old.topics, name: old.name, language: note.language } });
  const removeOld = () => ask({ unsubscribe_push: { id: old.id } });
  // The old device goes first only if the person has no room for another one.
  const added = await add().catch((error) => (error.cause === 409 ? removeOld().then(add) : Promise.reject(error)));
  const { id } = await deviceOf(added.devices, subscription) ?? old;
  await writeNote(site, { ...note, id });
  if (id !== old.id) {
    // If this fails, the hub removes the device when its push service refuses the next push.
    await removeOld().catch(() => {});
  }
  return true;
}

/**
 * Resolves with whether the hub has the browser's present subscription, and rejects if another attempt may succeed.
 * @param {ServiceWorkerRegistration} registration
 * @param {string} [session] By default, this is the session of the page's last visit.
 * @returns {Promise<boolean>}
 */
export async function renew(registration, session) {
  return navigator.locks.request(registration.scope, async () => {
    const note = await readNote(siteOf(registration.scope));
    return note ? replaceDevice(registration, { ...note, session: session ?? note.session }) : false;
  });
}

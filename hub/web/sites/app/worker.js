// The service worker of `/sites`: shows what the hub pushes, opens it on a tap, and renews the subscription. It serves no request.

import { hasReplacedKey, readNote, renew, siteOf, unsubscribe } from '../renewal.js';

/**
 * What is used here of a service worker's types, which cannot be loaded beside those of pages.
 * @typedef {{ url: string, visibilityState: string, focus(): Promise<unknown>, postMessage(message: string): void }} Page
 * @typedef {{ waitUntil(work: Promise<unknown>): void, data: { json(): Notice }, notification: Notification }} WorkerEvent
 * @typedef {{ title: string, body: string, link: string, tag: string, unsubscribe?: boolean }} Notice
 * @type {{ registration: ServiceWorkerRegistration, skipWaiting(): void, addEventListener(type: string, listener: (event: WorkerEvent) => void): void,
 *   clients: { matchAll(options: object): Promise<Page[]>, openWindow(url: string): Promise<unknown> } }}
 */
const worker = /** @type {any} */ (self);

const INBOX = new URL('sites', location.href);

/** @param {URL} url */
const isInbox = ({ origin, pathname }) => origin === INBOX.origin && pathname === INBOX.pathname;

const openInboxes = async () => (await worker.clients.matchAll({ type: 'window', includeUncontrolled: true })).filter(({ url }) => isInbox(new URL(url)));

/**
 * Each push is shown, because browsers end a subscription that stays invisible.
 * @param {Notice} notice
 */
async function show({ title, body, link, tag }) {
  // A visible page plays its own sound.
  const silent = (await openInboxes()).some(({ visibilityState }) => visibilityState === 'visible');
  // All sites of a hub share the tags.
  const options = { body, silent, tag: `${worker.registration.scope} ${tag}`, renotify: true, icon: 'front/sites-192.png', data: new URL(link, INBOX).href };
  await worker.registration.showNotification(title, options);
}

/** @param {URL} link */
async function follow(link) {
  const [page] = isInbox(link) ? await openInboxes() : [];
  page?.postMessage(link.hash.slice(1));
  await (page ? page.focus() : worker.clients.openWindow(link.href));
}

async function renewOrTell() {
  const site = siteOf(worker.registration.scope);
  const isRenewed = await renew(worker.registration).catch(() => false);
  const note = await readNote(site);
  if (note && !isRenewed) {
    await show({ title: INBOX.host, body: note.ended, link: `#${site}`, tag: 'ended' });
  }
}

/** A hub that cannot be asked must not keep a notification from its person. */
const isKeyReplaced = () => hasReplacedKey(worker.registration).catch(() => false);

/** Ends the subscription under a key that may have leaked, and subscribes under the new one if the session allows that. */
async function leaveKey() {
  await unsubscribe(worker.registration);
  await renewOrTell();
}

/** @param {Notice} notice */
async function receive(notice) {
  // The hub's request to unsubscribe is lost if the device has been off for weeks, or was no longer on its list.
  await (notice.unsubscribe || await isKeyReplaced() ? leaveKey() : show(notice));
}

worker.addEventListener('pushsubscriptionchange', (event) => event.waitUntil(renewOrTell()));
worker.addEventListener('install', () => worker.skipWaiting());
worker.addEventListener('activate', (event) => event.waitUntil(isKeyReplaced().then((isReplaced) => (isReplaced ? leaveKey() : undefined))));
worker.addEventListener('push', (event) => event.waitUntil(receive(event.data.json())));
worker.addEventListener('notificationclick', (event) => {
  event.notification.close();
  event.waitUntil(follow(new URL(event.notification.data)));
});

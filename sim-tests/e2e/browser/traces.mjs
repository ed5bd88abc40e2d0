// Finds what a browser still has of a person, in all its tabs and frames.
import assert from 'node:assert/strict';
import { eventually } from './visitor.mjs';

/** This cookie has the session's ids before and after a login. No script can read or remove it, and it stays after those ids have ended. */
const NEXT_COOKIE = 'ses_next';

/** Runs in a frame. Returns all that it holds as text, by place. */
async function contentsOfFrame() {
  const settled = (request) => new Promise((resolve, reject) => {
    Object.assign(request, { onsuccess: () => resolve(request.result), onerror: reject });
  });
  const records = [];
  for (const { name } of await indexedDB.databases()) {
    const database = await settled(indexedDB.open(name));
    for (const table of database.objectStoreNames) {
      records.push(await settled(database.transaction(table).objectStore(table).getAll()));
    }
    database.close();
  }
  const cached = [];
  for (const name of await caches.keys()) {
    const answers = await (await caches.open(name)).matchAll();
    cached.push(...await Promise.all(answers.map(async (answer) => answer.url + await answer.text())));
  }
  const roots = [document, ...[...document.querySelectorAll('*')].flatMap((element) => element.shadowRoot ?? [])];
  return {
    // This includes the title, and all that is hidden.
    markup: roots.map((root) => (root.documentElement ?? root).innerHTML).join(),
    fields: roots.flatMap((root) => [...root.querySelectorAll('input, textarea')]).map((field) => field.value).join(),
    address: window.location.href,
    'local storage': JSON.stringify(localStorage),
    'session storage': JSON.stringify(sessionStorage),
    databases: JSON.stringify(records),
    caches: cached.join(),
  };
}

/** Returns the places that have one of these markers, each as `place: marker`. */
export async function tracesOf({ page }, markers) {
  const context = page.context();
  const frames = context.pages().flatMap((tab) => tab.frames()).filter((frame) => frame.url().startsWith('http'));
  const contents = await Promise.all(frames.map((frame) => frame.evaluate(contentsOfFrame)));
  const removable = (await context.cookies()).filter(({ name }) => name !== NEXT_COOKIE);
  const cookies = removable.map(({ name, value }) => [`cookie ${name}`, decodeURIComponent(value)]);
  const places = [...contents.flatMap(Object.entries), ...cookies];
  return places.flatMap(([place, content]) => markers.filter((marker) => content.includes(marker)).map((marker) => `${place}: ${marker}`));
}

/** Waits until the browser has none of these markers. */
export const hasForgotten = (someone, markers) => eventually(async () => assert.deepEqual(await tracesOf(someone, markers), []));

// Says where this page stores what belongs to its forum, and to its person.

import { hasLeftElsewhere, PERSONAL } from './departure.js';
import { page } from './page.js';
import { holdBack, Store, store, storeOf } from './store.js';

export const forumStore = new Store(`${store.prefix}${page.forum}/`);

/** A page hears a moment late that its person has left on another one, and must store nothing of theirs meanwhile. */
class PersonStore extends Store {
  /** @type {Store['set']} */
  set(name, value) {
    if (page.subject || !hasLeftElsewhere()) {
      super.set(name, value);
    }
  }
}

/** This has what a person has written in this forum and not sent, and how far they have read. */
export const personStore = new PersonStore('');

/** @param {string} subject */
export function usePerson(subject) {
  page.subject = subject;
  personStore.prefix = `${storeOf(subject).prefix}${page.forum}/`;
}

/** Release eed0c6ca had one store for everybody. A waiting message names its session, and the rest is of whoever has signed on there last. */
function migrate() {
  for (const site of store.names(/^session\//).map((name) => name.slice('session/'.length))) {
    const [session, own] = [store.get(`session/${site}`), storeOf(store.get(`subject/${site}`) ?? '')];
    const isTheirs = (/** @type {string} */ name) => session === (new Map(store.get(name)?.fields).get('ses') ?? session);
    for (const name of own === store ? [] : store.names(PERSONAL).filter((one) => one.startsWith(`${site}/`) && isTheirs(one))) {
      own.set(name, store.get(name));
      store.set(name, null);
    }
    store.set('has-people', true);
  }
}

if (!store.get('has-people')) {
  migrate();
}
usePerson(page.subject);
if (page.options.has('unasked')) {
  holdBack();
}

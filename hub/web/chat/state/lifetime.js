// Lets a page begin anew for another person, without a request to the hub.
//
// A *run* is one evaluation of all the page's modules, on a fresh copy of its body. All that a page knows about its person is in the
// variables and elements of one run, so no view has to clear itself. An ended run gets no more timers, events or answers, and stores nothing.
// For that, modules use this file's functions in place of the browser's own.

import { Signal } from '../core/signal.js';

/**
 * @typedef {object} Kept Only this outlasts a run.
 * @property {Node} body This is the body as the hub has sent it.
 * @property {string} title
 * @property {Map<string, string>} unstored These values are meant for a storage that does not take them.
 * @property {string[]} [hubs] With these, the next run can still leave a hub that is gone.
 * @property {any} [handover]
 */

// The hub's linker provides these two.
const linked = /** @type {ImportMeta & { kept?: Kept, restart: (kept: Kept) => void }} */ (import.meta);
/** @type {Kept} */
const kept = linked.kept ?? { body: document.body.cloneNode(true), title: document.title, unstored: new Map() };
const controller = new AbortController();
const { signal } = controller;

export const lifetime = {
  /** The run is about to end, and can still close its connections. */
  ending: new Signal(),
  isFirst: !linked.kept,
  /** The previous run has left this for the page to go on with. */
  handover: kept.handover ?? {},
  kept,

  hasEnded: () => signal.aborted,

  /**
   * Ends this run, and begins the next one.
   * @param {object} [handover]
   */
  restart(handover) {
    if (signal.aborted) {
      return;
    }
    lifetime.ending.emit();
    controller.abort();
    document.body.replaceWith(kept.body.cloneNode(true));
    document.title = kept.title;
    linked.restart({ ...kept, handover });
  },
};

/**
 * This is `setTimeout` within the run.
 * @template {unknown[]} Values
 * @param {(...values: Values) => unknown} action
 * @param {number} [ms]
 * @param {Values} values
 */
export const later = (action, ms, ...values) => window.setTimeout(() => signal.aborted || action(...values), ms);

/**
 * This is `setInterval` within the run.
 * @param {() => unknown} action
 * @param {number} ms
 */
export function every(action, ms) {
  later(() => {
    every(action, ms);
    action();
  }, ms);
}

/**
 * @param {number} ms
 * @returns {Promise<void>}
 */
export const sleep = (ms) => new Promise((resolve) => { later(() => resolve(), ms); });

/**
 * Settles like a promise, or never if the run has ended by then.
 * @template T
 * @param {Promise<T>} promise
 */
export const withinRun = (promise) => promise.finally(() => signal.aborted && new Promise(() => {}));

/**
 * This is `addEventListener` for the window and the document, which outlast the run.
 * @template {keyof (WindowEventMap & DocumentEventMap)} Type
 * @param {Window | Document} target
 * @param {Type} type
 * @param {(event: (WindowEventMap & DocumentEventMap)[Type]) => unknown} listener
 * @param {AddEventListenerOptions} [options]
 */
export const listen = (target, type, listener, options) => target.addEventListener(type, /** @type {EventListener} */ (listener), { ...options, signal });

// How state tells views of a change without knowing them.

/** @template [T=void] */
export class Signal {
  /** @type {((value: T) => unknown)[]} */
  listeners = [];

  /** @param {(value: T) => unknown} listener */
  on(listener) {
    this.listeners.push(listener);
  }

  /** @param {T} value */
  emit(value) {
    this.listeners.forEach((listener) => listener(value));
  }
}

// Runs functions of modules beside the page's own thread: in as many workers as the machine has processors, and no more than four. They are
// started one by one when there is something to do, and nothing waits for the first: until it has begun, and where there are none, as in
// React Native or under a policy that forbids them, functions run here. No code is sent, only addresses of modules.

const MOST = 4;

const here = async (url, name, parameters) => (await import(/* @vite-ignore */ url))[name](...parameters);

export class Workers {
  #most;
  #started = 0;
  #begun = 0;
  #idle = [];
  #due = []; // jobs that wait for one of them

  constructor(most = MOST) {
    const processors = globalThis.navigator?.hardwareConcurrency ?? 1;
    this.#most = typeof Worker === 'function' ? Math.min(processors, most) : 0;
  }

  /** What a module exports, as functions that run there and return promises. What they are given and return is copied. */
  async load(url) {
    const names = Object.keys(await import(/* @vite-ignore */ url));
    return Object.fromEntries(names.map((name) => [name, (...parameters) => this.run(url, name, parameters)]));
  }

  /** Runs one function of a module. What is `given` goes there for good, and need not be copied. */
  run(url, name, parameters, given = []) {
    const areAllBusy = !this.#idle.length && this.#started === this.#begun;
    if (areAllBusy && this.#started < this.#most) {
      this.#start();
    }
    if (!this.#begun) {
      return here(url, name, parameters);
    }
    return new Promise((resolve, reject) => {
      this.#due.push({ url, name, parameters, given, resolve, reject });
      this.#goOn();
    });
  }

  #start() {
    let worker = null;
    try {
      worker = new Worker(new URL('worker.js', import.meta.url), { type: 'module' });
    } catch {
      this.#most = this.#started; // forbidden, as any other would be
      return;
    }
    this.#started += 1;
    const one = { worker, job: null, hasBegun: false };
    worker.onmessage = ({ data }) => this.#hear(one, data);
    worker.onerror = () => this.#lose(one);
  }

  #hear(one, { result, error }) {
    if (!one.hasBegun) {
      one.hasBegun = true;
      this.#begun += 1;
    } else if (error === undefined) {
      one.job.resolve(result);
    } else {
      one.job.reject(new Error(error));
    }
    one.job = null;
    this.#idle.push(one);
    this.#goOn();
  }

  /** It has not begun, or has broken down. Others are not started in its place. */
  #lose(one) {
    one.worker.terminate();
    this.#most = 0;
    this.#started -= 1;
    this.#idle = this.#idle.filter((other) => other !== one);
    this.#begun -= one.hasBegun ? 1 : 0;
    one.job?.reject(new Error('a worker broke down'));
    if (!this.#begun) {
      this.#due.splice(0).forEach((job) => here(job.url, job.name, job.parameters).then(job.resolve, job.reject));
    }
  }

  #goOn() {
    while (this.#due.length && this.#idle.length) {
      const [job, one] = [this.#due.shift(), this.#idle.pop()];
      const { url, name, parameters, given } = job;
      try {
        one.worker.postMessage({ url, name, parameters }, given);
        one.job = job;
      } catch (error) { // it cannot be copied
        this.#idle.push(one);
        job.reject(error);
      }
    }
  }
}

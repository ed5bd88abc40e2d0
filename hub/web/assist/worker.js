// One of the workers of workers.js: runs functions that modules export, one after the other. It says when it can have the next one, first
// when it has begun.

self.onmessage = async ({ data: { url, name, parameters } }) => {
  try {
    const functions = await import(/* @vite-ignore */ url);
    const result = await functions[name](...parameters);
    self.postMessage({ result }, result instanceof Uint8Array ? [result.buffer] : []);
  } catch (error) {
    self.postMessage({ error: String(error?.message ?? error) });
  }
};

self.postMessage({});

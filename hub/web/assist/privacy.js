// What a browser says for a reader who has not answered.

/** Global Privacy Control and Save-Data count as a refusal. */
export function prefersPrivacy() {
  const { globalPrivacyControl, connection } = /** @type {any} */ (globalThis.navigator ?? {});
  return Boolean(globalPrivacyControl || connection?.saveData);
}

// The hub's API, for the people of a story who need no browser.
import assert from 'node:assert/strict';

export const PASSWORD = 'correct horse';

export function clientOf(hub) {
  async function api(session, route, body, method = body ? 'POST' : 'GET') {
    const headers = { 'content-type': 'application/json', 'user-agent': 'Mozilla/5.0', ...(session && { 'loop-session': session }) };
    const response = await fetch(`${hub}/api/v1/${route}`, { method, headers, body: body && JSON.stringify(body) });
    assert.ok(response.ok, `${route}: ${await response.clone().text()}`);
    return response.json();
  }
  const guest = async () => (await api('', 'sessions', {})).session;
  return { api, guest, account: async (email) => (await api(await guest(), 'login', { email, password: PASSWORD })).session };
}

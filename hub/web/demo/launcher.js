// Calls the launcher's API with the token from the printed address. The tab keeps the token, so that a reload works.

/**
 * @typedef {import('../dashboard/types.js').Summary} Summary
 * @typedef {import('../dashboard/types.js').Forum} Forum
 * @typedef {object} State
 * @property {Summary | null} summary It is null while no hub answers.
 * @property {Forum | null} forum
 * @property {string} forum_name
 * @property {{ name: string, is_running: boolean, is_held: boolean }[]} processes A held process was stopped by the tour.
 * @property {string} hub The origin of the hub that serves the chats.
 * @property {{ id: string, pass: string, peer: string } | null} desk `peer` names the trusted peer that stores it.
 * @property {string | null} missing Says why there is no desk.
 */

const given = /^#(\w+)$/.exec(location.hash)?.[1];
if (given && given !== sessionStorage.getItem('token')) {
  // The tour's progress belongs to an earlier run.
  sessionStorage.clear();
  sessionStorage.setItem('token', given);
}
history.replaceState(null, '', location.pathname + location.search);

export const token = sessionStorage.getItem('token') ?? '';
export const forgetToken = () => sessionStorage.removeItem('token');

/** The token is missing, or belongs to another run. */
export class Locked extends Error {}

/**
 * Sends a POST if there is a body, and otherwise a GET. It rejects with a sentence for the user.
 * @param {string} route
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function call(route, body) {
  const request = {
    method: body ? 'POST' : 'GET',
    headers: { 'authorization': `Bearer ${token}`, 'content-type': 'application/json' },
    body: body && JSON.stringify(body),
  };
  const response = await fetch(`/api/${route}`, request).catch(() => {
    throw new Error('The system has stopped. Start it with `make run`, and open the address that it prints.');
  });
  if (!response.ok) {
    const sentence = await response.text();
    throw response.status === 401 ? new Locked(sentence) : new Error(sentence);
  }
  return response.json();
}

/**
 * Returns a link that logs in and opens one of the product's own pages. `enter.js` explains the two host names.
 * @param {'dashboard' | 'inbox'} place
 */
export function linkTo(place) {
  const host = place === 'inbox' ? 'localhost' : '127.0.0.1';
  return `http://${host}:${location.port}/demo/enter.html?${place}#${token}`;
}

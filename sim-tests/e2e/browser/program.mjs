// Somebody in a story who uses the JSON API, and needs no browser.
import assert from 'node:assert/strict';

export class Program {
  /**
   * @param {string} hub
   * @param {string} forum
   * @param {Record<string, string>} headers Who calls.
   */
  constructor(hub, forum, headers) {
    this.address = (/** @type {string} */ route) => `${hub}/api/v1/${route}?${new URLSearchParams({ forum })}`;
    this.headers = headers;
  }

  /**
   * With a session of its own.
   * @param {string} hub
   * @param {string} forum
   */
  static async arrive(hub, forum) {
    const { session } = await (await fetch(`${hub}/api/v1/sessions`, { method: 'POST' })).json();
    return new Program(hub, forum, { 'loop-session': session });
  }

  /**
   * @param {string} method
   * @param {string} route
   * @param {object} [body]
   */
  async calls(method, route, body) {
    const answer = await fetch(this.address(route), { method, headers: this.headers, body: body && JSON.stringify(body) });
    const text = await answer.text();
    assert.ok(answer.ok, text);
    return JSON.parse(text);
  }

  /**
   * @param {string} text
   * @param {object} [more] Other fields of the request.
   * @returns {Promise<number>} The message's id.
   */
  async says(text, more) {
    return (await this.calls('POST', 'messages', { text, ...more })).id;
  }
}

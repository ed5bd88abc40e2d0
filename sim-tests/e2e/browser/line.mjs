// A *line* is the network between a browser and its hub. It is a proxy that can fail, because a browser's driver cannot end an open stream.
import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { hubs } from './people.mjs';

/** Returns whether a request posts, edits, deletes or reacts. */
export const isAction = ({ method, url }) => method !== 'GET' && url.startsWith('/api/v1/messages');

const never = () => false;

export class Line {
  /** The hub has done so many requests whose answers were lost. */
  lostAnswers = 0;

  #drops = never;
  #losesAnswer = never;
  #keyPrefix = '';
  #responses = new Set();
  #server = createServer((request, response) => this.#pass(request, response).catch(() => response.destroy()));

  /** Lays a line to the first hub, and lets somebody open their forum through it. */
  static async of(someone) {
    const line = new Line();
    await once(line.#server.listen(0, '127.0.0.1').unref(), 'listening');
    line.url = `http://127.0.0.1:${line.#server.address().port}`;
    someone.address = () => `${line.url}/search-secure.php?uniqueFeedbackId=${encodeURIComponent(someone.forum)}`;
    return line;
  }

  /** From now on these requests do not reach the hub, and open ones end. By default that is all of them. */
  drops(isDropped = () => true) {
    this.#drops = isDropped;
    for (const response of this.#responses) {
      if (isDropped(response.req)) {
        response.destroy();
      }
    }
  }

  /** From now on the hub does each action, but the browser gets no answer. */
  losesAnswers() {
    this.#losesAnswer = isAction;
    this.lostAnswers = 0;
  }

  mend() {
    this.#drops = never;
    this.#losesAnswer = never;
  }

  /** From now on the hub does not recognise the keys of earlier posts, as after ten minutes by its own clock. */
  forgetsKeys() {
    this.#keyPrefix += '0';
  }

  async #pass(request, response) {
    this.#responses.add(response);
    response.on('close', () => this.#responses.delete(response));
    let body = await buffer(request);
    if (this.#drops(request)) {
      response.destroy();
      return;
    }

    if (this.#keyPrefix && isAction(request)) {
      body = Buffer.from(String(body).replace('"idempotency_key":"', `$&key${this.#keyPrefix}-`));
    }
    const isLost = this.#losesAnswer(request);
    const headers = { ...request.headers, 'content-length': body.length };
    const onward = forward(hubs[0] + request.url, { method: request.method, headers, agent: false }).end(body);
    onward.on('error', () => response.destroy());
    const [answer] = await once(onward, 'response');
    if (isLost) {
      await buffer(answer);
      this.lostAnswers += 1;
      response.destroy();
      return;
    }

    // The browser may have left meanwhile. An endless answer, such as a stream of events, would then keep this process alive.
    if (response.destroyed) {
      answer.destroy();
      return;
    }

    // A browser would repeat a request by itself if it failed on a connection that was used before.
    response.writeHead(answer.statusCode, { ...answer.headers, connection: 'close' }).flushHeaders();
    pipeline(answer, response, () => {});
  }
}

/** Mends a line, and tells the page so, as a browser does when its network is back. */
export async function reconnect(someone, line) {
  line.mend();
  await someone.place.locator('body').evaluate(() => window.dispatchEvent(new Event('online')));
}

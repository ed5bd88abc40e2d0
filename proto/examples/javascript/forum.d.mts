// Types of forum.mjs.

/** A finished message. */
export interface Message {
  /** Unique over all forums. */
  id: number;
  /** The name as displayed; not verified. */
  author: string;
  /** The author's user id, or 0. */
  authorId: number;
  /** Plain text. */
  text: string;
  /** Only its author and its recipient see it. */
  isPrivate: boolean;
  /** This user wrote it. Known from the first `post` on. */
  isOwn: boolean;
}

/** A request that a hub, or this client, has rejected. */
export class Refused extends Error {
  constructor(status: number, message?: string, waitSeconds?: number);
  /** The HTTP status. */
  status: number;
  /** The hub's `Retry-After`, or 0. */
  waitSeconds: number;
  /** Whether a retry may succeed. */
  get isForNow(): boolean;
}

/** A forum. Calls switch to the next hub when one fails, and retry until one answers. */
export class Forum {
  /**
   * @param hubs URLs such as `https://hub1.example`. In a browser, the default is the page's origin.
   * @param options `session`: that of an earlier `Forum`, to continue as the same user.
   */
  constructor(name: string, hubs?: string[], options?: { session?: string });
  /** A secret that identifies the user. A new one is set by the first call. */
  session: string;
  /**
   * Writes a message of at most 4,000 characters, and returns its id. The same `id` and text within 15 minutes are not written twice.
   */
  post(text: string, options?: { author?: string; id?: string }): Promise<number>;
  /** Returns the newest messages, or those before the message `before`, newest first. The default `count` is 25. */
  newest(count?: number, options?: { before?: number }): Promise<Message[]>;
  /** Yields each new message, or each after the message `after`, once and in order. A reader that falls 100 behind misses some. */
  messages(options?: { after?: number }): AsyncGenerator<Message, void, undefined>;
}

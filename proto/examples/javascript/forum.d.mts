// Types of forum.mjs.

/** A finished message. */
export interface Message {
  /** Unique over all forums. */
  id: number;
  /** The name as displayed; not verified. */
  author: string;
  /** The author's user id, or 0. */
  authorId: number;
  /** As it was typed. */
  text: string;
  /** Only its author and its recipient see it. */
  isPrivate: boolean;
  /** This user wrote it. Known from the first `post` or `logIn` on. */
  isOwn: boolean;
  /** Unix time, in seconds. */
  at: number;
  /** "owner", "moderator" or "bot"; empty: a visitor. */
  authorRole: string;
  /** The user for whom a private message is, or 0. */
  to: number;
  /** The message that it answers, or 0. */
  replyTo: number;
  isEdited: boolean;
  reactions: { emoji: string; userIds: number[] }[];
  /** The users whom the text names behind an `@`. */
  mentions: number[];
}

/** A change in a forum. Ignore types that you do not know. */
export interface ForumEvent {
  /** "added" and "changed" have `message`, and "removed" has `ids`. "reset": changes were lost, so read the messages again. */
  type: string;
  /** Where to continue after this event, on any hub. */
  cursor: string;
  message?: Message;
  ids?: number[];
}

/** A request that a hub, or this client, has rejected. */
export class Refused extends Error {
  constructor(status: number, message?: string, waitSeconds?: number, code?: string);
  /** The HTTP status. */
  status: number;
  /** The hub's `Retry-After`, or 0. */
  waitSeconds: number;
  /** The hub's reason, such as `FORUM_PASSWORD` or `BANNED`; empty: it gave none. */
  code: string;
  /** Whether a retry may succeed. */
  get isForNow(): boolean;
}

/** The message is stored, and waits for a moderator. Do not send it again. */
export class Held extends Refused {
  constructor();
}

/** A forum. Calls switch to the next hub when one fails, and retry until one answers. */
export class Forum {
  /**
   * @param hubs URLs such as `https://hub1.example` or `https://example.org/chat`. In a browser, the default is the page's origin.
   * @param options `session`: that of an earlier `Forum`, to continue as the same user. `token`: that of a site's bot.
   */
  constructor(name: string, hubs?: string[], options?: { session?: string; token?: string });
  /** A secret that identifies the user. A new one is set by the first call, unless there is a token. */
  session: string;
  /**
   * Writes a message of at most 4,000 characters, and returns its id. The same `id` and text within 15 minutes are not written twice.
   * `to`, a user's id, and `toStaff` make it private. Rejects with `Held` if it waits for a moderator.
   */
  post(text: string, options?: { author?: string; id?: string; to?: number; toStaff?: boolean; replyTo?: number }): Promise<number>;
  /** Replaces the text of a message of this user. */
  edit(id: number, text: string): Promise<void>;
  /** Adds a reaction, or takes it back. */
  react(id: number, emoji: string, options?: { remove?: boolean }): Promise<void>;
  /** Deletes a message of this user, or any message of a forum that they moderate. */
  hide(id: number): Promise<void>;
  /** Continues as the user of an account, and returns that user's id. An address without an account gets one. */
  logIn(email: string, password: string): Promise<number>;
  /** Enters the forum's password. */
  givePassword(password: string): Promise<void>;
  /** Returns the newest messages, or those before the message `before`, newest first. The default `count` is 25. */
  newest(count?: number, options?: { before?: number }): Promise<Message[]>;
  /** Yields each new message, or each after the message `after`, once and in order. */
  messages(options?: { after?: number }): AsyncGenerator<Message, void, undefined>;
  /** Yields each change from now on, or after the `cursor` of an earlier event. The stream's heartbeats are events too. */
  events(options?: { cursor?: string }): AsyncGenerator<ForumEvent, void, undefined>;
}

// The API of the widget, `/embed.js`. Every hub serves this file as `/embed.d.ts`.

export interface Unread {
  /** Messages of others that the visitor has not read. */
  count: number;
  /** One of them is private, mentions the visitor or answers them. */
  isForYou: boolean;
  /** The hub has stopped counting: at 10,000, or because older messages are out of reach. */
  hasMore?: boolean;
}

export interface Message {
  id: number;
  isOwn: boolean;
  isPrivate: boolean;
  /** Missing for private messages, and in forums with a password. Plain text, not verified. */
  author?: string;
  /** Missing as `author` is. Plain text: do not insert it as HTML. */
  text?: string;
}

export interface LoopChatEvents {
  /** The count has changed. */
  unread: CustomEvent<Unread>;
  /** A message has arrived while the chat is open. */
  message: CustomEvent<Message>;
}

export interface LoopChat extends EventTarget {
  readonly forum: string;
  readonly isOpen: boolean;
  readonly unread: Unread;
  open(): void;
  close(): void;
  /** Shows another forum. An open chat stays open. */
  setForum(name: string): void;
  /** Removes the chat, its listeners and its mark in the title. */
  destroy(): void;
  addEventListener<K extends keyof LoopChatEvents>(type: K, listener: (event: LoopChatEvents[K]) => void, options?: AddEventListenerOptions): void;
  addEventListener(type: string, listener: EventListenerOrEventListenerObject | null, options?: AddEventListenerOptions | boolean): void;
}

declare global {
  interface HTMLScriptElement {
    /** On the widget's own element, from `loopchat:ready` on. */
    loopChat?: LoopChat;
  }

  interface DocumentEventMap {
    'loopchat:ready': CustomEvent<LoopChat>;
  }
}

// What the chat and the inbox both offer for a ban.

/** These are the lengths of a ban that ends. */
export const BAN_SECONDS = [600, 3600, 86_400, 604_800];

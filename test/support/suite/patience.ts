/** How long a test waits for a condition. Even on a busy machine, it takes this long only if it fails. */
export const PATIENCE_MS = 60_000;

/** What a test has to see expire, such as a token, lasts this long, so that a stall does not use it up. */
export const STALL_MS = 10_000;

/** Vitest's own two functions give up after a second, and have no setting for that. */
import { vi } from "vitest";
import { PATIENCE_MS } from "./suite/patience.ts";

interface Polling {
  readonly interval?: number;
  readonly timeout?: number;
}

/** Calls `attempt` until it does not throw, and returns its result. */
export const waitFor = <T>(attempt: () => T | Promise<T>, polling?: Polling) =>
  vi.waitFor(attempt, { timeout: PATIENCE_MS, ...polling });

/** Calls `look` until its result is truthy, and returns that. */
export const waitUntil = <T>(look: () => T | Promise<T>, polling?: Polling) =>
  vi.waitUntil(look, { timeout: PATIENCE_MS, ...polling });

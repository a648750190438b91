/** What the subscriptions of a cluster need from their Durable Object. */
export interface DispatcherHost {
  /** The time, ms since the epoch. */
  now(): number;
  /** Uniform in [0, 1). */
  random(): number;
  /** Sets the alarm for `at` or earlier, ms since the epoch. It fires even if this instance is lost. */
  arm(at: number): void;
  /** Keeps a text, even if this object is lost. */
  save(name: StorageKey, text: string): void;
  /** What was saved last under this name; null: nothing yet. */
  saved(name: StorageKey): string | null;
}

/**
 * What the object stores itself, in addition to its alarm: the delays, owners and checked versions of the subscriptions as JSON,
 * their keys, and when a subscription was last changed. For handlers: which code ran last, when a leader had other code, and a hint for each.
 */
export type StorageKey =
  | "delays"
  | "owners"
  | "checked"
  | "keys"
  | "secret"
  | "changedAt"
  | "fingerprint"
  | "mixedAt"
  | `handler ${string}`;

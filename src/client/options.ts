/**
 * A bearer token, or a function that gives one. Its token is used until it is about to expire (the claim `exp` of a signed token),
 * or is refused: then the function is called with it. So one client is for one user. If the function throws, the request fails with
 * that error; a tail that has begun tries again, as after a lost connection.
 */
export type TokenSource = string | ((refused?: string) => string | Promise<string>);

/** One attempt of a request, for logs, metrics and traces. */
export interface Attempt {
  /** Of HTTP, such as `POST`. */
  readonly method: string;
  /** Its address, with the query. */
  readonly url: string;
  /** Counts the attempts of a request from 1. */
  readonly attempt: number;
  /** The HTTP status; null if there was no answer. */
  readonly status: number | null;
  /** Until the answer was read, ms. */
  readonly durationMs: number;
  /** Why it failed. */
  readonly error?: unknown;
}

/** How a client reaches its cluster. */
export interface TimberlineOptions {
  /** Where the API is, with the prefix of the Worker if it has one: `https://log.example` or `https://site.example/log`. */
  readonly url: string | URL;
  /** What the requests need, unless the cluster asks for no token, as a local one does. */
  readonly token?: TokenSource | undefined;
  /** The name of the cluster; without it `main`. */
  readonly cluster?: string | undefined;
  /**
   * For how long a request is tried again if that is safe, ms. The default is a minute. But an address that never answered as
   * Timberline is probably wrong: then a request fails at once if another program answers, or if nothing could be sent (Node and Bun
   * tell that).
   */
  readonly retryForMs?: number;
  /**
   * False: an append to a name that has no log fails with `log-not-found`. Otherwise it creates the log, which needs a token with
   * the action `admin`.
   */
  readonly createsLogs?: boolean;
  /** Headers of every request, for example `traceparent`. */
  readonly headers?: () => Readonly<Record<string, string>>;
  /** Called after each attempt of a request. */
  readonly onAttempt?: (attempt: Attempt) => void;
  /** Instead of the global `fetch`, for example one of a service binding. Then tails use no WebSocket, unless one is given. */
  readonly fetch?: (url: string, init: RequestInit) => Response | Promise<Response>;
  /** Instead of the global `WebSocket`; null: none, tails are event streams. */
  readonly WebSocket?: typeof WebSocket | null;
}

/** What every method takes: its promise then rejects with the signal's reason. */
export interface Signalled {
  /** Aborts the request. A write that was sent may still happen. */
  readonly signal?: AbortSignal | undefined;
}

const unitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** A length of time: a number of ms, or a text like `"30s"`, `"5m"`, `"1.5h"` or `"7d"`. */
export type Duration = number | `${number}${keyof typeof unitsMs}`;

/** A number with its unit, as whole ms. Null: the text is not a duration. */
export function parseDuration(text: string): number | null {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text) ?? [];
  return unit === undefined ? null : Math.round(Number(amount) * unitsMs[unit as keyof typeof unitsMs]);
}

/** A duration in ms. Throws a `TypeError` for any other text. */
export function toMs(duration: Duration): number {
  const ms = typeof duration === "number" ? duration : parseDuration(duration);
  if (ms === null) throw new TypeError(`${duration} is not a duration like 500 (ms) or "30s".`);
  return ms;
}

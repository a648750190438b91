/**
 * A bearer token, or a function that gives one. The client keeps the function's token until it is about to
 * expire (the claim `exp` of a signed token). So don't share a client between users. If the server refuses a
 * token, the function is called again, with the refused token. If the function throws, the request fails with
 * that error, but a live reader that has begun tries again.
 */
export type TokenSource = string | ((refused?: string) => string | Promise<string>);

/** One attempt of a request, for logs, metrics and traces. */
export interface Attempt {
  /** The HTTP method, such as `POST`. */
  readonly method: string;
  /** The request's address, with the query. */
  readonly url: string;
  /** Counts the attempts of a request from 1. */
  readonly attempt: number;
  /** The HTTP status; null if there was no answer. */
  readonly status: number | null;
  /** The time until the answer was read, ms. */
  readonly durationMs: number;
  /** Why the attempt failed. */
  readonly error?: unknown;
}

/** How a client reaches its cluster. */
export interface TimberlineOptions {
  /**
   * Where the API is: `https://log.example`, `https://site.example/log`, or in a page a path like `/api/log`.
   * Outside of a page, a client with a path can be made, but its requests throw a `TypeError`.
   */
  readonly url: string | URL;
  /** The token for all requests. A local cluster needs none. @default no token */
  readonly token?: TokenSource | undefined;
  /**
   * How long the client retries a request, if retries are safe, ms. Keep it above 10,000, so that a request
   * outlasts an election. With less, more writes end in an `OutcomeUnknownError`.
   *
   * Without this option, an address that has never answered as Timberline counts as wrong. A request to it
   * fails at once if another program answers, or if nothing could be sent (only Node and Bun report this).
   * @default 60_000
   */
  readonly retryForMs?: number;
  /**
   * Whether an append creates a missing log. Creating needs a token with the action `admin`. With `false` the
   * append fails with `log-not-found`, so a mistyped name is noticed.
   * @default true
   */
  readonly createsLogs?: boolean;
  /** Gives more headers for each request, for example `traceparent`. @default none */
  readonly headers?: () => Readonly<Record<string, string>>;
  /** Called after each attempt of a request. @default none */
  readonly onAttempt?: (attempt: Attempt) => void;
  /**
   * Sends the requests, for example through a service binding. With this option, live readers and producers
   * use no WebSocket unless `WebSocket` is given too.
   * @default the global fetch
   */
  readonly fetch?: (url: string, init: RequestInit) => Response | Promise<Response>;
  /**
   * Opens the WebSockets. With null, live readers are event streams, and a producer has only one batch in
   * flight, which is slower.
   * @default the global WebSocket
   */
  readonly WebSocket?: typeof WebSocket | null;
}

/** The option that every method takes. */
export interface Signalled {
  /**
   * Aborts the request: the promise rejects with the signal's reason. A write that was sent may still
   * happen. @default none
   */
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

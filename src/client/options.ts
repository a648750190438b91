import { ArgumentError } from "./arguments.ts";

/**
 * A bearer token, or a function that returns one, either as a string or as the body of a response.
 *
 * The client caches the token until shortly before its `exp` claim, or until `reset`. If the server refuses a
 * token, the function is called again with that token. It is also called again if it throws, returns
 * something else, such as an error page, or takes over ten seconds. A late token still counts. After three
 * calls without a token a request throws `no-token`, but hooks and live readers that have started keep
 * trying.
 */
export type TokenSource = string | ((refused?: string) => string | Response | Promise<string | Response>);

/** One attempt of a request, for logs, metrics and traces. */
export interface Attempt {
  /** The HTTP method, such as `POST`. */
  readonly method: string;
  /** The request's URL, including the query. */
  readonly url: string;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The HTTP status; null if there was no answer. */
  readonly status: number | null;
  /** How long the attempt took, including reading the response, in milliseconds. */
  readonly durationMs: number;
  /** Why the attempt failed. */
  readonly error?: unknown;
}

/** How a client reaches its cluster. */
export interface TimberlineOptions {
  /**
   * The base URL of the API, such as `https://log.example` or `https://site.example/log`. In a browser it can
   * also be a path such as `/api/log`. Elsewhere you can create a client with a path, but its requests throw
   * a `TypeError`.
   */
  readonly url: string | URL;
  /** The token for all requests. A local cluster needs none. @default no token */
  readonly token?: TokenSource | undefined;
  /**
   * How long to keep retrying a request when that is safe, in milliseconds. Keep it above 10,000, so that a
   * request survives an election. A lower value makes more writes end in an `OutcomeUnknownError`.
   *
   * If you don't set this, the client suspects a wrong URL until Timberline has responded once. Until then, a
   * request fails immediately if another server responds, or if it can't connect (which only Node and Bun
   * report).
   *
   * Pauses are random, double up to four seconds, and respect `Retry-After`. While most attempts fail, the
   * whole client sends only two retries a second. New requests don't wait for that budget. Errors that
   * Next.js throws to steer a render are never retried, so a server component that reads a log becomes
   * dynamic.
   * @default 60_000
   */
  readonly retryForMs?: number;
  /**
   * Whether an append creates a missing log. Creating needs a token with `create`. With `false` the
   * append fails with `log-not-found`, so a mistyped name is noticed.
   * @default true
   */
  readonly createsLogs?: boolean;
  /** Returns extra headers for each request, such as `traceparent`. @default none */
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
   * The WebSocket class to use. With null, live readers use server-sent events, and a producer sends one
   * batch at a time, which is slower.
   * @default the global WebSocket
   */
  readonly WebSocket?: typeof WebSocket | null;
}

/** The option that every request accepts. */
export interface Signalled {
  /**
   * Aborts the request, which then rejects with the signal's reason. A write that was already sent may still
   * take effect.
   * @default none
   */
  readonly signal?: AbortSignal | undefined;
}

const unitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** A number of milliseconds, or a string such as `"30s"`, `"5m"`, `"1.5h"` or `"7d"`. */
export type Duration = number | `${number}${keyof typeof unitsMs}`;

/** Parses a string such as `"30s"` into whole milliseconds. Returns null if it is not a duration. */
export function parseDuration(text: string): number | null {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text) ?? [];
  return unit === undefined ? null : Math.round(Number(amount) * unitsMs[unit as keyof typeof unitsMs]);
}

/** Converts a duration to milliseconds. Throws a `TypeError` if it is an invalid string. */
export function toMs(duration: Duration): number {
  const ms = typeof duration === "number" ? duration : parseDuration(duration);
  if (ms === null) throw new ArgumentError(`${duration} is not a duration like 500 (ms) or "30s".`);
  return ms;
}

/** The options of a trim. */
export interface TrimOptions extends Signalled {
  /**
   * Drops even records that a handler with state has not handled. Its state then lacks them, and it gets a
   * dead letter for the gap.
   * @default false
   */
  readonly force?: boolean | undefined;
}

// The credentials of one user, from the client's creation or reset until its next reset.
//
// Invariant: a login never hands out a token after it has ended, nor one that names another user. Suppose
// that Ada's append is waiting for a retry while she logs out and Bob logs in. It must not be sent as Bob's.

import { startPlainTimer } from "../isolate/timers.ts";
import { fromBase64Url } from "./codec.ts";
import { isControlFlow, TimberlineError } from "./errors.ts";
import { Listeners } from "./in-worker.ts";
import type { TokenSource } from "./options.ts";
import { backoffMs, pause, unlessAborted } from "./pause.ts";

/** A token is replaced this long before it expires, because requests take time and clocks differ. */
const SPARE_MS = 10_000;
/**
 * How long a request waits after each call of the token function. An earlier call may still answer meanwhile.
 * Suppose that one `fetch` hangs. Chromium's cache then delays each later one of that URL by 20 seconds, so
 * the second call must get well over that in total.
 */
const waitsMs = [10_000, 10_000, 15_000];

type TokenFunction = Exclude<TokenSource, string>;

interface Token {
  readonly text: string;
  /** In milliseconds since the epoch. A token without claims is good until it is refused. */
  readonly expiresAt: number;
  /** The claim `sub`, or else `prefix`. */
  readonly user: unknown;
}

/** Provides a user's tokens, and tells their requests and sockets when to stop. */
export class Login {
  readonly #source: TokenSource | undefined;
  /** Not an `AbortSignal`: a Worker shares its client between requests, which can't share a signal. */
  readonly #listeners = new Listeners<(reason: TimberlineError) => void>();
  #endedBy: TimberlineError | null = null;
  #token: Token | null = null;
  #user: unknown;
  /** The call of the token function in flight. Concurrent requests share it. */
  #call: Promise<Token> | null = null;

  constructor(source: TokenSource | undefined) {
    this.#source = source;
  }

  get hasEnded(): boolean {
    return this.#endedBy !== null;
  }

  end(): void {
    const detail = "The client's user has changed since this began.";
    this.#endedBy ??= new TimberlineError({ kind: "unauthorized", status: 401, detail });
    for (const stop of this.#listeners.drain()) stop(this.#endedBy);
  }

  /**
   * Calls `stop` when the login ends, or immediately if it has. Returns a function that unsubscribes, which
   * the caller must keep: see `Listeners`.
   */
  whenEnded(stop: (reason: TimberlineError) => void): () => void {
    if (this.#endedBy === null) return this.#listeners.add(stop);
    stop(this.#endedBy);
    return () => {};
  }

  /** Throws `no-token` if the token function keeps failing, and `unauthorized` if the login has ended. */
  async token(signal?: AbortSignal, refused?: string): Promise<string | undefined> {
    if (this.#token?.text === refused) this.#token = null;
    const calls: Promise<Token>[] = [];
    for (let attempt = 1; ; attempt += 1) {
      this.#throwIfEnded();
      if (typeof this.#source !== "function") return this.#source;
      if (this.#token !== null && this.#token.expiresAt > Date.now() + SPARE_MS) return this.#token.text;
      try {
        return this.#accept(await this.#ask(this.#source, calls, signal, refused));
      } catch (error) {
        signal?.throwIfAborted();
        this.#throwIfEnded();
        if (isControlFlow(error)) throw error;
        if (attempt === waitsMs.length) throw noToken(error);
        await pause(backoffMs(attempt), signal);
      }
    }
  }

  /**
   * Adds a call to `calls`, and returns the first token from any of them. Each caller has its own timer,
   * because a Worker drops the timers of a request that is cancelled.
   */
  async #ask(
    source: TokenFunction,
    calls: Promise<Token>[],
    signal?: AbortSignal,
    refused?: string,
  ): Promise<Token> {
    this.#call ??= Promise.resolve(refused).then(source).then(tokenIn);
    const call = this.#call;
    calls.push(call);
    let cancelTimer: (() => void) | undefined;
    const late = new Promise<never>((_, reject) => {
      cancelTimer = startPlainTimer(waitsMs[calls.length - 1] ?? 0, () =>
        reject(new Error("It did not answer in time.")),
      );
    });
    try {
      return await unlessAborted(Promise.race([call, Promise.any(calls), late]), signal);
    } finally {
      cancelTimer?.();
      if (this.#call === call) this.#call = null;
    }
  }

  #accept(token: Token): string {
    this.#user ??= token.user;
    // Nobody has reset the client, perhaps because the user has changed in another tab.
    if (token.user !== undefined && token.user !== this.#user) this.end();
    this.#throwIfEnded();
    this.#token = token;
    return token.text;
  }

  #throwIfEnded(): void {
    if (this.#endedBy !== null) throw this.#endedBy;
  }
}

function noToken(cause: unknown): TimberlineError {
  const detail = `The token function failed: ${cause instanceof Error ? cause.message : String(cause)}`;
  return new TimberlineError({ kind: "no-token", status: 0, detail }, cause);
}

/** Visible ASCII that does not begin like HTML or JSON. */
const tokenPattern = /^(?![<{"])[!-~]+$/;

/** Checks the result of a token function. The error does not quote it, because it may contain a secret. */
async function tokenIn(result: string | Response): Promise<Token> {
  // Some frameworks replace the global `Response`, so `instanceof` would fail.
  const isResponse = typeof result === "object" && typeof result?.text === "function";
  const body = isResponse ? await result.text() : result;
  if (isResponse && !result.ok) throw new Error(`It got the status ${result.status}.`);
  const text = typeof body === "string" ? body.trim() : "";
  if (!tokenPattern.test(text)) throw new Error("Its result is not a token.");
  const { exp = Number.POSITIVE_INFINITY, sub, prefix } = claimsOf(text);
  return { text, expiresAt: exp * 1_000, user: sub ?? prefix };
}

function claimsOf(token: string): { readonly exp?: number; readonly sub?: string; readonly prefix?: string } {
  try {
    const [, claims = ""] = token.split(".");
    return Object(JSON.parse(new TextDecoder().decode(fromBase64Url(claims))));
  } catch {
    return {};
  }
}

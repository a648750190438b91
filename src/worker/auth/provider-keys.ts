import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTVerifyGetKey } from "jose";
import { runWithTimeout } from "../../isolate/time.ts";
import { startPlainTimer } from "../../isolate/timers.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { boundedText } from "../../protocol/http/response-text.ts";

/** The timing of fetching and caching a provider's keys. */
export const keyTimes = {
  /** How long a set of keys may take to arrive. */
  fetchMs: 3_000,
  /** Keys older than this are fetched again. */
  freshMs: 600_000,
  /** The pause between two attempts to get newer keys. */
  againMs: 30_000,
  /** The pause between two attempts while no key is known. */
  firstAgainMs: 1_000,
  /** How often a request checks whether another request's attempt has ended. */
  pollMs: 50,
} as const;

/** The largest response that is read, in bytes. */
const ANSWER_BYTES_MAX = 262_144;

/** Types of keys (`kty`, RFC 7518 §6.1, RFC 8037 §2) that can verify a token. */
const publicTypes: readonly string[] = ["RSA", "EC", "OKP"];

/** The clock and `fetch` to use. */
export interface ProviderDeps {
  fetch(url: string, init: RequestInit): Promise<Response>;
  /** The current time, in ms since the epoch. */
  now(): number;
  sleep(ms: number): Promise<void>;
}

interface Attempt {
  readonly since: number;
  hasEnded: boolean;
}

/**
 * Caches the public keys of an identity provider in this isolate. An unknown key causes a new fetch, at a
 * bounded rate. If the fetch fails, the known keys stay. A request never awaits the fetch of another request,
 * because Cloudflare cancels that fetch when its request ends, and the promise might never settle. A waiting
 * request polls instead.
 *
 * `createRemoteJWKSet` of `jose` is not enough. It refuses all tokens once its keys are old and the provider
 * is down, and it then fetches for every request. In a Worker, concurrent requests each fetch. And it reads
 * a response of any size.
 */
export class ProviderKeys {
  readonly #url: string;
  readonly #deps: ProviderDeps;
  #keys: ReturnType<typeof createLocalJWKSet> | null = null;
  #fetchedAt = Number.NEGATIVE_INFINITY;
  #last: Attempt = { since: Number.NEGATIVE_INFINITY, hasEnded: true };

  constructor(url: string, deps: ProviderDeps) {
    this.#url = url;
    this.#deps = deps;
  }

  /**
   * The key of a token. Throws `JWKSNoMatchingKey`, and the problem `unavailable` if no keys were ever
   * fetched.
   */
  readonly keyOf: JWTVerifyGetKey = async (header, token) => {
    if (this.#keys === null) await this.#renewed();
    else if (this.#deps.now() >= this.#fetchedAt + keyTimes.freshMs) await this.#renew();
    const known = this.#known();
    try {
      return await known(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await this.#renewed();
      return this.#known()(header, token);
    }
  };

  #known(): ReturnType<typeof createLocalJWKSet> {
    if (this.#keys !== null) return this.#keys;
    throw new ProblemError(
      "unavailable",
      "The keys of the identity provider (TIMBERLINE_JWKS_URL) could not be fetched.",
    );
  }

  /** Refreshes the keys, or waits up to `fetchMs` while another request does so. */
  async #renewed(): Promise<void> {
    await this.#renew();
    while (this.#isFetching()) await this.#deps.sleep(keyTimes.pollMs);
  }

  /** Fetches the keys if a fetch is due. If it fails, the known keys stay. */
  async #renew(): Promise<void> {
    if (!this.#isDue()) return;
    const attempt = { since: this.#deps.now(), hasEnded: false };
    this.#last = attempt;
    try {
      const keys = createLocalJWKSet(await this.#fetched());
      // An abandoned attempt may finish after a later one, and must not overwrite its newer keys.
      if (this.#last !== attempt) return;
      this.#keys = keys;
      this.#fetchedAt = attempt.since;
    } catch (error) {
      console.warn("the keys of TIMBERLINE_JWKS_URL could not be fetched:", error);
    } finally {
      attempt.hasEnded = true;
    }
  }

  #isFetching(): boolean {
    return !this.#last.hasEnded && this.#deps.now() < this.#last.since + keyTimes.fetchMs;
  }

  /** An attempt that has not ended within `fetchMs` is ignored: its request is gone. */
  #isDue(): boolean {
    const { since, hasEnded } = this.#last;
    if (!hasEnded) return !this.#isFetching();
    const againMs = this.#keys === null ? keyTimes.firstAgainMs : keyTimes.againMs;
    return this.#deps.now() >= since + againMs;
  }

  #fetched(): Promise<JSONWebKeySet> {
    return runWithTimeout(keyTimes.fetchMs, async (signal) => {
      const headers = { Accept: "application/jwk-set+json, application/json" };
      // A redirect is not followed, because its address has not been checked.
      const response = await this.#deps.fetch(this.#url, { headers, signal, redirect: "manual" });
      if (response.status !== 200) {
        await response.body?.cancel();
        throw new Error(`the answer has the status ${response.status}`);
      }
      const text = await boundedText(response, ANSWER_BYTES_MAX);
      if (text === null) throw new Error(`the answer has more than ${ANSWER_BYTES_MAX} bytes`);
      const set: JSONWebKeySet = JSON.parse(text);
      // With an empty set, the provider withdraws all keys.
      if (set.keys.length > 0 && !set.keys.some(({ kty = "" }) => publicTypes.includes(kty)))
        throw new Error("the answer has no public key");
      return set;
    });
  }
}

const runtimeDeps: ProviderDeps = {
  fetch: (url, init) => fetch(url, init),
  now: () => Date.now(),
  sleep: (ms) => new Promise((resolve) => startPlainTimer(ms, resolve)),
};

/** The keys by address. There is only one address, unless the configuration changes. */
const all = new Map<string, ProviderKeys>();

/** The keys that are published at an address. All requests of this isolate share them. */
export function providerKeys(url: string): ProviderKeys {
  const known = all.get(url) ?? new ProviderKeys(url, runtimeDeps);
  all.set(url, known);
  return known;
}

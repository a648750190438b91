import { chunkedBody } from "../../protocol/http/constant-body.ts";
import { limits } from "./rules.ts";

/** An answer as the cache holds it. */
interface Stored {
  readonly status: number;
  readonly headers: [string, string][];
  readonly body: Uint8Array<ArrayBuffer>;
  readonly tags: readonly string[];
  /** Milliseconds since the epoch, or null if the response is not cacheable. */
  readonly expiresAt: number | null;
  /** Whether the cache still serves it after it has expired, if the Worker fails. */
  readonly hidesErrors: boolean;
}

/** How many seconds Cloudflare caches a response without `Cache-Control`, by status code. */
const defaultAgesS: Readonly<Record<number, number>> = {
  200: 7_200,
  204: 7_200,
  404: 180,
  405: 60,
  410: 180,
};

/** The capacity of the cache. Beyond it, the oldest responses are evicted. */
const BYTES_MAX = 33_554_432;

/** Stands in for Cloudflare's cache in front of one entrypoint, which workerd does not have. */
export class SimulatedCache {
  readonly #now: () => number;
  readonly #stored = new Map<string, Stored>();
  readonly #filling = new Map<string, Promise<Stored>>();
  #bytes = 0;
  /** When the rate limit on purges will have refilled completely. */
  #purgesPaidAt = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * Responds from the cache, or calls `run` on a miss. Concurrent requests for the same URL wait for one
   * call, and share its response if that is cacheable.
   */
  async fetch(request: Request, run: () => Promise<Response>): Promise<Response> {
    const { pathname, search } = new URL(request.url);
    const key = pathname + search;
    const old = this.#stored.get(key);
    if (old !== undefined && this.#now() < (old.expiresAt ?? 0)) return responseOf(old);
    const filling = this.#filling.get(key);
    const joined = filling && (await filling.catch(() => undefined));
    if (joined !== undefined && joined.expiresAt !== null) return responseOf(joined);
    const fresh = await this.#fill(key, run);
    return responseOf(fresh.status >= 500 && old?.hidesErrors === true ? old : fresh);
  }

  async purge({ tags }: { readonly tags: readonly string[] }) {
    const paidAt = Math.max(this.#purgesPaidAt, this.#now()) + 60_000 / limits.purgesPerMinute;
    if (paidAt - this.#now() > (limits.purgeBurst * 60_000) / limits.purgesPerMinute)
      return { success: false, errors: [{ code: 429, message: "too many purges" }] };
    this.#purgesPaidAt = paidAt;
    for (const [key, stored] of this.#stored)
      if (tags.some((tag) => stored.tags.includes(tag.toLowerCase()))) this.#drop(key);
    return { success: true, errors: [] };
  }

  async #fill(key: string, run: () => Promise<Response>): Promise<Stored> {
    const filling = run().then((response) => storedOf(response, this.#now()));
    this.#filling.set(key, filling);
    const stored = await filling.finally(() => this.#filling.delete(key));
    if (stored.expiresAt === null) return stored;
    this.#drop(key);
    this.#stored.set(key, stored);
    this.#bytes += stored.body.length;
    for (const oldest of this.#stored.keys()) {
      if (this.#bytes <= BYTES_MAX) break;
      this.#drop(oldest);
    }
    return stored;
  }

  #drop(key: string): void {
    this.#bytes -= this.#stored.get(key)?.body.length ?? 0;
    this.#stored.delete(key);
  }
}

/** Applies the headers as Cloudflare does (RFC 9111 §3, §4.2). */
async function storedOf(response: Response, now: number): Promise<Stored> {
  const { status, headers } = response;
  const control = headers.get("Cache-Control") ?? `max-age=${defaultAgesS[status] ?? 0}`;
  const ageS = Number((/s-maxage=(\d+)/.exec(control) ?? /max-age=(\d+)/.exec(control))?.[1] ?? 0);
  return {
    status,
    headers: [...headers].filter(([name]) => name !== "cache-tag"),
    body: new Uint8Array(await response.arrayBuffer()),
    tags: headers.get("Cache-Tag")?.toLowerCase().split(",") ?? [],
    expiresAt: ageS === 0 || /no-store|private/.test(control) ? null : now + ageS * 1_000,
    hidesErrors: !/s-maxage|must-revalidate|proxy-revalidate|stale-if-error=0/.test(control),
  };
}

/**
 * Streams the body on demand. The real cache is outside the isolate, so an unread response must not use the
 * isolate's memory.
 */
const responseOf = ({ body, status, headers }: Stored): Response =>
  new Response(body.length === 0 ? null : chunkedBody(body), { status, headers });

// The requests of a Worker share a client, but each owns its timers and sockets. The runtime drops those when
// the request ends, and it may stop a request without running its `finally` blocks (decision 71).

export const isInWorker = (): boolean =>
  Reflect.get(globalThis, "navigator")?.userAgent === "Cloudflare-Workers";

/**
 * Returns a check that throws a `TypeError` in any other request of a Worker. This function throws it too,
 * outside of a request. All requests of one Durable Object count as one.
 *
 * Suppose that two requests share a producer. The second record waits for the first request's batch, and that
 * request ends. Nothing would ever be sent again. Local nodes answer too quickly for a test to show that.
 */
export function bindToRequest(what: "producer" | "reader"): () => void {
  const Pair = isInWorker() ? Reflect.get(globalThis, "WebSocketPair") : undefined;
  if (Pair === undefined) return () => {};
  let socket: object | undefined;
  const check = (): void => {
    try {
      // No API names the current request. But only the request that made a socket may read its state.
      socket ??= new Pair()[0] as object;
      Reflect.get(socket, "readyState");
    } catch (cause) {
      const advice = "Create it in the request that uses it, or in a Durable Object.";
      throw new TypeError(`In a Worker, a ${what} belongs to one request. ${advice}`, { cause });
    }
  };
  check();
  return check;
}

/**
 * The callbacks of operations in flight. In a Worker they are held weakly. Otherwise each request whose
 * caller disconnects would stay in memory with its records, for as long as the isolate lives.
 */
export class Listeners<Listener extends object> {
  readonly #references = new Set<{ deref(): Listener | undefined }>();
  #sweepAt = SWEEP_MIN;

  /** Returns a function that removes the listener. Only that function keeps the listener alive. */
  add(listener: Listener): () => void {
    if (this.#references.size >= this.#sweepAt) this.#sweep();
    const isWeak = isInWorker() && typeof WeakRef === "function";
    const held = { listener, reference: isWeak ? new WeakRef(listener) : { deref: () => listener } };
    this.#references.add(held.reference);
    return () => void this.#references.delete(held.reference);
  }

  /** Removes and yields each listener. */
  *drain(): Generator<Listener, void, undefined> {
    for (const reference of this.#references) {
      this.#references.delete(reference);
      const listener = reference.deref();
      if (listener !== undefined) yield listener;
    }
  }

  #sweep(): void {
    for (const reference of this.#references) if (!reference.deref()) this.#references.delete(reference);
    this.#sweepAt = SWEEP_MIN + 2 * this.#references.size;
  }
}

const SWEEP_MIN = 64;

import { stubOf } from "./calls.ts";
import type { SubscriptionDelays } from "./status.ts";
import { nullIfUnreachable, reach, TransportError } from "./transport-error.ts";

/** The paths that a dispatcher serves. No route from outside leads to them. */
export const dispatcherPaths = {
  notify: "/notify",
  operation: "/operation",
  clock: "/clock",
  delays: "/delays",
  owners: "/owners",
  keys: "/keys",
  erase: "/erase",
} as const;

/** How long it may take to record a notification, ms. */
const callTimeoutMs = 5_000;

/** How long it may take to learn the dispatcher's time, ms. The object may have to start first. */
const clockTimeoutMs = 10_000;

/**
 * A link that carries notifications to a dispatcher. It keeps its stub, because notifications and commands cause each other. Cloudflare
 * refuses the 16th call in such a chain. A new stub is one call deeper than the latest event of the object that makes it, but a
 * kept stub keeps its depth.
 */
export class NotificationLink {
  readonly #dispatchers: DurableObjectNamespace;
  readonly #cluster: string;
  readonly #path: string;
  #stub: DurableObjectStub | null = null;

  /** `handlers`: the fingerprint of the handlers in the sender's code. */
  constructor(dispatchers: DurableObjectNamespace, cluster: string, handlers: number) {
    this.#path = `${dispatcherPaths.notify}?handlers=${handlers}`;
    this.#dispatchers = dispatchers;
    this.#cluster = cluster;
  }

  /**
   * Reports that logs have changed; null: any may have. Once this resolves, the dispatcher will check them. Throws
   * `TransportError`.
   */
  async tell(names: readonly string[] | null): Promise<void> {
    const isKept = this.#stub !== null;
    // The request that made the first subscription has placed the dispatcher already. Otherwise it starts near this leader.
    this.#stub ??= stubOf(this.#dispatchers, this.#cluster);
    try {
      const { ok } = await post(this.#stub, this.#cluster, this.#path, names, callTimeoutMs);
      if (!ok) throw new TransportError(`the dispatcher of ${this.#cluster} took no notification`);
    } catch (error) {
      this.#stub = null;
      // The dispatcher may have been reset long ago, and it does no harm if a notification comes twice.
      if (isKept && error instanceof TransportError && error.linkBroke) return this.tell(names);
      throw error;
    }
  }
}

/** The Worker's calls to the dispatcher of a cluster. They throw `TransportError`, unless they can return null. */
export class DispatcherClient {
  readonly #dispatchers: DurableObjectNamespace;
  readonly #cluster: string;
  readonly #region: string;

  /** The dispatcher is placed in `region` when it is first reached. */
  constructor(dispatchers: DurableObjectNamespace, cluster: string, region = "") {
    this.#dispatchers = dispatchers;
    this.#cluster = cluster;
    this.#region = region;
  }

  /** Sends a body as JSON, and returns the answer, whatever its status. */
  async ask(path: keyof typeof dispatcherPaths, body: unknown, timeoutMs: number): Promise<Response> {
    // The runtime must not repeat an operation: see decision 22.
    const retry = path === "operation" ? { maxRetries: 0 } : {};
    const stub = stubOf(this.#dispatchers, this.#cluster, this.#region, retry);
    return post(stub, this.#cluster, dispatcherPaths[path], body, timeoutMs);
  }

  async read<T>(path: "clock" | "delays" | "owners" | "keys", timeoutMs: number): Promise<T> {
    const answer = await this.ask(path, null, timeoutMs);
    if (!answer.ok) throw new TransportError(`the dispatcher of ${this.#cluster} gives no ${path}`);
    return answer.json<T>();
  }

  /** Erases all that the dispatcher of an earlier cluster holds. */
  async erase(): Promise<void> {
    const { ok } = await this.ask("erase", null, callTimeoutMs);
    if (!ok) throw new TransportError(`the dispatcher of ${this.#cluster} is still in use`);
  }

  /** A lower bound on how far the dispatcher's clock is ahead of `now`, ms. The true value is larger by the time that the answer took. */
  async clockAheadMs(now: () => number): Promise<number> {
    return (await this.read<number>("clock", clockTimeoutMs)) - now();
  }

  /** The delays of the subscriptions. Wakes no node. */
  delays(timeoutMs: number): Promise<SubscriptionDelays | null> {
    return this.read<SubscriptionDelays>("delays", timeoutMs).catch(nullIfUnreachable);
  }

  /** How many subscriptions each tenant has. Wakes no node. */
  async owners(timeoutMs: number): Promise<ReadonlyMap<string, number> | null> {
    const owners = await this.read<[string, number][]>("owners", timeoutMs).catch(nullIfUnreachable);
    return owners && new Map(owners);
  }
}

function post(stub: DurableObjectStub, name: string, path: string, body: unknown, timeoutMs: number) {
  return reach(`the dispatcher of ${name}`, timeoutMs, async (signal) => {
    const init = { method: "POST", body: JSON.stringify(body), signal };
    const response = await stub.fetch(`https://dispatcher${path}`, init);
    // Reads the whole answer, so that the time limit covers it.
    return new Response(response.status === 204 ? null : await response.text(), response);
  });
}

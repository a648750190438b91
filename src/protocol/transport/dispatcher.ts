import { stubOf } from "./calls.ts";
import type { SubscriptionDelays } from "./status.ts";
import { reach, TransportError } from "./transport-error.ts";

/** The paths of the object that delivers for a cluster's subscriptions. No route from outside leads to them. */
export const dispatcherPaths = {
  notify: "/notify",
  operation: "/operation",
  clock: "/clock",
  delays: "/delays",
  owners: "/owners",
  keys: "/keys",
  erase: "/erase",
} as const;

/** The cluster of a dispatcher. The dispatcher is placed in the first of these regions when it is first reached. */
export interface DeliveredCluster {
  readonly name: string;
  readonly regions: readonly string[];
}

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
  #stub: DurableObjectStub | null = null;

  constructor(dispatchers: DurableObjectNamespace, cluster: string) {
    this.#dispatchers = dispatchers;
    this.#cluster = cluster;
  }

  /**
   * Reports that logs have changed; null: any may have. Once this resolves, the dispatcher will check them. Throws
   * `TransportError`.
   */
  async tell(names: readonly string[] | null): Promise<void> {
    const isKept = this.#stub !== null;
    // The request that made the first subscription has placed the dispatcher already.
    this.#stub ??= stubOf(this.#dispatchers, this.#cluster);
    try {
      const { ok } = await post(this.#stub, this.#cluster, dispatcherPaths.notify, names, callTimeoutMs);
      if (!ok) throw new TransportError(`the dispatcher of ${this.#cluster} took no notification`);
    } catch (error) {
      this.#stub = null;
      // The dispatcher may have been reset long ago, and it does no harm if a notification comes twice.
      if (isKept && error instanceof TransportError && error.linkBroke) return this.tell(names);
      throw error;
    }
  }
}

/** Erases all that the dispatcher of an earlier cluster holds. Throws `TransportError`. */
export async function eraseDispatcher(
  dispatchers: DurableObjectNamespace,
  cluster: DeliveredCluster,
): Promise<void> {
  const { ok } = await askDispatcher(dispatchers, cluster, dispatcherPaths.erase, null, callTimeoutMs);
  if (!ok) throw new TransportError(`the dispatcher of ${cluster.name} is still in use`);
}

/**
 * A lower bound on how far the dispatcher's clock is ahead of `now`, ms. The true value is larger by the time that the answer
 * took. Throws `TransportError`.
 */
export async function clockAheadMs(
  dispatchers: DurableObjectNamespace,
  cluster: DeliveredCluster,
  now: () => number,
): Promise<number> {
  const answer = await askDispatcher(dispatchers, cluster, dispatcherPaths.clock, null, clockTimeoutMs);
  if (!answer.ok) throw new TransportError(`the dispatcher of ${cluster.name} does not tell its time`);
  return (await answer.json<number>()) - now();
}

/** The delays of a cluster's subscriptions. Wakes no node. Null if the dispatcher can't be reached. */
export async function delaysIn(
  dispatchers: DurableObjectNamespace,
  cluster: DeliveredCluster,
  timeoutMs: number,
): Promise<SubscriptionDelays | null> {
  return savedValue<SubscriptionDelays>(dispatchers, cluster, dispatcherPaths.delays, timeoutMs);
}

/** How many subscriptions each tenant has. Wakes no node. Null if the dispatcher can't be reached. */
export async function ownersIn(
  dispatchers: DurableObjectNamespace,
  cluster: DeliveredCluster,
  timeoutMs: number,
): Promise<ReadonlyMap<string, number> | null> {
  const owners = await savedValue<[string, number][]>(
    dispatchers,
    cluster,
    dispatcherPaths.owners,
    timeoutMs,
  );
  return owners && new Map(owners);
}

async function savedValue<T>(
  dispatchers: DurableObjectNamespace,
  cluster: DeliveredCluster,
  path: string,
  timeoutMs: number,
): Promise<T | null> {
  try {
    const answer = await askDispatcher(dispatchers, cluster, path, null, timeoutMs);
    return answer.ok ? await answer.json<T>() : null;
  } catch (error) {
    if (error instanceof TransportError) return null;
    throw error;
  }
}

/** Sends a body as JSON, and returns the answer, whatever its status. Throws `TransportError`. */
export async function askDispatcher(
  dispatchers: DurableObjectNamespace,
  cluster: DeliveredCluster,
  path: string,
  body: unknown,
  timeoutMs: number,
): Promise<Response> {
  // The runtime must not repeat an operation: see decision 22.
  const retry = path === dispatcherPaths.operation ? { maxRetries: 0 } : {};
  const stub = stubOf(dispatchers, cluster.name, cluster.regions[0], retry);
  return post(stub, cluster.name, path, body, timeoutMs);
}

function post(stub: DurableObjectStub, name: string, path: string, body: unknown, timeoutMs: number) {
  return reach(`the dispatcher of ${name}`, timeoutMs, async (signal) => {
    const init = { method: "POST", body: JSON.stringify(body), signal };
    const response = await stub.fetch(`https://dispatcher${path}`, init);
    // Reads the whole answer, so that the time limit covers it.
    return new Response(response.status === 204 ? null : await response.text(), response);
  });
}

import type { DispatcherHost } from "../../src/dispatcher/host.ts";
import { Subscriptions } from "../../src/dispatcher/subscriptions.ts";
import type { Env } from "../../src/protocol/platform/env.ts";
import { dispatcherPaths } from "../../src/protocol/transport/dispatcher.ts";
import { createApi } from "../../src/routing/context.ts";
import { backendOf } from "../../src/routing/subscription-store.ts";
import type { FakeNodes } from "../worker/api/fake-nodes.ts";
import { Harness, type Vars } from "../worker/api/harness.ts";

/** The dispatcher objects without the platform: their alarms never fire. */
export class FakeDispatchers {
  /** Every object that was reached, and the region that it was placed in. */
  readonly touched = new Map<string, string | undefined>();
  /** The paths of all requests. */
  readonly paths: string[] = [];
  /** The operations that they received. */
  readonly operations: unknown[] = [];
  /** No request reaches them. */
  isDown = false;
  /** What each of them has saved of its delays. */
  delays: string | null = null;
  /** The next request to this path hangs until `until` has resolved. */
  hold: { readonly path: string; readonly until: () => Promise<void> } | null = null;
  /** How far their clock is ahead of this machine's, ms. */
  aheadMs = 0;
  readonly #nodes: FakeNodes;
  readonly #served = new Map<string, Subscriptions>();

  constructor(nodes: FakeNodes) {
    this.#nodes = nodes;
  }

  /** The binding, as the platform provides it. */
  get namespace(): DurableObjectNamespace {
    const stubOf = (cluster: string, hint?: DurableObjectNamespaceGetDurableObjectOptions) => {
      if (!this.touched.has(cluster)) this.touched.set(cluster, hint?.locationHint);
      return { fetch: (url: string, init: RequestInit) => this.#fetch(cluster, new Request(url, init)) };
    };
    return { idFromName: (name: string) => name, get: stubOf } as unknown as DurableObjectNamespace;
  }

  async #fetch(cluster: string, request: Request): Promise<Response> {
    if (this.isDown) throw new Error("the object can't be reached");
    const { pathname } = new URL(request.url);
    this.paths.push(pathname);
    const { hold } = this;
    if (hold?.path === pathname) {
      this.hold = null;
      await hold.until();
    }
    if (pathname === dispatcherPaths.operation) this.operations.push(await request.clone().json());
    return this.#of(cluster).serve(request);
  }

  #of(cluster: string): Subscriptions {
    const served =
      this.#served.get(cluster) ?? new Subscriptions(this.#backend(cluster), this.#world(), 0.25, []);
    this.#served.set(cluster, served);
    return served;
  }

  #world(): DispatcherHost {
    const storage = new Map<string, string>();
    return {
      now: () => Date.now() + this.aheadMs,
      random: () => 0.5,
      arm: () => {},
      save: (name, text) => void storage.set(name, text),
      saved: (name) => (name === "delays" ? this.delays : (storage.get(name) ?? null)),
    };
  }

  #backend(cluster: string) {
    const nodes = this.#nodes;
    let now = 0;
    const sleep = async (ms: number): Promise<void> => {
      now += ms;
    };
    const api = createApi({ nodes: () => nodes, now: () => now, random: () => 0.5, sleep });
    const env = { CLUSTER: cluster, REGIONS: "wnam,enam,weur" } as Env;
    return backendOf(api, () => ({ env, nodes, deadline: now + 10_000, beganAt: now, location: null }));
  }
}

/** The API with its dispatchers. */
export function withDispatchers(vars: Vars): {
  readonly harness: Harness;
  readonly dispatchers: FakeDispatchers;
} {
  const late: { dispatchers?: FakeDispatchers } = {};
  const namespace = {
    get DISPATCHERS() {
      return late.dispatchers?.namespace as DurableObjectNamespace;
    },
  };
  const harness = new Harness(Object.assign(namespace, vars) as Vars);
  const dispatchers = new FakeDispatchers(harness.nodes);
  late.dispatchers = dispatchers;
  return { harness, dispatchers };
}

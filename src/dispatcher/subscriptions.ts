import { Problem, problemResponse } from "../protocol/http/problem.ts";
import type { Declaration } from "../protocol/subscriptions/declarations.ts";
import {
  type Change,
  isChange,
  type Operation,
  type OperationReply,
  refusalReply,
  responseOf,
  slackMs,
  type TenantOperation,
} from "../protocol/subscriptions/operation.ts";
import { dispatcherPaths } from "../protocol/transport/dispatcher.ts";
import { costMs, RateLimiter } from "../protocol/transport/rate-limiter.ts";
import { byTimer } from "../protocol/transport/time.ts";
import { type Backend, Store } from "../routing/subscription-store.ts";
import { Deliveries, type WorkDeps } from "./deliveries.ts";
import { Handlers } from "./handlers/handlers.ts";
import type { DispatcherHost } from "./host.ts";
import { Keyring } from "./keyring.ts";
import { Checked, type KnownSubscription } from "./known.ts";
import { KeyedMutex, Registry } from "./registry.ts";
import { Operations } from "./serve-operation.ts";
import { ShardReader } from "./shard-reader.ts";
import { StreamLookup } from "./stream-lookup.ts";

/**
 * The most subscriptions that one alarm processes, all at the same time. On the free plan an alarm may call 50 webhooks and
 * make 1,000 calls to nodes. Deliveries that the previous alarm has begun count too.
 */
const settledMax = 32;

/** The most that the number of these subscriptions times the number of shards may be. A scan may call each shard five times. */
const shardScansMax = 128;

/** How far a tenant may be beyond its quota, ms. A tenant with a larger debt does not get its changed paths matched. */
const debtMsMax = 100;

/** How many changed streams are remembered until the subscriptions are read. */
const earlyMax = 1_000;

/** How long an operation waits for the quota of its tenant, ms. */
const quotaWaitMsMax = 2_000;

/**
 * How many operations of one tenant may be in flight for one subscription. They run one after the other, and most need a round
 * trip.
 */
const inFlightMax = 100;

/** The pause if the subscriptions could not be read, ms. */
const againMs = 1_000;

/**
 * The subscriptions of one cluster (Durable Streams §6, §7), served and delivered by one object. The object can be lost at any
 * moment without harm, because the state is replicated, and all due work follows from the state alone.
 */
export class Subscriptions {
  readonly #reader: ShardReader;
  readonly #host: DispatcherHost;
  readonly #registry: Registry;
  readonly #checked: Checked;
  readonly #changes: Changes;
  readonly #operations: Operations;
  readonly #deliveries: Deliveries;
  readonly #handlers: Handlers;
  readonly #keys: Keyring;
  /** The tenants' quotas of wakes. Tenants wait here, because the nodes count this object's requests as the owner's. */
  readonly #limiter: RateLimiter;
  /**
   * The tenants' quotas of operations. They are separate from the quotas of wakes: wakes and acknowledgements need each other, so
   * neither may use up all the time.
   */
  readonly #operationLimiter: RateLimiter;
  /** How many operations are in flight, by tenant and subscription. */
  readonly #inFlight = new Map<string, number>();
  /** Streams that changed before the subscriptions were read. */
  #early: readonly string[] = [];
  /** How many calls of `run` are in flight. */
  #runs = 0;

  /** `quota`: see `RateLimiterParts`. */
  constructor(backend: Backend, host: DispatcherHost, quota: number, handlers: readonly Declaration[]) {
    const deps = { quota, now: () => host.now(), after: byTimer, seesAll: () => false };
    this.#limiter = new RateLimiter(deps);
    this.#operationLimiter = new RateLimiter(deps);
    this.#reader = new ShardReader(backend);
    this.#host = host;
    this.#keys = new Keyring(host);
    this.#checked = new Checked(host);
    const store = new Store(backend);
    this.#registry = new Registry(store, host, this.#limiter, this.#checked);
    this.#changes = new Changes(this.#registry, host);
    const depsOf = (limiter: RateLimiter): WorkDeps => {
      const streams = new StreamLookup(this.#reader, limiter, this.#registry);
      return { backend, streams, keys: this.#keys, limiter, host };
    };
    this.#operations = new Operations(this.#registry, store, depsOf(this.#operationLimiter));
    this.#deliveries = new Deliveries(this.#registry, depsOf(this.#limiter));
    this.#handlers = new Handlers(backend, host, handlers);
  }

  /** Serves a request of a node or a Worker. Reading the keys, the delays or the owners wakes no node. */
  async serve(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    switch (pathname) {
      case dispatcherPaths.notify:
        this.notify(await request.json<readonly string[] | null>(), Number(searchParams.get("handlers")));
        return new Response(null, { status: 204 });
      case dispatcherPaths.operation:
        return this.operate(await request.json<TenantOperation>()).then(responseOf, responseOfProblem);
      case dispatcherPaths.clock:
        return Response.json(this.#host.now());
      case dispatcherPaths.keys:
        return Response.json(await this.#keys.ofCallers());
      case dispatcherPaths.delays:
        return Response.json(this.#handlers.addTo(JSON.parse(this.#registry.delays)));
      case dispatcherPaths.owners:
        return new Response(this.#registry.owners);
      default:
        return new Response(null, { status: 404 });
    }
  }

  /** Throws the problems of `Router`, `overtaken` and `too-many-requests`. */
  async operate(operation: TenantOperation): Promise<OperationReply> {
    if (operation.kind === "list-handlers" || operation.kind === "change-handler")
      return this.#bounded(operation.kind, () => this.#handlers.serve(operation)).catch(refusalReply);
    await this.#load();
    const known = "id" in operation ? this.#registry.find(operation.id) : null;
    const tenant = operation.tenant;
    const charge = (): void => this.#operationLimiter.charge(tenant, stepCostMs(known));
    if (this.#operationLimiter.mustWait(tenant)) await this.#awaitQuota(tenant, charge);
    else charge();
    const key = JSON.stringify([tenant, "id" in operation ? operation.id : null]);
    return this.#bounded(key, () => this.#inOrder(operation)).catch(refusalReply);
  }

  /**
   * Runs `body`, unless too many operations with the same `key` (tenant and subscription) are in flight. Each tenant is counted
   * separately, so no tenant can lock out the owner.
   */
  async #bounded(key: string, body: () => Promise<OperationReply>): Promise<OperationReply> {
    const count = this.#inFlight.get(key) ?? 0;
    if (count >= inFlightMax)
      throw new Problem("too-many-requests", `${inFlightMax} requests wait for this subscription already.`);
    this.#inFlight.set(key, count + 1);
    try {
      return await body();
    } finally {
      const left = (this.#inFlight.get(key) ?? 0) - 1;
      if (left > 0) this.#inFlight.set(key, left);
      else this.#inFlight.delete(key);
    }
  }

  #inOrder(operation: TenantOperation<Operation>): Promise<OperationReply> {
    const serve = () => this.#operations.serve(operation, operation.tenant);
    return isChange(operation) ? this.#changes.inOrder(operation, serve) : this.#load().then(serve);
  }

  /** Waits until the tenant is within its quota. Rejects with the problem `too-many-requests` after `quotaWaitMsMax`, before the caller gives up. */
  #awaitQuota(tenant: string, charge: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopTimer = byTimer(quotaWaitMsMax, () => {
        leave();
        reject(new Problem("too-many-requests", "The subscriptions of this tenant have used their quota."));
      });
      const leave = this.#operationLimiter.wait(tenant, () => {
        stopTimer();
        charge();
        resolve();
      });
    });
  }

  /** Streams have changed (null: any may have). Their subscriptions are checked soon. `fingerprint`: see `Handlers.notify`. */
  notify(paths: readonly string[] | null, fingerprint?: number): void {
    this.#handlers.notify(paths, fingerprint);
    if (!this.#registry.isLoaded) {
      const early = [...this.#early, ...(paths ?? [])];
      this.#early = early.slice(0, earlyMax);
      this.#checked.suspend(paths !== null && early.length <= earlyMax);
      this.#host.arm(this.#host.now());
    }
    const all = this.#registry.all();
    for (const known of all) this.#notify(known, paths);
    this.#checked.dropNotified(all);
    for (const known of all) this.#registry.arm(known);
  }

  /** Reads the subscriptions if that is needed, and gives them the notifications that came before. */
  async #load(): Promise<void> {
    await this.#registry.load();
    for (const known of this.#early.length === 0 ? [] : this.#registry.all())
      this.#notify(known, this.#early);
    this.#early = [];
  }

  /**
   * Matches changed paths against a subscription. The matching can't wait. So it is skipped for a tenant far beyond its quota:
   * all streams of the subscription are checked instead, when the quota allows it.
   */
  #notify(known: KnownSubscription, paths: readonly string[] | null): void {
    const own = paths?.filter((path) => path.startsWith(known.tenant)) ?? null;
    if (own?.length === 0) return;
    const matched = this.#limiter.debtMs(known.tenant) > debtMsMax ? null : own;
    this.#limiter.charge(known.tenant, (matched?.length ?? 0) * costMs.match);
    known.notify(matched);
  }

  /** Does the work that is due, and sets the alarm for the next work. */
  async run(): Promise<void> {
    this.#handlers.run();
    this.#registry.guard();
    try {
      await this.#load();
    } catch (error) {
      console.error("the subscriptions can't be read:", error);
      return this.#host.arm(this.#host.now() + againMs);
    }
    const [due, rest] = this.#due();
    for (const known of rest) this.#registry.arm(known);
    this.#runs += 1;
    await Promise.all(due.map((known) => this.#deliveries.settle(known)));
    this.#runs -= 1;
    this.#deliveries.callNext();
    const isUpToDate = this.#runs === 0 && this.#registry.isLoaded && this.#early.length === 0;
    if (isUpToDate) this.#checked.renew(this.#registry.all());
  }

  /** The due subscriptions that one alarm may process, and all others, which may be due too. */
  #due(): readonly [due: readonly KnownSubscription[], rest: readonly KnownSubscription[]] {
    const now = this.#host.now();
    const due = this.#registry.all().filter((known) => (known.nextAt() ?? Number.POSITIVE_INFINITY) <= now);
    const taken = new Set<KnownSubscription>();
    const takenMax = Math.min(settledMax, Math.floor(shardScansMax / this.#reader.shardsAtMost));
    for (const known of due.sort((a, b) => a.rank - b.rank)) {
      if (taken.size === takenMax) break;
      if (known.hasLateScan || this.#deliveries.mustQueue(known) || this.#limiter.waitMs(known.tenant) > 0)
        continue;
      // A wake takes two steps: one writes the wake, and one writes the result of its delivery.
      this.#limiter.charge(known.tenant, 2 * stepCostMs(known));
      known.rank = now;
      taken.add(known);
    }
    return [[...taken], this.#registry.all().filter((known) => !taken.has(known))];
  }
}

function responseOfProblem(error: unknown): Response {
  if (error instanceof Problem) return problemResponse(error);
  throw error;
}

/** What one step of a subscription costs this object and the nodes, ms: it asks a node, and writes its state with all links. */
function stepCostMs(known: KnownSubscription | null): number {
  const links = known?.stored.subscription.links.length ?? 0;
  return 2 * costMs.request + costMs.write + links * costMs.row;
}

/** How long a change is remembered, ms: far longer than a request is on its way. */
const rememberedMs = 120_000;

/**
 * The kind of change that each kind would undo. Any change but a `put` is also late if the subscription was created after the
 * change began.
 */
const undoes = { put: "delete", link: "unlink", unlink: "link", delete: null } as const;

/**
 * Keeps a late change of a subscription from undoing a newer one (decision 19). A request can hang on its way to the dispatcher,
 * while its client sends it again and goes on. It can also hang between the dispatcher and the nodes: then the next change waits
 * for that request. Links and unlinks are remembered by subscription, not by stream, because one link can name thousands. So a
 * late link or unlink may be refused because of another stream. That is safe: nothing is written, and the client can send it
 * again.
 */
class Changes {
  readonly #registry: Registry;
  readonly #host: DispatcherHost;
  /** When the requests of the recent changes began, by kind and id, the oldest first. */
  readonly #beganAt = new Map<string, number>();
  /** Changes up to this time are forgotten. A request that began earlier may have been overtaken by one of them. */
  #forgottenTo: number;
  readonly #mutex = new KeyedMutex<string>();

  constructor(registry: Registry, host: DispatcherHost) {
    this.#registry = registry;
    this.#host = host;
    this.#forgottenTo = Number(host.saved("changedAt"));
  }

  /**
   * Runs `body` after the earlier changes of the same subscription. Throws the problem `overtaken` instead if the change is
   * late.
   */
  inOrder<T>(change: Change, body: () => Promise<T>): Promise<T> {
    const { id, beganAt = this.#host.now() } = change;
    return this.#mutex.run(id, async () => {
      await this.#registry.load();
      if (this.#isOvertaken(change, beganAt))
        throw new Problem("overtaken", `The subscription ${id} was changed after this request began.`);
      this.#remember(change, beganAt);
      return body();
    });
  }

  #isOvertaken({ kind, id }: Change, beganAt: number): boolean {
    // The clock of an earlier instance may have been ahead.
    const isNewer = (at: number): boolean => beganAt + slackMs < at && at <= this.#host.now();
    const createdAt = this.#registry.find(id)?.stored.subscription.createdAt;
    if (createdAt !== undefined) {
      if (kind === "put") return false;
      if (isNewer(this.#beganAt.get(`put ${id}`) ?? createdAt)) return true;
    }
    const undone = undoes[kind];
    return undone !== null && isNewer(this.#beganAt.get(`${undone} ${id}`) ?? this.#forgottenTo);
  }

  /** The time of a change is when its request began, however long the change has waited for its turn. */
  #remember({ kind, id }: Change, beganAt: number): void {
    if (kind === "put" && this.#registry.find(id) !== null) return;
    const key = `${kind} ${id}`;
    const latest = Math.max(beganAt, this.#beganAt.get(key) ?? 0);
    this.#beganAt.delete(key);
    this.#beganAt.set(key, latest);
    const now = this.#host.now();
    if (kind !== "put") this.#host.save("changedAt", String(now));
    for (const [old, at] of this.#beganAt) {
      if (Math.abs(now - at) < rememberedMs) break;
      this.#beganAt.delete(old);
      this.#forgottenTo = Math.min(now, Math.max(this.#forgottenTo, at));
    }
  }
}

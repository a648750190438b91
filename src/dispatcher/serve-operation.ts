import type { Quota } from "../core/log/metadata.ts";
import type * as z from "../protocol/http/zod.ts";
import {
  configurationHash,
  LINKS_MAX,
  PREFIX_LINKS_MAX,
  SUBSCRIPTIONS_MAX,
} from "../protocol/subscriptions/configuration.ts";
import {
  firstLinks,
  hasRecords,
  isMatched,
  linked,
  type Scan,
  unlinked,
} from "../protocol/subscriptions/links.ts";
import type {
  AckOperation,
  Creation,
  Operation,
  OperationReply,
  WakeRequest,
} from "../protocol/subscriptions/operation.ts";
import type { ackOutput, claimOutput } from "../protocol/subscriptions/output.ts";
import { notFound, Refusal } from "../protocol/subscriptions/refusal.ts";
import { type Link, newWakeId, type Subscription } from "../protocol/subscriptions/state.ts";
import { assertToken, mintToken } from "../protocol/subscriptions/tokens.ts";
import { currentStreams, subscriptionOf } from "../protocol/subscriptions/view.ts";
import { isStopped } from "../protocol/subscriptions/wake-transitions.ts";
import { acked, assertType, begun, claimed, released } from "../protocol/subscriptions/worker-transitions.ts";
import { costMs } from "../protocol/transport/rate-limiter.ts";
import type { Store } from "../routing/subscription-store.ts";
import type { WorkDeps } from "./deliveries.ts";
import { type Registry, type Step, untilWritten } from "./registry.ts";

const noScan: Scan = { ends: new Map(), found: [], isWhole: false, linksMax: 0 };

const ok = (body: unknown): OperationReply => ({ status: 200, body });
const noContent = (): OperationReply => ({ status: 204, body: null });

/** Carries out the requests of those who own subscriptions (Durable Streams §6), and of their workers (§7). */
export class Operations {
  readonly #registry: Registry;
  readonly #store: Store;
  readonly #deps: WorkDeps;

  constructor(registry: Registry, store: Store, deps: WorkDeps) {
    this.#store = store;
    this.#registry = registry;
    this.#deps = deps;
  }

  /** Throws `Refusal`, the problem `too-many-requests`, and the problems of `Router`. */
  serve(operation: Operation, tenant: string): Promise<OperationReply> {
    switch (operation.kind) {
      case "put":
        return this.#put(operation);
      case "delete":
        return this.#registry.remove(operation.id).then(noContent);
      case "link":
        return this.#link(operation.id, operation.paths, tenant).then(noContent);
      case "unlink":
        return this.#unlink(operation.id, operation.path).then(noContent);
      case "claim":
        return this.#claim(operation.id, operation.worker, tenant).then(ok);
      case "callback":
      case "ack":
        return this.#ack(operation, tenant).then(ok);
      case "release":
        return this.#release(operation, tenant).then(noContent);
      case "revoke-keys":
        return this.#deps.keys.revoke().then(noContent);
    }
  }

  /** Creates a subscription, unless it exists with this configuration (§6.2). */
  async #put(creation: Creation): Promise<OperationReply> {
    const { keys } = this.#deps;
    // Creates the secret now. Worker isolates may remember that there is none, and must learn it before the first token.
    keys.secret();
    const kid = creation.configuration.type === "webhook" ? (await keys.signing()).kid : null;
    const hash = await configurationHash(creation.configuration);
    return untilWritten<OperationReply>(async () => {
      const existing = await this.#existing(creation.id, hash);
      const subscription = existing ?? (await this.#make(creation, hash));
      if (subscription === null) return "conflict";
      return { status: existing ? 200 : 201, body: subscriptionOf(subscription, kid) };
    });
  }

  /**
   * The existing subscription; null if there is none. If it has failed, it is retried at once: its program was probably fixed
   * and restarted.
   */
  async #existing(id: string, hash: string): Promise<Subscription | null> {
    const there = this.#registry.find(id)?.stored.subscription;
    if (there === undefined) return null;
    if (there.configurationHash !== hash)
      throw new Refusal("SUBSCRIPTION_ALREADY_EXISTS", `The subscription ${id} has another configuration.`);
    if (there.retry === null) return there;
    const resumed = await this.#registry.change(id, (subscription) => ({ ...subscription, retry: null }));
    this.#scanSoon(id);
    return resumed;
  }

  /** Creates the subscription. Null if another writer was faster. */
  async #make(creation: Creation, hash: string): Promise<Subscription | null> {
    const { id, prefix, limits, configuration, streamRoot } = creation;
    const quotas = await this.#quotasOf(creation);
    this.#assertQuota(creation, quotas);
    const { links, overflows } = await this.#firstLinks(creation);
    await this.#markShards(prefix);
    this.#assertFits(creation, links);
    // Other creations may have taken the room meanwhile.
    this.#assertQuota(creation, quotas);
    const subscription: Subscription = {
      id,
      prefix,
      configuration,
      streamRoot,
      links,
      ...(limits && { limits }),
      incarnation: crypto.randomUUID(),
      configurationHash: hash,
      createdAt: this.#deps.host.now(),
      overflows,
      generation: 0,
      wake: null,
      retry: null,
    };
    const header = quotas.length === 0 ? undefined : { tenant: prefix, ...(limits && { limits }) };
    if (!(await this.#registry.add(subscription, header))) return null;
    this.#scanSoon(id);
    return subscription;
  }

  /** Makes all shards report their changes. That comes before the write, so no crash can leave a subscription that misses a shard. */
  #markShards(tenant: string): Promise<void> {
    const { backend, limiter } = this.#deps;
    const { length } = backend.shards;
    if (length > 1) limiter.charge(tenant, (length - 1) * costMs.request);
    return this.#store.markShards();
  }

  async #quotasOf({ prefix, limits, isOnBehalf }: Creation): Promise<readonly Quota[]> {
    if (isOnBehalf) return [];
    const stored =
      prefix === "" ? [] : (await this.#deps.backend.query({ kind: "quotas", tenant: prefix })).quotas;
    return limits === undefined ? stored : [...stored, { prefix, ...limits }];
  }

  /** Refuses a creation if its tenant may have no more subscriptions. */
  #assertQuota({ id, prefix }: Creation, quotas: readonly Quota[]): void {
    const owners = this.#registry.others(id).map((other) => other.prefix);
    const full = (max: number) =>
      new Refusal("QUOTA_EXCEEDED", `Tokens for the same logs have at most ${max} subscriptions.`);
    if (owners.filter((owner) => owner === prefix).length >= SUBSCRIPTIONS_MAX) throw full(SUBSCRIPTIONS_MAX);
    for (const { prefix: within, subscriptions: max } of quotas)
      if (max !== null && owners.filter((owner) => owner.startsWith(within)).length >= max) throw full(max);
  }

  #assertFits(subscription: Pick<Subscription, "id" | "prefix">, links: readonly Link[]): void {
    if (links.length <= this.#registry.linksMax(subscription)) return;
    const message = `A subscription has at most ${LINKS_MAX} streams, and all of one prefix have ${PREFIX_LINKS_MAX}, or fewer with long names.`;
    throw new Refusal("INVALID_REQUEST", message);
  }

  /** With `acks`, the acknowledged streams are linked first. Other matching streams that do not fit are left for later scans. */
  async #firstLinks(creation: Creation): Promise<Pick<Subscription, "links" | "overflows">> {
    const { configuration, prefix, acks } = creation;
    const listed = (acks ?? []).map(({ stream }) => stream);
    const matching = await this.#deps.streams.matching(prefix, configuration);
    const named = new Set([
      ...configuration.streams,
      ...listed.filter((path) => !isMatched(configuration, path)),
    ]);
    const ends = await this.#deps.streams.ends(prefix, [...new Set([...named, ...listed, ...matching])]);
    if (!acks) return { links: firstLinks(configuration, { found: matching, ends }), overflows: false };
    const there = acks.filter(({ stream }) => ends.has(stream));
    const room = Math.max(0, this.#registry.linksMax(creation) - named.size);
    const others = [...new Set([...there.map(({ stream }) => stream), ...matching])].filter(
      (path) => !named.has(path),
    );
    const links = firstLinks(
      { ...configuration, streams: [...named] },
      { found: others.slice(0, room), ends },
    );
    const isWorkLeftOut = others.slice(room).some((path) => hasRecords(ends.get(path)));
    return { links: begun(links, there, ends), overflows: isWorkLeftOut ? "since-creation" : false };
  }

  /** Links more streams, at their tails (§6.4). */
  async #link(id: string, paths: readonly string[], tenant: string): Promise<void> {
    await this.#change(id, async (subscription) => {
      const after = linked(subscription, paths, await this.#deps.streams.ends(tenant, [...new Set(paths)]));
      assertLinkable(subscription, paths);
      this.#assertFits(subscription, after.links);
      return after;
    });
    // Records that were appended between the read of the tail and the link have caused no wake.
    this.#scanSoon(id);
  }

  async #unlink(id: string, path: string): Promise<void> {
    const { overflows } = await this.#change(id, (subscription) => unlinked(subscription, path));
    if (overflows) this.#scanSoon(id);
  }

  /** Leases the wake in flight, or a new one, to a worker (§7.2). */
  async #claim(id: string, worker: string, tenant: string): Promise<z.infer<typeof claimOutput>> {
    let scan = noScan;
    const after = await this.#change(id, async (subscription, now) => {
      scan = subscription.wake?.lease ? noScan : await this.#scanAll(subscription, tenant);
      const next = claimed(subscription, worker, scan, newWakeId(), now);
      // The work may be in the gap.
      if (next.wake === null && scan.gap !== undefined) throw scan.gap.problem;
      return next;
    });
    const { generation, wake, configuration } = after;
    if (wake === null)
      throw new Refusal("NO_PENDING_WORK", "No stream has records that were not acknowledged.");
    const token = await mintToken(after, this.#deps.keys.secret(), tenant);
    const streams = currentStreams(after, scan.ends);
    return { wake_id: wake.id, generation, token, streams, lease_ttl_ms: configuration.leaseTtlMs };
  }

  /** Moves cursors, and extends or ends the lease (§7.1, §7.2). */
  async #ack(request: AckOperation, tenant: string): Promise<z.infer<typeof ackOutput>> {
    const { kind, id, token, ref, acks, isDone } = request;
    const { wake, retry } = await this.#change(id, async (subscription, now, random) => {
      assertType(subscription, kind === "callback" ? "webhook" : "pull-wake");
      await assertToken(token, this.#deps.keys.secret(), subscription, ref);
      const scan = acks.length === 0 && !isDone ? noScan : await this.#scanAll(subscription, tenant);
      const { gap } = scan;
      // An acknowledgement for a stream in the gap would be ignored, as for a deleted stream.
      if (gap !== undefined && acks.some(({ stream }) => gap.paths.has(stream))) throw gap.problem;
      return acked(subscription, ref, request, scan, { wakeId: newWakeId(), now, random });
    });
    const hasNext = wake !== null || (retry !== null && !isStopped(retry));
    return { ok: true, next_wake: isDone && hasNext };
  }

  /** Releases a claimed wake (§7.2). */
  async #release({ id, token, ref }: WakeRequest, tenant: string): Promise<void> {
    await this.#change(id, async (subscription, now, random) => {
      await assertToken(token, this.#deps.keys.secret(), subscription, ref);
      const scan = await this.#scanAll(subscription, tenant);
      return released(subscription, ref, scan, { wakeId: newWakeId(), now, random });
    });
  }

  async #change(id: string, step: Step): Promise<Subscription> {
    const subscription = await this.#registry.change(id, step);
    if (subscription === null) throw notFound(id);
    return subscription;
  }

  /**
   * Scans the linked streams, and changed streams that are not linked yet. Notifications are kept until the subscription is
   * idle again.
   */
  #scanAll(subscription: Subscription, tenant: string): Promise<Scan> {
    const notified = this.#registry.find(subscription.id)?.notified ?? new Set();
    return this.#deps.streams.scan(subscription, notified, tenant);
  }

  #scanSoon(id: string): void {
    const known = this.#registry.find(id);
    known?.addNotifications("all");
    if (known !== null) this.#registry.arm(known);
  }
}

function assertLinkable({ prefix, configuration }: Subscription, paths: readonly string[]): void {
  if (paths.includes(configuration.wakeStream ?? ""))
    throw new Refusal("INVALID_REQUEST", "Its own wake stream would wake it.");
  // A stream outside the prefix would lock the creator out of the subscription.
  if (paths.every((path) => path.startsWith(prefix))) return;
  throw new Refusal(
    "INVALID_REQUEST",
    `Its creator may only use streams whose names begin with "${prefix}".`,
  );
}

import { encodeRecords } from "../core/log/records.ts";
import { appendCommand } from "../core/log/state.ts";
import { Problem } from "../protocol/http/problem.ts";
import type * as z from "../protocol/http/zod.ts";
import type { wakeEventOutput } from "../protocol/subscriptions/output.ts";
import { newWakeId, type Subscription } from "../protocol/subscriptions/state.ts";
import { mintToken } from "../protocol/subscriptions/tokens.ts";
import {
  delivered,
  failed,
  finished,
  isHeldBack,
  isToDeliver,
  scanned,
} from "../protocol/subscriptions/wake-transitions.ts";
import type { RateLimiter } from "../protocol/transport/rate-limiter.ts";
import type { Backend } from "../routing/subscription-store.ts";
import type { DispatcherHost } from "./host.ts";
import type { Keyring } from "./keyring.ts";
import { type ChangedLogs, type KnownSubscription, unionOf } from "./known.ts";
import type { Registry } from "./registry.ts";
import type { StreamLookup } from "./stream-lookup.ts";
import { callWebhook, type DeliveryResult } from "./webhook.ts";

/** The time limit of a delivery, ms. A delivery that is not over by then was lost with its object. */
const deliveryMsMax = 45_000;

/** The pause after an error, ms. Most likely the cluster has no leader. */
const againMs = 1_000;

/** The most webhook calls at the same time. The platform would queue a seventh call, which would lose time while it waits. */
const callsMax = 6;

/** The most calls for subscriptions whose last attempt failed. They may hang again, so they get only half of `callsMax`. */
const failingCallsMax = 3;

/** The most calls to one host. A host that hangs must not get all connections. */
const callsPerHostMax = 4;

/** The most calls of one tenant: half of all connections. */
const callsPerTenantMax = 3;

/** What deliveries and operations work with. Each of the two has its own quotas, and charges its lookups to them. */
export interface WorkDeps {
  readonly backend: Backend;
  readonly streams: StreamLookup;
  readonly keys: Keyring;
  readonly limiter: RateLimiter;
  readonly host: DispatcherHost;
}

/** Scans for work, wakes the subscriptions that have some, and delivers the wakes. The replicated state says what is due. */
export class Deliveries {
  readonly #registry: Registry;
  readonly #deps: WorkDeps;
  /** The bounds of the calls in flight: each call adds its own. */
  readonly #calls = new Set<Bound>();
  /** Subscriptions that wait for a call to end, in their order. */
  readonly #queue = new Set<KnownSubscription>();

  constructor(registry: Registry, deps: WorkDeps) {
    this.#registry = registry;
    this.#deps = deps;
  }

  /**
   * Does what is due for one subscription, and makes sure that the rest is done later. If another step of the subscription is
   * running, the check for work is queued and this method returns at once. Waiting would block the alarm, and with it all other
   * subscriptions.
   */
  async settle(known: KnownSubscription): Promise<void> {
    const now = this.#deps.host.now();
    // An attempt past its time limit is lost. If its result still comes, it is checked like any late result.
    if (known.deliveringUntil !== null && known.deliveringUntil <= now) known.deliveringUntil = null;
    // No wake is issued before the webhook can be called, because its lease would begin too early.
    if (this.mustQueue(known)) return;
    if (!this.#registry.isLocked(known)) return this.#deliverAfter(this.#scan(known), known);
    known.hasLateScan = true;
    this.#registry.arm(known);
    const scan = this.#scan(known).finally(() => {
      known.hasLateScan = false;
    });
    void this.#deliverAfter(scan, known).then(() => this.callNext());
  }

  async #deliverAfter(scan: Promise<void>, known: KnownSubscription): Promise<void> {
    try {
      await scan;
      this.#deliver(known);
      this.#registry.arm(known);
    } catch (error) {
      this.#postpone(known, error);
    }
  }

  /** Checks an idle subscription with notifications, and wakes it if there is work. */
  async #scan(known: KnownSubscription): Promise<void> {
    let notified: ChangedLogs = new Set();
    try {
      let isChecked = false;
      await this.#registry.change(known.id, async (subscription, now) => {
        // A wake may have expired just now, or another step was faster. Then there is more to check.
        notified = unionOf(notified, known.takeNotifications());
        isChecked = subscription.wake === null && !isHeldBack(subscription, now);
        if (!isChecked || !(await this.#mayHaveWork(subscription, notified))) return subscription;
        const scan = await this.#deps.streams.scan(subscription, notified);
        return scanned(subscription, scan, newWakeId(), now);
      });
      if (isChecked) notified = new Set();
    } finally {
      known.addNotifications(notified);
    }
  }

  /**
   * Checks only the changed streams, which is quick. If the subscription has no room for more links, any change counts: a
   * deleted stream may free a link.
   */
  async #mayHaveWork(subscription: Subscription, notified: ChangedLogs): Promise<boolean> {
    if (notified === "all" || (subscription.overflows && notified.size > 0)) return true;
    return notified.size > 0 && this.#deps.streams.havePending(subscription, notified);
  }

  /** Starts a delivery if one is due. Nothing waits for it: it may take long, and its result is another step. */
  #deliver(known: KnownSubscription): void {
    const { subscription } = known.stored;
    const now = this.#deps.host.now();
    if (known.deliveringUntil !== null || !isToDeliver(subscription, now)) return;
    if (this.mustQueue(known)) return;
    const until = now + deliveryMsMax;
    known.deliveringUntil = until;
    known.queuedWakeId = null;
    void this.#attempt(subscription, boundsOf(known))
      .finally(() => {
        if (known.deliveringUntil === until) known.deliveringUntil = null;
      })
      .then(
        () => this.#registry.arm(known),
        (error: unknown) => this.#postpone(known, error),
      );
  }

  /** Whether a call to the webhook would exceed one of its bounds. If so, queues the subscription until another call ends. */
  mustQueue(known: KnownSubscription): boolean {
    known.isQueued = !this.#mayCall(known);
    if (!known.isQueued) return false;
    this.#queue.add(known);
    if (known.deliveringUntil === null) known.queuedWakeId = known.stored.subscription.wake?.id ?? null;
    return true;
  }

  /** Sets the alarm for the next queued subscription whose bounds allow a call now. */
  callNext(): void {
    for (const known of this.#queue) {
      if (!this.#mayCall(known)) continue;
      this.#queue.delete(known);
      known.isQueued = false;
      this.#registry.arm(known);
      const isDue = (known.nextAt() ?? Number.POSITIVE_INFINITY) <= this.#deps.host.now();
      if (isDue && this.#deps.limiter.waitMs(known.tenant) === 0 && this.#registry.find(known.id) === known)
        return;
    }
  }

  #mayCall(known: KnownSubscription): boolean {
    const countOf = (key: string): number => [...this.#calls].filter(([taken]) => taken === key).length;
    return boundsOf(known).every(([key, max]) => countOf(key) < max);
  }

  async #attempt(subscription: Subscription, bounds: readonly Bound[]): Promise<void> {
    if (subscription.wake === null) return;
    const ref = { generation: subscription.generation, wakeId: subscription.wake.id };
    for (const bound of bounds) this.#calls.add(bound);
    const result = await this.#send(subscription).finally(() => {
      for (const bound of bounds) this.#calls.delete(bound);
      this.callNext();
    });
    await this.#registry.change(subscription.id, (current, now, random) => {
      if (result === "taken") return delivered(current, ref);
      if (result === "done") return finished(current, ref);
      return failed(current, ref, now, random, result.error);
    });
  }

  async #send(subscription: Subscription): Promise<DeliveryResult> {
    const { backend, keys } = this.#deps;
    if (subscription.configuration.type === "pull-wake") return appendWakeEvent(backend, subscription);
    const now = this.#deps.host.now();
    const token = await mintToken(subscription, keys.secret());
    return callWebhook(subscription, token, await keys.signing(), now);
  }

  #postpone(known: KnownSubscription, error: unknown): void {
    console.error(`the subscription ${known.id} must wait:`, error);
    const { host } = this.#deps;
    host.arm(host.now() + againMs);
  }
}

type Bound = readonly [key: string, max: number];

/** The bounds that a call to the webhook of a subscription counts towards. */
function boundsOf({ host, tenant, stored }: KnownSubscription): readonly Bound[] {
  if (host === null) return [];
  const bounds: Bound[] = [
    ["all", callsMax],
    [`host ${host}`, callsPerHostMax],
  ];
  if (tenant !== "") bounds.push([`tenant ${tenant}`, callsPerTenantMax]);
  if (stored.subscription.retry === null) return bounds;
  // A tenant's failing subscriptions leave one call free for its other subscriptions, and for the retries of other tenants.
  if (tenant !== "") bounds.push([`failing ${tenant}`, failingCallsMax - 1]);
  return [...bounds, ["failing", failingCallsMax]];
}

/**
 * Appends the current wake to the wake stream (Durable Streams §7.2), exactly once, however often it is tried. A subscription
 * is a producer and each generation is an epoch, so an older generation is refused after a newer one. The append fails while the
 * stream does not exist, is closed, or would exceed a limit of its tenant.
 */
async function appendWakeEvent(backend: Backend, subscription: Subscription): Promise<DeliveryResult> {
  const { id, prefix: tenant, limits, incarnation, generation, wake, configuration } = subscription;
  if (wake === null || configuration.wakeStream === null) throw new Error("there is no wake to report");
  const event: z.infer<typeof wakeEventOutput> = {
    type: "wake",
    subscription_id: id,
    stream: wake.stream,
    generation,
    ts: wake.at,
  };
  const value = new TextEncoder().encode(JSON.stringify(event));
  const records = encodeRecords([{ format: "json", headers: [], value }]);
  const producer = { id: `wake:${incarnation}`, epoch: generation, seq: 0 };
  const fields = { producer, contentType: "application/json" };
  const command = appendCommand(configuration.wakeStream, { count: 1, records }, fields);
  const outcome = await backend.command(command, { tenant, ...(limits && { limits }) }).catch(refusalOfLimit);
  if (outcome.kind === "appended") return "taken";
  const { reason } = outcome.refusal;
  if (reason === "stale-producer-epoch" || reason === "batch-trimmed") return "taken";
  console.warn(`the wake stream of the subscription ${id} refuses its event: ${reason}`);
  return { error: `The wake stream refused the event: ${reason}.` };
}

/** A limit or an overload is a failure of the delivery, which backs off. Any other problem is a failure of the cluster. */
function refusalOfLimit(error: unknown) {
  const isLimit = error instanceof Problem && ["quota-exceeded", "too-many-requests"].includes(error.kind);
  if (!isLimit) throw error;
  return { kind: "refused", refusal: { reason: error.kind } } as const;
}

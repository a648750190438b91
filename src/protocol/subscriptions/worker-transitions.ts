import { parseOffset } from "../http/stream-offset.ts";
import {
  allAcked,
  asReported,
  type EndsByPath,
  isOfEarlierIncarnation,
  relinked,
  type Scan,
} from "./links.ts";
import { fenced, Refusal } from "./refusal.ts";
import type { Ack, Link, Subscription, SubscriptionConfiguration, WakeRef } from "./state.ts";
import { afterDelivery, firstPending, nextRetry, scanned, wakeNamed, woken } from "./wake-transitions.ts";

/** A worker's report about its wake. */
export interface Progress {
  /** The acknowledgements count all together, or not at all. */
  readonly acks: readonly Ack[];
  /** The wake is over. */
  readonly isDone: boolean;
  /** Everything that the wake has reported is done, and no stream is listed. */
  readonly isAll: boolean;
}

/** What a step needs to begin the next wake, in addition to the state. */
export interface Next {
  readonly wakeId: string;
  readonly now: number;
  /** Uniform in [0, 1). */
  readonly random: number;
}

/**
 * A worker claims the wake in flight, or a new one if there is work (§7.2). The wake then reports the same tails as the answer to
 * the worker. Without work, the result has no wake. Throws `Refusal`, as all steps of a worker do.
 */
export function claimed(
  subscription: Subscription,
  worker: string,
  scan: Scan,
  wakeId: string,
  now: number,
): Subscription {
  const { wake, generation } = subscription;
  assertType(subscription, "pull-wake");
  if (wake?.lease) {
    const members = { current_holder: wake.lease.holder, generation };
    throw new Refusal("ALREADY_CLAIMED", "Another worker holds the lease.", members);
  }
  const current = relinked(subscription, scan);
  const stream = firstPending(current.links, scan.ends);
  // A worker that finds no work will not come back for this wake, so later work needs a new wake.
  if (stream === null) return wake === null ? subscription : { ...subscription, wake: null, retry: null };
  const base = { ...current, links: asReported(current.links, scan.ends) };
  const awake = wake === null ? woken(base, stream, scan.ends, wakeId, now) : base;
  return leased({ ...awake, retry: afterDelivery(awake.retry) }, worker, now);
}

/** Moves cursors, and extends the lease. If the worker is done, ends the wake, and wakes again if there is more (§7.1, §7.2). */
export function acked(
  subscription: Subscription,
  ref: WakeRef,
  { acks, isDone, isAll }: Progress,
  scan: Scan,
  next: Next,
): Subscription {
  assertHeld(subscription, ref);
  const before = isAll ? allAcked(subscription.links) : subscription.links;
  const links = afterAcks(before, acks, scan.ends);
  const base = progressed({ ...subscription, links }, subscription.links);
  return isDone ? ended(base, scan, next) : leased(base, base.wake?.lease?.holder ?? null, next.now);
}

/** Notes whether a cursor has moved since `before`. */
function progressed(subscription: Subscription, before: readonly Link[]): Subscription {
  const { wake, links, retry } = subscription;
  const hasMoved = links.some(({ acked }, at) => acked !== before[at]?.acked);
  if (wake === null || !hasMoved) return { ...subscription, retry: afterDelivery(retry) };
  return { ...subscription, retry: null, wake: { ...wake, hasProgress: true } };
}

/** The worker has ended its wake. If there is work, a new wake follows: at once after progress, otherwise after a pause. */
function ended(subscription: Subscription, scan: Scan, { wakeId, now, random }: Next): Subscription {
  const { wake, retry } = subscription;
  const next = scanned({ ...subscription, wake: null, retry: null }, scan, wakeId, now);
  if (wake?.hasProgress || next.wake === null) return next;
  return { ...subscription, wake: null, retry: nextRetry(retry, "wake", now, random) };
}

/** Releases the wake. A new wake follows if there is work (§7.2). */
export function released(subscription: Subscription, ref: WakeRef, scan: Scan, next: Next): Subscription {
  assertType(subscription, "pull-wake");
  assertHeld(subscription, ref);
  return ended(subscription, scan, next);
}

/** Refuses a late request: `ref` must name the wake in flight, and that wake must be leased (§7.3). */
function assertHeld(subscription: Subscription, ref: WakeRef): void {
  if (!wakeNamed(subscription, ref)?.lease) throw fenced();
}

/** Refuses a request that is for the other type of subscription. */
export function assertType({ configuration }: Subscription, type: SubscriptionConfiguration["type"]): void {
  if (configuration.type !== type)
    throw new Refusal("INVALID_REQUEST", `The subscription is of the type ${configuration.type}.`);
}

/** The links of a new subscription: only the records up to `acks` count as processed. */
export function begun(links: readonly Link[], acks: readonly Ack[], ends: EndsByPath): readonly Link[] {
  const listed = new Set(acks.map(({ stream }) => stream));
  const untouched = links.map((link) => ({
    ...link,
    // Any position may be acknowledged, even among the records that a fork has from its source.
    acked: listed.has(link.path) ? 0 : (ends.get(link.path)?.start ?? 0),
  }));
  return afterAcks(untouched, acks, ends);
}

/** Applies all of the acknowledgements, or none. It ignores the ones for deleted streams or earlier incarnations. */
function afterAcks(links: readonly Link[], acks: readonly Ack[], ends: EndsByPath): readonly Link[] {
  const moved = new Map(links.map((link) => [link.path, link]));
  for (const { stream, offset } of acks) {
    const link = moved.get(stream);
    // An offset within a record means that the record is not processed yet.
    const seq = parseOffset(offset)?.seq ?? null;
    const there = ends.get(stream);
    if (link === undefined) throw new Refusal("INVALID_OFFSET", `The stream ${stream} is not linked.`);
    if (seq === null)
      throw new Refusal("INVALID_OFFSET", `The offset of ${stream} is not an offset of this server.`);
    if (there === undefined || isOfEarlierIncarnation(link, there)) continue;
    if (seq > there.tail) throw new Refusal("INVALID_OFFSET", `The offset of ${stream} lies beyond its end.`);
    // A worker that works on parts at the same time may send an older offset after a newer one.
    moved.set(stream, { ...link, acked: Math.max(link.acked, seq) });
  }
  return [...moved.values()];
}

/** Sets the lease. A worker that works on a wake has received it, even if the delivery seemed to fail. */
function leased(subscription: Subscription, holder: string | null, now: number): Subscription {
  const { wake, configuration } = subscription;
  const lease = { holder, until: now + configuration.leaseTtlMs };
  return wake === null ? subscription : { ...subscription, wake: { ...wake, isDelivered: true, lease } };
}

import { isInForce } from "../../core/log/metadata.ts";
import {
  allAcked,
  asReported,
  type EndsByPath,
  hasUnreported,
  isPending,
  relinked,
  type Scan,
} from "./links.ts";
import type { Link, Retry, Subscription, Wake, WakeRef } from "./state.ts";

/**
 * The subscription as of `now`: a wake ends with its lease (§7.3). If no cursor has moved, that end counts as a failure. So the
 * wakes stop if a worker takes them and does nothing.
 */
export function expired(subscription: Subscription, now: number, random: number): Subscription {
  const { wake, retry, configuration } = subscription;
  if (wake === null || wake.lease === null) return subscription;
  // After a failed delivery, the lease begins with the next delivery.
  const pauseMs = isHeldBack(subscription, now) ? (retry?.nextAttemptAt ?? now) - now : 0;
  if (isInForce({ ...wake.lease, ms: pauseMs + configuration.leaseTtlMs }, now)) return subscription;
  const failure = wake.isDelivered ? "wake" : "delivery";
  return {
    ...subscription,
    wake: null,
    retry: wake.hasProgress ? null : nextRetry(retry, failure, now, random),
  };
}

/** A wake that has waited for its call gets a whole lease again: the wait is not a failure of its webhook. */
export function afterQueue(subscription: Subscription, wakeId: string | null, now: number): Subscription {
  const { wake, configuration } = subscription;
  if (wake?.id !== wakeId || wake.lease === null || !isToDeliver(subscription, now)) return subscription;
  const lease = { ...wake.lease, until: now + configuration.leaseTtlMs };
  return { ...subscription, wake: { ...wake, lease } };
}

/** Wakes an idle subscription with pending work (§7), unless it has just failed, or has failed too often with the same work. */
export function scanned(subscription: Subscription, scan: Scan, wakeId: string, now: number): Subscription {
  if (subscription.wake !== null || isHeldBack(subscription, now)) return subscription;
  const current = relinked(subscription, scan);
  const stream = firstPending(current.links, scan.ends);
  if (stream !== null && isStopped(subscription.retry) && !hasUnreported(current.links, scan.ends))
    return subscription;
  if (stream !== null) return woken(current, stream, scan.ends, wakeId, now);
  // The work that has failed may be in the gap.
  if (scan.gap !== undefined) return subscription;
  const { overflows } = current;
  const isSame = subscription.retry === null && overflows === subscription.overflows;
  return isSame ? subscription : { ...subscription, retry: null, overflows };
}

/** Begins the next generation. A webhook's lease starts with it (§7.3). */
export function woken(
  subscription: Subscription,
  stream: string,
  ends: EndsByPath,
  wakeId: string,
  now: number,
): Subscription {
  const { type, leaseTtlMs } = subscription.configuration;
  const lease = type === "webhook" ? { holder: null, until: now + leaseTtlMs } : null;
  return {
    ...subscription,
    links: asReported(subscription.links, ends),
    generation: subscription.generation + 1,
    wake: { id: wakeId, stream, at: now, isDelivered: false, hasProgress: false, lease },
  };
}

/** The first stream with pending work; null if there is none. */
export function firstPending(links: readonly Link[], ends: EndsByPath): string | null {
  return links.find((link) => isPending(link, ends.get(link.path)))?.path ?? null;
}

/** Whether the next delivery must wait, because the last delivery or the last wake failed. */
export function isHeldBack({ retry }: Subscription, now: number): boolean {
  return retry !== null && isInForce({ until: retry.nextAttemptAt, ms: pauseMsMax }, now);
}

/** Whether the wake in flight must be delivered now. */
export function isToDeliver(subscription: Subscription, now: number): boolean {
  return subscription.wake?.isDelivered === false && !isHeldBack(subscription, now);
}

/**
 * When work on a subscription is due next, ms since the epoch; 0: at once; null: nothing is due. `hasNotifications`: its streams
 * must be checked.
 */
export function dueAt({ wake, retry }: Subscription, hasNotifications: boolean): number | null {
  const attemptAt = retry?.nextAttemptAt ?? 0;
  if (wake === null) return hasNotifications ? attemptAt : null;
  const until = wake.lease?.until ?? null;
  if (wake.isDelivered) return until;
  return Math.min(attemptAt, until ?? attemptAt);
}

/** The webhook accepted the wake, or the wake stream holds it. */
export function delivered(subscription: Subscription, ref: WakeRef): Subscription {
  const wake = wakeNamed(subscription, ref);
  if (wake === null || wake.isDelivered) return subscription;
  return { ...subscription, retry: afterDelivery(subscription.retry), wake: { ...wake, isDelivered: true } };
}

/** The webhook answered that it is done: everything that the wake reported is acknowledged (§7.1). */
export function finished(subscription: Subscription, ref: WakeRef): Subscription {
  if (wakeNamed(subscription, ref) === null) return subscription;
  return { ...subscription, links: allAcked(subscription.links), retry: null, wake: null };
}

/**
 * The wake was not delivered. It stays in flight, and its lease lasts until some time after the next attempt. After too many
 * failures the wake is abandoned.
 */
export function failed(
  subscription: Subscription,
  ref: WakeRef,
  now: number,
  random: number,
  error?: string,
): Subscription {
  const wake = wakeNamed(subscription, ref);
  if (wake === null || wake.isDelivered) return subscription;
  const retry = { ...nextRetry(subscription.retry, "delivery", now, random), ...(error && { error }) };
  if (isStopped(retry)) return { ...subscription, retry, wake: null };
  const until = retry.nextAttemptAt + subscription.configuration.leaseTtlMs;
  const lease = wake.lease === null ? null : { ...wake.lease, until };
  return { ...subscription, retry, wake: { ...wake, lease } };
}

/** The wake in flight, if `ref` names it; otherwise null. So a late result for another wake changes nothing. */
export function wakeNamed({ generation, wake }: Subscription, ref: WakeRef): Wake | null {
  return generation === ref.generation && wake?.id === ref.wakeId ? wake : null;
}

const delayMsMin = 1_000;
const delayMsMax = 60_000;
const jitter = 0.2;

/** The longest pause, ms. It keeps a webhook that is gone from waking its cluster again and again. */
const longDelayMsMax = 3_600_000;

/** The longest pause with its jitter, ms. */
const pauseMsMax = longDelayMsMax * (1 + jitter);

/** After this many wakes in a row without progress, only new records cause a wake. They take about ten minutes. */
const idleWakesMax = 10;

/** After this many failures of any kind in a row, only new records cause a wake. They take about two days. */
const attemptsMax = 100;

/** `delivery`: a delivery failed. `wake`: a wake was delivered, and ended without progress. */
type Failure = "delivery" | "wake";

/** When to try again after another failure (Durable Streams §7.1). `random` is uniform in [0, 1). */
export function nextRetry(last: Retry | null, failure: Failure, now: number, random: number): Retry {
  const attempts = (last?.attempts ?? 0) + 1;
  const idleWakes = (last?.idleWakes ?? 0) + (failure === "wake" ? 1 : 0);
  const since = last?.since ?? now;
  const nextAttemptAt = Math.round(now + backoffMs(attempts, now - since, random));
  return { attempts, idleWakes, since, nextAttemptAt };
}

/**
 * The pause after a failure, ms. It begins at 1 s and doubles with each failure, up to 60 s. Once the failures have lasted ten
 * minutes, it is a tenth of their duration, up to an hour. Jitter changes it by up to 20 %.
 */
export function backoffMs(failures: number, lastedMs: number, random: number): number {
  const delayMs = Math.min(delayMsMin * 2 ** (failures - 1), delayMsMax);
  return Math.max(delayMs, Math.min(lastedMs / 10, longDelayMsMax)) * (1 + jitter * (2 * random - 1));
}

/**
 * The retry state after a successful delivery. The state is cleared, unless it counts wakes without progress: only progress
 * clears these.
 */
export function afterDelivery(retry: Retry | null): Retry | null {
  return retry !== null && retry.idleWakes > 0 ? retry : null;
}

/** Whether there were too many failures. If so, only records that no wake has reported may cause a new wake. */
export function isStopped(retry: Retry | null): boolean {
  return retry !== null && (retry.idleWakes >= idleWakesMax || retry.attempts >= attemptsMax);
}

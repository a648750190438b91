import { consumerKey, decodeConsumer } from "../../../src/log/metadata.ts";
import type { ConsumerOffset, Lease } from "../../../src/log/outcome.ts";
import { require } from "./finding.ts";
import type { ReplayedIncarnation } from "./replayed-incarnation.ts";

/** A write of a consumer that was acknowledged. */
export interface ConsumerWrite {
  readonly consumer: string;
  readonly holder: string | null;
  /** Only the holder of a lease may write so. */
  readonly isMoveUnderLease: boolean;
  readonly written: ConsumerOffset;
}

/** What a node showed of a consumer as of an index, or null if there was none. */
export interface ConsumerObservation {
  readonly consumer: string;
  readonly index: number;
  readonly seen: ConsumerOffset | null;
}

/**
 * An entry of a consumer follows from the one before. While there is a lease by the clock of the leader that
 * made it, it goes to no other holder. Nothing moves a position back, because no client here asks for that.
 */
export function requireNext(incarnation: ReplayedIncarnation, key: string, index: number): void {
  const before = consumerAt(incarnation, key, index - 1);
  const after = consumerAt(incarnation, key, index);
  const lease = leaseBefore(incarnation, key, index);
  const isKept = lease === null || after?.lease === null || after?.lease.holder === lease.holder;
  require(isKept, "leases exclude", () =>
    `entry ${index} gives ${after?.lease?.holder} the lease that ${lease?.holder} has until ${lease?.until}`);
  const isForward = (before?.position ?? 0) <= (after?.position ?? 0);
  require(isForward, "positions go on", () =>
    `entry ${index} moves a consumer back from ${before?.position} to ${after?.position}`);
}

/** A write that was acknowledged is in the log, and its client had the lease if there was one. */
export function judgeWrite(incarnation: ReplayedIncarnation, write: ConsumerWrite): void {
  const { consumer, holder, isMoveUnderLease, written } = write;
  const { version } = written;
  const key = consumerKey(consumer);
  const after = consumerAt(incarnation, key, version);
  require(isSame(after, written), "acknowledged for ever", () =>
    `consumer ${consumer} of entry ${version} is ${JSON.stringify(after)}, not ${JSON.stringify(written)}`);
  const lease = leaseBefore(incarnation, key, version);
  const mayWrite = lease === null ? !isMoveUnderLease : lease.holder === holder;
  require(mayWrite, "leases exclude", () =>
    `${holder} wrote entry ${version}, and the lease was that of ${lease?.holder ?? "no one"}`);
}

export function judgeObservation(
  incarnation: ReplayedIncarnation,
  { consumer, index, seen }: ConsumerObservation,
): void {
  const was = consumerAt(incarnation, consumerKey(consumer), index);
  require(isSame(was, seen), "as of an index", () =>
    `consumer ${consumer} at entry ${index}: ${JSON.stringify(seen)}, not ${JSON.stringify(was)}`);
}

/** Whether a lease was over before its holder gave it back, and another took it. */
export function hasPassedOn(incarnation: ReplayedIncarnation, key: string): boolean {
  const leases = incarnation.metadataEntries
    .filter((metadata) => metadata.key === key)
    .map(({ index }) => consumerAt(incarnation, key, index)?.lease ?? null);
  return leases.some((lease, i) => {
    const before = leases[i - 1] ?? null;
    return before !== null && lease !== null && lease.holder !== before.holder;
  });
}

/** The lease that was there when the leader decided on the entry at `index`, by its clock. */
function leaseBefore(incarnation: ReplayedIncarnation, key: string, index: number): Lease | null {
  const lease = consumerAt(incarnation, key, index - 1)?.lease ?? null;
  const madeAt = incarnation.metadata(key, index)?.madeAt ?? Number.NaN;
  // One that would last much longer than it was asked for was taken by a clock that was ahead.
  const leftMs = lease === null ? 0 : lease.until - madeAt;
  return leftMs > 0 && leftMs <= (lease?.ms ?? 0) * 1.1 ? lease : null;
}

function consumerAt(incarnation: ReplayedIncarnation, key: string, index: number): ConsumerOffset | null {
  const metadata = incarnation.metadata(key, index);
  if (metadata === null || metadata.value === null) return null;
  return { ...decodeConsumer(metadata.value), version: metadata.index };
}

const isSame = (a: ConsumerOffset | null, b: ConsumerOffset | null): boolean =>
  JSON.stringify(a) === JSON.stringify(b);

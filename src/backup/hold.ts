/**
 * The hold that lets a backup read several shards as one consistent state (decision 47).
 *
 * A held shard sends no outputs to other shards, and records none as delivered. The hold is a metadata entry,
 * so new leaders and new shards have it too. It only ends when that entry is removed. So if its version is
 * unchanged at the release, it was never interrupted, whatever the clocks did.
 */

import { decodeWith, encodeWith, objectCodec, toNumber } from "../base/packed.ts";
import { BACKUPS_LOG } from "../log/limits.ts";
import type { Lease } from "../log/outcome.ts";
import type { MetadataCommand } from "../log/types.ts";
import type { LogView } from "../log/view.ts";

/** The key in `BACKUPS_LOG`. */
export const HOLD_KEY = "hold";

/** The hold is a lease without a holder. The leader may remove it once it is no longer in force. */
type HoldLease = Pick<Lease, "until" | "ms">;

export const holdCodec = objectCodec<HoldLease>({ until: toNumber, ms: toNumber });

/** The lease with which a backup holds back this shard's outputs, or null if there is none. */
export function readBackupHold(view: LogView): HoldLease | null {
  const log = view.incarnation(BACKUPS_LOG);
  const stored = log && view.metadata(log.id, HOLD_KEY);
  return stored && decodeWith(holdCodec, stored.value);
}

export const HOLD_MS_MAX = 120_000;

const entry = { kind: "metadata", name: BACKUPS_LOG, key: HOLD_KEY } as const;

/** Replaces any other hold, whose backup then has to try again. */
export function holdCommand(now: number, ms: number): MetadataCommand {
  return { ...entry, value: encodeWith(holdCodec, { until: now + ms, ms }), expectedVersion: null };
}

/** Ends a hold. The leader refuses it unless the hold still has the version that `holdCommand` got. */
export function releaseCommand(version: number): MetadataCommand {
  return { ...entry, value: null, expectedVersion: version };
}

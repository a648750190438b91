/**
 * The hold that lets a backup read several shards as one consistent state (decision 47).
 *
 * A held shard sends no outputs to other shards, and records none as delivered. The hold is a metadata entry,
 * so new leaders and new shards have it too. It only ends when that entry is removed. So if its version is
 * unchanged at the release, it was never interrupted, whatever the clocks did.
 */

import { toDelay } from "../../handlers/rules/keys.ts";
import type { Delay } from "../../handlers/rules/state.ts";
import { encodeValue, MetadataKey } from "../../handlers/rules/typed-metadata.ts";
import { BACKUPS_LOG } from "../../log/limits.ts";
import type { MetadataCommand } from "../../log/types.ts";

/** The key in `BACKUPS_LOG`. Its value is the `Delay` after which the leader may remove it. */
export const HOLD_KEY = "hold";
export const holdKey = new MetadataKey(BACKUPS_LOG, HOLD_KEY, toDelay);

export const HOLD_MS_MAX = 120_000;

const entry = { kind: "metadata", name: BACKUPS_LOG, key: HOLD_KEY } as const;

/** Replaces any other hold, whose backup then has to try again. */
export function holdCommand(now: number, ms: number): MetadataCommand {
  return { ...entry, value: encodeValue({ until: now + ms, ms } satisfies Delay), expectedVersion: null };
}

/** Is refused unless the hold still has the version that `holdCommand` returned. */
export function releaseCommand(version: number): MetadataCommand {
  return { ...entry, value: null, expectedVersion: version };
}

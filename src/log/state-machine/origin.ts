// Which history a shard's indexes belong to, and whether it has data from schema 8 or an earlier one.

import type { MapView } from "../../store/map/keys.ts";
import { nullCodec, schema } from "./schema.ts";
import { TypedKey, take } from "./typed-keys.ts";

/** Stands for the key that an early shard lacks. No shard was created in that millisecond. */
const EARLY_ORIGIN = 1;

/** The shard's origin, or 0 if it has had no log. The names of system logs stay, so it never changes. */
export function originOf(map: MapView): number {
  return schema.origin().get(map) ?? (take(schema.names().ids(map), 1).length > 0 ? EARLY_ORIGIN : 0);
}

/**
 * Whether a map may have keys that schema 8 or an earlier one wrote. Such a shard never gets the key
 * `origin`. So its snapshots, its splits and its backups are all recognized too.
 */
export const hasEarlyKeys = (map: MapView): boolean => originOf(map) === EARLY_ORIGIN;

/**
 * Set once an early batch is restored or imported: see `early-batches.ts`. A release without that file would
 * not recognize the retry of such a call, and would apply it again.
 */
export const earlyBatchesKey = new TypedKey("c/early", nullCodec);

/** Whether a map has anything that only a release with the conversions understands. */
export const hasEarlyData = (map: MapView): boolean =>
  hasEarlyKeys(map) || map.get(earlyBatchesKey.key) !== null;

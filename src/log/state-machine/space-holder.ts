/** Finds what fills a shard, so that nobody is told to trim logs that have no records left. */

import { PRODUCER_MEMORY_MS } from "../limits.ts";
import { ITEM_BYTES, producerBytes } from "../metadata.ts";
import type { MapReads } from "./reads.ts";
import { type NameUsage, schema } from "./schema.ts";
import { take } from "./typed-keys.ts";

/** Data that no trim frees. `until` is when it expires, in ms since the epoch. */
export type SpaceHolder =
  | { readonly kind: "producers" | "tombstones"; readonly until: number }
  | { readonly kind: "metadata" | "handlers" };

/** A full shard refuses many requests, so the estimate reads only this many names, and as many producers. */
const SAMPLE_MAX = 1_000;

/**
 * Says what fills a shard, or returns null if records take most of `usedBytes`. `tombstoneMs` is how long a
 * deleted log's name stays.
 */
export function spaceHolderOf(view: MapReads, usedBytes: number, tombstoneMs: number): SpaceHolder | null {
  const usages = view.usages({ prefix: "", after: null, limit: SAMPLE_MAX });
  const sum = (part: keyof NameUsage): number => usages.reduce((all, [, usage]) => all + usage[part], 0);
  const [records, keys, layer] = [sum("records"), sum("keys"), sum("layer")];
  if (records >= Math.max(keys, layer)) return null;
  // A shard that is almost empty is full too, if its account is.
  if (usages.length < SAMPLE_MAX && keys + layer < usedBytes / 4) return null;
  if (layer > keys) return { kind: "handlers" };

  const [name, largest] = usages.reduce((a, b) => (b[1].keys > a[1].keys ? b : a));
  const deleted = usages.filter(([, { logs }]) => logs === 0);
  const isMostlyDeleted = 2 * deleted.length * ITEM_BYTES > keys;
  const log = view.incarnation(isMostlyDeleted ? (deleted[0]?.[0] ?? name) : name);
  if (log === null) return { kind: "metadata" };
  if (log.deleted) return { kind: "tombstones", until: log.state.changedAt.incarnation + tombstoneMs };

  const producers = take(schema.producers(log.id).scan(view.map), SAMPLE_MAX);
  const bytes = producers.reduce((all, [[id]]) => all + producerBytes(id), 0);
  if (producers.length < SAMPLE_MAX && 2 * bytes < largest.keys) return { kind: "metadata" };
  const newest = Math.max(...producers.map(([, { timestamp }]) => timestamp));
  return { kind: "producers", until: newest + PRODUCER_MEMORY_MS };
}

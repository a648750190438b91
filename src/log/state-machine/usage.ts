/**
 * Keeps a counter of what each name uses, for the quotas of tenants and for splits (decision 20).
 *
 * A tenant is any prefix, and its first request can bring its limits in a token. So the counters are by name
 * and not by tenant. They lie together, and a sum over a thousand names reads a map page or two.
 */

import type { MapChange } from "../../base/map-change.ts";
import { checkedSubtract } from "../../base/soft-invariant.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import type { MapView } from "../../store/map/keys.ts";
import { appendedTotals } from "../entry-codec.ts";
import { isLayerKey } from "../forgotten.ts";
import { ALIASES_LOG, LAYER_LOG, systemLogs } from "../limits.ts";
import { ITEM_BYTES, metadataGrowth, producerBytes } from "../metadata.ts";
import { neededRanges } from "../needed.ts";
import { slotOf, slotOfLog } from "../slot.ts";
import type { LogEntry, LogId, SetMetadataEntry } from "../types.ts";
import type { Incarnation } from "../view.ts";
import type { LayerKeys } from "./layer-keys.ts";
import type { MapReads } from "./reads.ts";
import { type NameUsage, ownerOfKey, schema } from "./schema.ts";

/** What a key of the layer is charged besides its own length and its value's. It covers the indexes. */
export const LAYER_KEY_BYTES = 300;

const unused = { logs: 0, records: 0, keys: 0, layer: 0, changed: toIndex(0) };

export const chargedBytes = ({ records, keys, layer }: NameUsage): number => records + keys + layer;

/** Collects one entry's changes to the counters. */
export class UsageChanges {
  readonly #map: MapView;
  readonly #changed = new Map<string, NameUsage>();

  constructor(map: MapView) {
    this.#map = map;
  }

  get(name: string): NameUsage {
    const known = this.#changed.get(name) ?? schema.usage().at(name).get(this.#map);
    return known ?? { slot: slotOf(name), ...unused };
  }

  set(name: string, parts: Partial<NameUsage>): void {
    this.#changed.set(name, { ...this.get(name), ...parts });
  }

  /** `bytes` is negative for what is freed. */
  add(name: string, part: "records" | "keys" | "layer", bytes: number): void {
    if (bytes === 0) return;
    const usage = this.get(name);
    this.#changed.set(name, {
      ...usage,
      [part]: Math.max(0, checkedSubtract(usage[part], -bytes, "a usage")),
    });
  }

  get changes(): readonly MapChange[] {
    return Array.from(this.#changed, ([name, usage]) => {
      const key = schema.usage().at(name);
      return chargedBytes(usage) === 0 ? key.delete() : key.put(usage);
    });
  }
}

/** The counters that the entry at `index` changes. `log` is as the entry leaves it. */
export function usageChanges(
  entry: LogEntry,
  index: Index,
  log: Incarnation,
  before: MapReads,
  after: MapReads,
  layer: LayerKeys,
): readonly MapChange[] {
  const usage = new UsageChanges(before.map);
  const { name } = log;
  if (entry.kind === "metadata") chargeMetadata(usage, entry, name, before, layer);
  if (entry.kind === "metadata" || systemLogs.includes(name)) return usage.changes;

  if (entry.kind !== "archive") usage.set(name, { changed: index });
  if (entry.kind === "create" || entry.kind === "delete")
    usage.set(name, { slot: slotOfLog(log), logs: Number(!log.deleted), records: 0, keys: ITEM_BYTES });
  usage.add(name, "records", appendedTotals(entry).bytes);
  for (const one of onePerProducer(entry)) usage.add(name, "keys", newProducerBytes(one, log, before));
  for (const freed of logsFreedBy(entry, log, before))
    usage.set(freed.name, { records: storedBytes(freed, after) });
  return usage.changes;
}

/** An entry and the appends that follow in it, with each producer once. */
function onePerProducer(entry: LogEntry): Iterable<LogEntry> {
  if (entry.kind !== "append" || !entry.following) return [entry];
  return new Map([entry, ...entry.following].map((one) => [one.producer?.id, one])).values();
}

/** A producer is charged once, from its first batch until the cleanup frees its last key. */
function newProducerBytes(entry: LogEntry, log: Incarnation, before: MapReads): number {
  const producer = "producer" in entry ? entry.producer : null;
  // Only a restore begins in the middle of a producer's batches.
  if (producer === null || (producer.seq > 0 && log.state.restored === null)) return 0;
  return before.lastBatch(log.id, producer.id) === null ? producerBytes(producer.id) : 0;
}

/** The logs that may store fewer records after an entry. A fork's trim or end frees its ancestors'. */
function logsFreedBy(entry: LogEntry, log: Incarnation, before: MapReads): readonly Incarnation[] {
  // An ancestor may have thousands of forks, so it is only counted again if it loses records.
  const losesRecords = ({ id }: Incarnation): boolean =>
    (entry.derived ?? []).some(
      (change) =>
        "from" in change &&
        ownerOfKey(change.from) === id &&
        !change.from.startsWith(schema.forks(id).all.from),
    );
  const ancestors = (fork: Incarnation | null) =>
    fork?.state.fork?.lineage
      .flatMap((ancestor) => before.incarnationOf(ancestor.log) ?? [])
      .filter(losesRecords) ?? [];
  if (entry.kind === "create") return ancestors(before.incarnation(log.name));
  const freesNothing = entry.kind === "append" || (entry.kind === "alter" && !entry.trims);
  return freesNothing ? [] : [log, ...ancestors(log)];
}

/** The bytes of a log's records, including those that it only keeps for its forks. */
function storedBytes({ id, state, deleted }: Incarnation, view: MapReads): number {
  const { bytes } = view.tail(id);
  const isArchived = state.archived > state.start;
  const first = nextStored(id, 0, isArchived, view);
  const isForForks = first !== null && (deleted || first.until <= state.earliest);
  if (!isForForks) return deleted ? 0 : bytes - state.trimmedBytes;
  // The last batch before each gap, by its end. Several needed ranges may share one.
  const lasts = neededRanges(id, view).flatMap(
    ({ until }) => (until < Infinity && view.batchAt(id, until - 1)) || [],
  );
  let stored = bytes - first.bytesBefore;
  for (const [end, last] of new Map(lasts.map((one) => [one.start + one.count, one])))
    stored -= Math.max(0, (nextStored(id, end, isArchived, view)?.bytesBefore ?? bytes) - last.bytes);
  return stored;
}

/** The first segment or batch that ends after `seq`, with the bytes of all records before it. */
function nextStored(log: LogId, seq: number, isArchived: boolean, view: MapReads) {
  const [segment] = isArchived ? view.segments(log, seq, 1) : [];
  if (segment !== undefined) {
    // A segment is only ever kept whole. Its length slightly overestimates the records in it.
    const length = segment.blocks.reduce((sum, block) => sum + block.length, 0);
    return { until: segment.until, bytesBefore: Math.max(0, segment.bytes - length) };
  }
  const batches = schema.batches(log);
  const [batch] = batches.values(view.map, batches.after(seq));
  return batch ? { until: batch.start + batch.count, bytesBefore: batch.bytes - batch.records.length } : null;
}

export function chargeMetadata(
  usage: UsageChanges,
  entry: SetMetadataEntry,
  name: string,
  view: MapReads,
  layer: LayerKeys,
): void {
  const { key } = entry;
  if (isLayerKey(name, key)) {
    const payer = layer.payerOf(name, key);
    if (payer !== null) usage.add(payer, name === LAYER_LOG ? "layer" : "keys", layerGrowth(entry, view));
  } else if (name === ALIASES_LOG) {
    // An alias stays for ever. It has its own counter, because a log of that name would have another slot.
    usage.set(`${key}#alias`, { slot: slotOf(key), keys: ITEM_BYTES });
  } else if (!systemLogs.includes(name)) usage.add(name, "keys", metadataGrowth(entry, view));
}

function layerGrowth({ log, key, value }: SetMetadataEntry, view: MapReads): number {
  const charge = (of?: Uint8Array | null) => (of ? LAYER_KEY_BYTES + key.length + of.length : 0);
  return charge(value) - charge(view.metadata(log, key)?.value);
}

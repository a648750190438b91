/**
 * Finds the batches of a producer, so that a retry gets the answer of its first attempt.
 *
 * A key for each batch would double what an append stores, and a trim would have to read all its batches to
 * name those keys. With one key for each producer, the retry of an old batch would have to search the whole
 * log. So a log is divided into *zones*, and a producer has a key in each zone where it appended, with its
 * last batch there. An append overwrites one key, a search reads one zone, and a trim leaves the keys alone.
 * `cleanup.ts` removes them later.
 */

import type { KeyRange } from "../../base/map-change.ts";
import type { MapView } from "../../store/map/keys.ts";
import type { LoggedBatch, LogId, ProducerTuple } from "../types.ts";
import type { BatchPosition, ProducerBatch } from "../view.ts";
import { schema } from "./schema.ts";

/** A new zone begins whenever a log passes a multiple of either number. They are part of the format. */
const ZONE_RECORDS = 1_024;
const ZONE_BYTES = 262_144;

/** The zone in which a batch ends. */
export const zoneOf = ({ start, count, bytes }: BatchPosition): number =>
  Math.floor((start + count) / ZONE_RECORDS) + Math.floor(bytes / ZONE_BYTES);

/** The keys of a producer in `zone` and in all earlier zones. */
export const producerKeys = (log: LogId, producer: string, zone = Number.MAX_SAFE_INTEGER): KeyRange =>
  schema.producers(log).between([producer, zone], [producer, 0]);

export function toProducerBatch(batch: LoggedBatch, { id: _, ...numbers }: ProducerTuple): ProducerBatch {
  const { index, term, start, count, timestamp } = batch;
  return { index, term, start, count, timestamp, ...numbers };
}

export function lastProducerBatch(map: MapView, log: LogId, producer: string): ProducerBatch | null {
  const [last = null] = schema.producers(log).values(map, producerKeys(log, producer));
  return last;
}

/**
 * The newest batch of a producer that `isOldEnough`, which must then hold for its earlier batches too. A
 * trimmed or archived batch is only found while it has a key.
 */
export function findProducerBatch(
  map: MapView,
  log: LogId,
  producer: string,
  isOldEnough: (batch: ProducerBatch) => boolean,
): ProducerBatch | null {
  const earliest = schema.incarnation(log).get(map)?.state.earliest ?? 0;
  let older: ProducerBatch | null = null;
  let newer: ZonePart | null = null;
  // A binary search for the oldest zone whose last batch is too new. It begins with the newest zone.
  for (let low = 0, high = Number.MAX_SAFE_INTEGER; low <= high; ) {
    const middle: number = newer === null ? high : Math.ceil((low + high) / 2);
    const last = lastUpTo(map, log, producer, middle);
    // Suppose that a producer was forgotten after its batch 9, and has started over in a later zone. A search
    // for its new batch 3 must not go on to the zone of batch 9. Only trimmed batches are forgotten.
    if (last === null || isOldEnough(last.batch) || last.batch.start + last.batch.count <= earliest) {
      older = last !== null && isOldEnough(last.batch) ? last.batch : null;
      low = middle + 1;
    } else {
      newer = { zone: last.zone, from: earliest, until: last.batch.start };
      high = last.zone - 1;
    }
  }
  if (newer === null) return older;
  for (const stored of batchesBackwards(map, log, newer)) {
    const batch = stored.producer?.id === producer ? toProducerBatch(stored, stored.producer) : null;
    if (batch !== null && isOldEnough(batch)) return batch;
  }
  return older;
}

/** A producer's last batch in `zoneMax` or before. */
function lastUpTo(map: MapView, log: LogId, producer: string, zoneMax: number) {
  for (const [[, zone], batch] of schema.producers(log).scan(map, producerKeys(log, producer, zoneMax)))
    return { zone, batch };
  return null;
}

/** The batches of a zone that end in (from, until]. */
interface ZonePart {
  readonly zone: number;
  readonly from: number;
  readonly until: number;
}

/** A batch is keyed by its end, so its start is the key of the batch before it. */
function* batchesBackwards(
  map: MapView,
  log: LogId,
  { zone, from, until }: ZonePart,
): Generator<LoggedBatch> {
  const batches = schema.batches(log);
  for (let end = until; end > from; ) {
    const batch = batches.at(end).get(map);
    if (batch === null || zoneOf(batch) !== zone) return;
    yield batch;
    end = batch.start;
  }
}

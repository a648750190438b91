/**
 * Gives existing logs a past, by writing keys straight into the pages. Young logs share pages, which flatters
 * every bill, and to decide millions of appends would take hours.
 */

import { deleteRange, type MapChange } from "../../../../src/base/map-change.ts";
import { pack } from "../../../../src/base/packed.ts";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { RESULT_MEMORY_MS } from "../../../../src/handlers/rules/app-state.ts";
import { dueKey } from "../../../../src/handlers/rules/due.ts";
import { sourceKeys } from "../../../../src/handlers/rules/keys.ts";
import { fingerprintOf } from "../../../../src/log/fingerprint.ts";
import { producerBytes } from "../../../../src/log/metadata.ts";
import { toProducerBatch, zoneOf } from "../../../../src/log/state-machine/producers.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { dueId, schema } from "../../../../src/log/state-machine/schema.ts";
import { LAYER_KEY_BYTES, UsageChanges } from "../../../../src/log/state-machine/usage.ts";
import { type LoggedBatch, type ProducerTuple, toSeq } from "../../../../src/log/types.ts";
import type { Incarnation } from "../../../../src/log/view.ts";
import { Blobs } from "../../../../src/store/blobs.ts";
import { StoreMemory } from "../../../../src/store/memory.ts";
import { OrderedMap } from "../../../../src/store/ordered-map.ts";
import { RowCounter } from "../../../../src/store/row-counter.ts";
import type { BilledShard } from "../billed-shard.ts";
import { options } from "./machine.ts";

/** Where each aged log ends. Large numbers take more bytes. */
export const PAST_RECORDS = 1_000_000;

const LOAD_BYTES = 2_000_000;

/** The Worker computes fingerprints, so only their size matters to a node. */
const fingerprint = fingerprintOf(new Uint8Array(0));

export const tupleOf = (id: string, seq = 0): ProducerTuple => ({ id, epoch: 0, seq, fingerprint });

export interface Past {
  readonly name: string;
  /** The log keeps this many equal batches of one record. The earlier ones are trimmed. */
  readonly kept: number;
  readonly records: Uint8Array;
  /** The keys of producers: who has appended how many records before the end, and when. */
  readonly producers?: readonly { readonly id: string; readonly back: number; readonly at: number }[];
  /** When a handler has answered the last calls. */
  readonly results?: { readonly handler: string; readonly times: readonly number[] };
}

/** The shard's handlers count as having handled the whole past. */
export async function loadPast(shard: BilledShard, pasts: Iterable<Past>): Promise<void> {
  const { disk, now } = shard.world;
  // This drops the Raft log. A new member would otherwise replay that, and never get the past.
  await shard.checkpoint("requestVacuum");
  shard.evict();
  const { database } = shard.machine(1);
  const memory = new StoreMemory();
  const shared = { blobs: new Blobs(database.sql, memory), log: { firstBlobId: 0 } };
  const map = new OrderedMap(database, memory, options.store, new RowCounter(), shared);
  const flush = (): Promise<void> => {
    map.beginCheckpoint(map.indexes.complete);
    while (map.isCheckpointing) map.continueCheckpoint();
    return disk.sync();
  };
  for (const past of pasts) {
    for (const change of [...changesOf(past, new MapReads(map), now())]) map.apply(change);
    if (map.recentBytes > LOAD_BYTES) await flush();
  }
  await flush();
  for (const id of [2, 3]) {
    disk.sql.exec(`DELETE FROM pages_${id}; INSERT INTO pages_${id} SELECT * FROM pages_1`);
    await disk.sync();
  }
  // A leader's hints say what is due next. They end with its term.
  for (const to of [2, 1]) {
    shard.ask({ kind: "transfer", to });
    await shard.rest();
  }
}

function* changesOf(past: Past, view: MapReads, now: number): Generator<MapChange> {
  const { name, kept, records, producers = [] } = past;
  const log = view.incarnation(name);
  if (log === null) throw new Error(`There is no log ${name}.`);
  const { id, index } = log;
  const producer = producers[0] ? tupleOf(producers[0].id) : null;
  const batchBefore = (end: number, timestamp = now): LoggedBatch => ({
    index,
    term: 1,
    start: toSeq(end - 1),
    count: 1,
    timestamp,
    bytes: end * records.length,
    producer,
    records,
  });
  const earliest = toSeq(PAST_RECORDS - kept);
  const batches = schema.batches(id);
  yield deleteRange(batches.all);
  for (let end = earliest + 1; end <= PAST_RECORDS; end += 1) yield batches.at(end).put(batchBefore(end));
  yield schema
    .tail(id)
    .put({ seq: toSeq(PAST_RECORDS), bytes: PAST_RECORDS * records.length, timestamp: now });
  const state = { ...log.state, earliest, trimmedBytes: earliest * records.length };
  yield schema.incarnation(id).put({ ...log, state });
  const cursors = mapKeys.cursors(id);
  for (const [handler, cursor] of cursors.scan(view.map, cursors.all))
    yield cursors.at(handler).put({ ...cursor, position: PAST_RECORDS });

  const usage = new UsageChanges(view.map);
  const keys = schema.producers(id);
  for (const one of producers) {
    const batch = batchBefore(PAST_RECORDS - one.back, one.at);
    yield keys.at([one.id, zoneOf(batch)]).put(toProducerBatch(batch, tupleOf(one.id)));
  }
  usage.set(name, { records: kept * records.length });
  usage.add(name, "keys", producers.length * producerBytes(producer?.id ?? ""));
  if (past.results) yield* resultsOf(log, past.results, usage);
  yield* usage.changes;
}

function* resultsOf(
  { id: log, name, index: version }: Incarnation,
  { handler, times }: Required<Past>["results"],
  usage: UsageChanges,
): Generator<MapChange> {
  for (const [back, at] of times.entries()) {
    const seq = PAST_RECORDS - 1 - back;
    const { key } = sourceKeys.result(handler, name, seq);
    const value = pack([{ seq, at, json: `${seq}` }]);
    const due = dueKey("results", at + RESULT_MEMORY_MS);
    yield schema.metadata(log).at(key).put({ version, timestamp: at, due, value });
    // The due keys of the next results to expire are enough. Nothing touches those in between.
    if (times.length - back <= 30) yield schema.due().at(dueId(due, version)).put({ log, key });
    usage.add(name, "keys", LAYER_KEY_BYTES + key.length + value.length);
  }
}

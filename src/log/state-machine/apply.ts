/**
 * The state machine (paper §2): what each entry changes in the ordered map. `schema.ts` lists the keys.
 *
 * Applying reads nothing. An entry says "the tail is 8", never "add one to the tail". So a key ends up as its
 * last change left it, whatever it was before, and it is harmless to apply the log again from an earlier
 * index. A restart inside a checkpoint relies on that, and so does a copy of a map that is changing.
 */

import type { MapChange, Payload } from "../../base/map-change.ts";
import { deleteRange } from "../../base/map-change.ts";
import { CodecError } from "../../base/packed.ts";
import type { Entry, Index } from "../../raft/types.ts";
import { batchOfEntry, continuesTransaction, decodeLogEntry, toLogEntry } from "../entry-codec.ts";
import {
  type AppendEntry,
  type CreateEntry,
  type DeleteEntry,
  type LogEntry,
  type LoggedBatch,
  type LogId,
  type ProducerTuple,
  type SetMetadataEntry,
  toSeq,
} from "../types.ts";
import { laterFields } from "../verbatim.ts";
import type { Tail } from "../view.ts";
import { removedByDeletion } from "./log-keys.ts";
import { toProducerBatch, zoneOf } from "./producers.ts";
import { dueId, schema } from "./schema.ts";

/** Where an entry is in the Raft log. */
export type EntryId = Pick<Entry, "index" | "term">;

/** What the store needs to know about entries. */
export const stateMachine = { apply: applyEntry, continues: continuesTransaction, payloadOf };

/** The changes of an entry, in the order in which they must be made. Throws `CodecError`. */
export function applyEntry(entry: Entry): readonly MapChange[] {
  // No-ops and configurations only concern Raft.
  return entry.kind === "command" ? applyLogEntry(decodeLogEntry(entry.data), entry) : [];
}

/** Like `applyEntry`, for a command that is decoded already. */
export function applyLogEntry(entry: LogEntry, id: EntryId): readonly MapChange[] {
  const batch = loggedBatch(entry, id);
  const others = changesBesidesBatch(entry, id, batch);
  return batch?.records.length ? [keyOfBatch(entry, batch).put(batch), ...others] : others;
}

/** An entry's records, or null if it has none. */
function payloadOf(encoded: Entry): Payload | null {
  const entry = ifDecodable(encoded);
  const batch = entry && loggedBatch(entry, encoded);
  if (entry === null || !batch?.records.length) return null;
  const typed = keyOfBatch(entry, batch);
  return {
    bytes: batch.records,
    key: typed.key,
    encodeValue: () => typed.encodeShared(batch),
    otherChanges: () => changesBesidesBatch(entry, encoded, batch),
  };
}

/** The log stores whatever Raft gives it. An entry that can't be decoded only fails once it is applied. */
function ifDecodable(entry: Entry): LogEntry | null {
  try {
    return toLogEntry(entry);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

function changesBesidesBatch(entry: LogEntry, id: EntryId, batch: LoggedBatch | null): readonly MapChange[] {
  const log = logOfEntry(entry, id.index);
  const changes = [schema.tail(log).put(tailOfEntry(entry)), ...changesOfKind(entry, log, id)];
  if (batch?.producer) changes.push(putProducer(log, batch, batch.producer));
  if ("state" in entry) {
    const { name, state, kind } = entry;
    changes.push(
      schema.incarnation(log).put({ id: log, name, state, deleted: kind === "delete", index: id.index }),
    );
  }
  return entry.derived ? changes.concat(entry.derived) : changes;
}

function putProducer(log: LogId, batch: LoggedBatch, producer: ProducerTuple): MapChange {
  const key = schema.producers(log).at([producer.id, zoneOf(batch)]);
  const [value, later] = [toProducerBatch(batch, producer), laterFields.get(producer)];
  if (later) laterFields.set(value, later);
  return key.put(value);
}

/**
 * The changes of the appends that follow in an entry, without those that a later one would overwrite. The
 * batches stay in order. A backup may copy these changes, and its restore reads the file again whenever a
 * batch comes too early.
 */
export function* followingChanges({ log, following = [] }: AppendEntry, id: EntryId): Generator<MapChange> {
  const batches = following.flatMap((entry) => loggedBatch(entry, id) ?? []);
  const keys = schema.batches(log);
  for (const batch of batches) yield keys.at(batch.start + batch.count).put(batch);
  // They are all in one zone, so each producer has one key.
  for (const batch of new Map(batches.map((one) => [one.producer?.id, one])).values())
    if (batch.producer) yield putProducer(log, batch, batch.producer);
  const last = following.at(-1);
  if (last) yield schema.tail(log).put(tailOfEntry(last));
}

/** The incarnation that the entry at `index` belongs to. */
export const logOfEntry = (entry: LogEntry, index: Index): LogId =>
  entry.kind === "create" ? index : entry.log;

/** The end of an entry's log, with the entry's batch. */
export function tailOfEntry(entry: LogEntry): Tail {
  const batch = batchOfEntry(entry);
  return {
    seq: toSeq(entry.start + (batch?.count ?? 0)),
    bytes: entry.bytes + (batch?.records.length ?? 0),
    timestamp: entry.timestamp,
  };
}

function changesOfKind(entry: LogEntry, log: LogId, id: EntryId): Iterable<MapChange> {
  switch (entry.kind) {
    case "create":
      return create(entry, log);
    case "append":
    case "alter":
      return [];
    case "delete":
      return remove(entry);
    case "metadata":
      return setMetadata(entry, id.index);
    case "archive": {
      const { until } = entry.segment;
      return [
        schema.segments(log).at(until).put(entry.segment),
        deleteRange(schema.batches(log).upTo(until)),
      ];
    }
  }
}

function* create({ name, state }: CreateEntry, log: LogId): Generator<MapChange> {
  yield schema.names().at(name).put(log);
  yield schema.existingNames().at(name).put(null);
  if (state.fork !== null) yield schema.forks(state.fork.source).at(log).put(null);
}

const noBatch = { count: 0, records: new Uint8Array(0) };

/** A producer can come without records: if it closes the log, or if its trimmed batch is restored. */
function loggedBatch(entry: LogEntry, { index, term }: EntryId): LoggedBatch | null {
  if (!("producer" in entry)) return null;
  const { start, timestamp, producer } = entry;
  const { count, records } = batchOfEntry(entry) ?? noBatch;
  return { index, term, start, count, timestamp, bytes: tailOfEntry(entry).bytes, producer, records };
}

const keyOfBatch = (entry: LogEntry, { index, start, count }: LoggedBatch) =>
  schema.batches(logOfEntry(entry, index)).at(start + count);

/** Forks may still read the records, so the entry's `derived` says which of those go. */
function* remove({ name, log }: DeleteEntry): Generator<MapChange> {
  yield schema.existingNames().at(name).delete();
  yield* removedByDeletion(log).map(deleteRange);
}

export function* setMetadata(entry: SetMetadataEntry, version: Index): Generator<MapChange> {
  const { log, key, value, timestamp, due = null } = entry;
  if (value === null) {
    yield schema.metadata(log).at(key).delete();
    yield schema.removals(log).at(key).put(timestamp);
  } else {
    yield schema.metadata(log).at(key).put({ version, timestamp, due, value });
    if (due !== null) yield schema.due().at(dueId(due, version)).put({ log, key });
  }
}

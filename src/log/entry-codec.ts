/**
 * Encodes a `LogEntry` as the data of a Raft entry. These bytes end up in rows, in the archive and in
 * backups, so existing tags and fields must keep their meaning and order.
 */

import { deleteRange, type MapChange } from "../base/map-change.ts";
import {
  type Codec,
  CodecError,
  listCodec,
  nullable,
  pack,
  toBoolean,
  toBytes,
  toList,
  toNatural,
  toRaftIndex,
  toText,
  tuple,
  unpack,
} from "../base/packed.ts";
import { crc32c } from "../raft/crc32c.ts";
import type { Entry } from "../raft/types.ts";
import { requiredFormat } from "./format-of.ts";
import { toPosition } from "./position-codec.ts";
import { logStateCodec, producerCodec } from "./state-codec.ts";
import type { Batch, Block, EntryIds, LogEntry, LoggedBatch, Segment } from "./types.ts";
import { remembering } from "./verbatim.ts";

/** The tag that identifies each kind of entry. Tags are stored, so never reuse one. */
const tags = {
  create: 0,
  append: 1,
  delete: 2,
  alter: 3,
  metadata: 4,
  archive: 5,
} as const satisfies Readonly<Record<LogEntry["kind"], number>>;

/** The tag is the third byte of an encoded entry, after the list's length and the format. */
const TAG_AT = 2;

/** The bit of a tag that says that the entry's transaction continues. A tag below 128 stays one byte. */
const CONTINUES = 0x40;

const kinds = new Map<unknown, LogEntry["kind"]>(
  (Object.keys(tags) as LogEntry["kind"][]).flatMap((kind) => [
    [tags[kind], kind],
    [tags[kind] | CONTINUES, kind],
  ]),
);

export const segmentCodec = tuple<Segment>({
  term: toNatural,
  from: toPosition,
  until: toPosition,
  bytes: toNatural,
  timestamp: toNatural,
  blocks: listCodec(
    tuple({ until: toPosition, timestamp: toNatural, length: toNatural, checksum: toNatural }),
  ),
  slot: toNatural,
});

const state = remembering(logStateCodec);
const position = { log: toRaftIndex, start: toPosition, bytes: toNatural };
const batch = nullable(tuple<Batch>({ count: toNatural, records: toBytes }));
const appended = { producer: nullable(producerCodec), batch };

/** A key alone, with a value, or with the end of a range. */
export const mapChangeCodec: Codec<MapChange> = {
  write(change) {
    if (change.kind === "delete-range") return [change.from, change.until];
    return change.kind === "put" ? [change.key, change.value] : [change.key];
  },
  read(field) {
    const [first, second] = toList(field);
    const key = toText(first);
    if (typeof second === "string") return deleteRange({ from: key, until: second });
    return second === undefined ? { kind: "delete", key } : { kind: "put", key, value: toBytes(second) };
  },
};

const derivedCodec = listCodec(mapChangeCodec);

const idsCodec = nullable(
  tuple<EntryIds>({
    parts: listCodec(tuple({ id: toText, offset: toNatural, count: toNatural })),
    tailEpoch: nullable(toNatural),
  }),
);

/** The fields after an entry's tag, time, derived changes and ids. Appends are hot, and are coded by hand. */
const codecs = {
  create: tuple({
    name: toText,
    start: toPosition,
    bytes: toNatural,
    state,
    ...appended,
    replaces: nullable(toRaftIndex),
  }),
  delete: tuple({ name: toText, ...position, state }),
  alter: tuple({ name: toText, ...position, trims: toBoolean, state, ...appended }),
  metadata: tuple({ ...position, key: toText, value: nullable(toBytes), due: nullable(toText) }),
  archive: tuple({ name: toText, ...position, state, segment: remembering(segmentCodec) }),
};

/** The data of a Raft entry. */
export function encodeLogEntry(entry: LogEntry): Uint8Array {
  const { kind, timestamp, derived = [], ids = null } = entry;
  return pack(
    [tags[kind], timestamp, derivedCodec.write(derived), idsCodec.write(ids), ...fieldsOf(entry)],
    requiredFormat(entry),
  );
}

function fieldsOf(entry: LogEntry): readonly unknown[] {
  switch (entry.kind) {
    case "append": {
      const { log, start, count, records, bytes, producer } = entry;
      return [log, start, count, records, bytes, ...(producer === null ? [] : producerCodec.write(producer))];
    }
    case "create":
      return codecs.create.write({ ...entry, replaces: entry.replaces ?? null });
    case "alter":
      return codecs.alter.write(entry);
    case "delete":
      return codecs.delete.write(entry);
    case "metadata":
      return codecs.metadata.write({ ...entry, due: entry.due ?? null });
    case "archive":
      return codecs.archive.write(entry);
  }
}

const tagOf = (data: Uint8Array): number => data[TAG_AT] ?? 0;

/** Whether an encoded entry sets metadata, without decoding it. */
export const isMetadataEntry = (data: Uint8Array): boolean => (tagOf(data) & ~CONTINUES) === tags.metadata;

/** A copy of an encoded entry, marked so that it only commits together with the next one. */
export const markContinues = (data: Uint8Array): Uint8Array => data.with(TAG_AT, tagOf(data) | CONTINUES);

/** Whether the next entry belongs to the same transaction (decision 42). */
export const continuesTransaction = ({ kind, data }: Entry): boolean =>
  kind === "command" && (tagOf(data) & CONTINUES) !== 0;

/** The inverse of `encodeLogEntry`. Records are a view on `data`. Throws `CodecError`. */
export function decodeLogEntry(data: Uint8Array): LogEntry {
  const [tag, time, changes, ...fields] = unpack(data);
  // Schemas 6 and 8 have no ids. The first field of their kind comes here instead: a name, or a log's id.
  const packedIds = typeof fields[0] === "object" ? fields.shift() : null;
  const kind = kinds.get(tag);
  if (kind === undefined) throw new CodecError("an entry's kind is not known");
  const entry = fromFields(kind, toNatural(time), fields);
  const derived = derivedCodec.read(changes);
  const ids = idsCodec.read(packedIds);
  return Object.assign(entry, derived.length > 0 && { derived }, ids && { ids });
}

/** Like `decodeLogEntry`. It returns null for a no-op or a configuration, which belong to no log. */
export const toLogEntry = ({ kind, data }: Entry): LogEntry | null =>
  kind === "command" ? decodeLogEntry(data) : null;

function fromFields(kind: LogEntry["kind"], timestamp: number, fields: readonly unknown[]): LogEntry {
  switch (kind) {
    case "append": {
      const [log, start, count, records, bytes, ...producer] = fields;
      return {
        kind,
        timestamp,
        log: toRaftIndex(log),
        start: toPosition(start),
        bytes: toNatural(bytes),
        count: toNatural(count),
        records: toBytes(records),
        producer: producer.length === 0 ? null : producerCodec.read(producer),
      };
    }
    case "create": {
      const { replaces, ...created } = codecs.create.read(fields);
      return { kind, timestamp, ...created, ...(replaces !== null && { replaces }) };
    }
    case "alter":
      return { kind, timestamp, ...codecs.alter.read(fields) };
    case "delete":
      return { kind, timestamp, ...codecs.delete.read(fields) };
    case "metadata": {
      const { due, ...metadata } = codecs.metadata.read(fields);
      return { kind, timestamp, ...metadata, ...(due !== null && { due }) };
    }
    case "archive":
      return { kind, timestamp, ...codecs.archive.read(fields) };
  }
}

/** The records that an entry appends, or null if it appends none. */
export function batchOfEntry(entry: LogEntry): Batch | null {
  switch (entry.kind) {
    case "append":
      return entry;
    case "create":
    case "alter":
      return entry.batch;
    case "delete":
    case "metadata":
    case "archive":
      return null;
  }
}

/** The number and the size of the records in a new entry, including the appends that follow in it. */
export function appendedTotals(entry: LogEntry): { readonly count: number; readonly bytes: number } {
  const last = (entry.kind === "append" && entry.following?.at(-1)) || entry;
  const batch = batchOfEntry(last);
  return {
    count: last.start - entry.start + (batch?.count ?? 0),
    bytes: last.bytes - entry.bytes + (batch?.records.length ?? 0),
  };
}

/** The records must stay last: see `Payload`. */
export const batchCodec = tuple<LoggedBatch>({
  index: toRaftIndex,
  term: toNatural,
  start: toPosition,
  count: toNatural,
  timestamp: toNatural,
  bytes: toNatural,
  producer: nullable(producerCodec),
  records: toBytes,
});

/** Encodes batches as one block of an archive segment. */
export const encodeBlock = (batches: readonly LoggedBatch[]): Uint8Array =>
  pack(batches.map(batchCodec.write));

/** The batches of an intact block. Their records are views on `bytes`. Throws `CodecError`. */
export const decodeBlock = (bytes: Uint8Array): readonly LoggedBatch[] => unpack(bytes).map(batchCodec.read);

/** Whether a block has the length and checksum that its segment's entry recorded. */
export function isIntactBlock(bytes: Uint8Array, { length, checksum }: Block): boolean {
  return bytes.length === length && crc32c(bytes) === checksum;
}

import crc32c from "crc-32/crc32c.js";
import type { Entry } from "../raft/types.ts";
import { formatOf } from "./format-of.ts";
import {
  CodecError,
  pack,
  toBoolean,
  toBytes,
  toList,
  toNatural,
  toNullable,
  toPosition,
  toRaftIndex,
  toText,
  unpack,
} from "./packed.ts";
import { decodeLogState, encodeLogState, fromProducer, toProducer } from "./state-codec.ts";
import { type Batch, type LogEntry, type LogState, toSeq, type Volume, type VolumePart } from "./types.ts";

/** The kind, in the first field of a packed entry. Stored, so a number is never reused for another kind. */
const tags = {
  create: 0,
  append: 1,
  delete: 2,
  alter: 3,
  document: 4,
  archive: 5,
} as const satisfies Readonly<Record<LogEntry["kind"], number>>;

const kinds = new Map<unknown, LogEntry["kind"]>(
  (Object.keys(tags) as LogEntry["kind"][]).map((kind) => [tags[kind], kind]),
);

/** The data of a Raft entry. */
export function encodeLogEntry(entry: LogEntry): Uint8Array {
  return pack([tags[entry.kind], entry.timestamp, ...fieldsOf(entry)], formatOf(entry));
}

function fieldsOf(entry: LogEntry): readonly unknown[] {
  const { start, bytes } = entry;
  switch (entry.kind) {
    case "create":
      return [entry.name, start, bytes, encodeLogState(entry.state), ...batchFields(entry.batch)];
    case "append": {
      const { log, count, records, producer } = entry;
      return [log, start, count, records, bytes, ...(producer === null ? [] : fromProducer(producer))];
    }
    case "delete":
      return [entry.name, entry.log, start, bytes, encodeLogState(entry.state)];
    case "alter": {
      const { name, log, trims, state, batch, producer } = entry;
      const writer = producer && fromProducer(producer);
      return [name, log, start, bytes, trims, encodeLogState(state), writer, ...batchFields(batch)];
    }
    case "document":
      return [entry.log, start, bytes, entry.key, entry.value];
    case "archive":
      return [entry.name, entry.log, start, bytes, encodeLogState(entry.state), fromVolume(entry.volume)];
  }
}

const batchFields = (batch: Batch | null): readonly unknown[] =>
  batch === null ? [] : [batch.count, batch.records];

/** Decodes what `encodeLogEntry` gave. Records are a view on `data`. Throws `CodecError`. */
export function decodeLogEntry(data: Uint8Array): LogEntry {
  const [tag, time, ...fields] = unpack(data);
  const kind = kinds.get(tag);
  if (kind === undefined) throw new CodecError("an entry's kind is not known");
  return toLogEntry(kind, toNatural(time), fields);
}

function toLogEntry(kind: LogEntry["kind"], timestamp: number, fields: readonly unknown[]): LogEntry {
  switch (kind) {
    case "create": {
      const [name, start, bytes, state, ...batch] = fields;
      const head = { kind, timestamp, name: toText(name), start: toPosition(start), bytes: toNatural(bytes) };
      return { ...head, state: toState(state), batch: toBatch(batch) };
    }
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
        producer: producer.length === 0 ? null : toProducer(producer),
      };
    }
    case "delete": {
      const [name, log, start, bytes, state] = fields;
      return { kind, timestamp, name: toText(name), ...toPlace(log, start, bytes), state: toState(state) };
    }
    case "alter": {
      const [name, log, start, bytes, trims, state, producer, ...batch] = fields;
      const head = { kind, timestamp, name: toText(name), ...toPlace(log, start, bytes) };
      const change = { trims: toBoolean(trims), state: toState(state) };
      return { ...head, ...change, producer: toNullable(producer, toProducer), batch: toBatch(batch) };
    }
    case "document": {
      const [log, start, bytes, key, value] = fields;
      const head = { kind, timestamp, ...toPlace(log, start, bytes) };
      return { ...head, key: toText(key), value: toNullable(value, toBytes) };
    }
    case "archive": {
      const [name, log, start, bytes, state, volume] = fields;
      const head = { kind, timestamp, name: toText(name), ...toPlace(log, start, bytes) };
      return { ...head, state: toState(state), volume: toVolume(volume) };
    }
  }
}

function toPlace(log: unknown, start: unknown, bytes: unknown) {
  return { log: toRaftIndex(log), start: toPosition(start), bytes: toNatural(bytes) };
}

const toState = (value: unknown): LogState => decodeLogState(toBytes(value));

function toBatch([count, records]: readonly unknown[]): Batch | null {
  return count === undefined ? null : { count: toNatural(count), records: toBytes(records) };
}

/** The records that an entry appends; null if it appends none. */
export function batchOf(entry: LogEntry): Batch | null {
  switch (entry.kind) {
    case "append":
      return entry;
    case "create":
    case "alter":
      return entry.batch;
    case "delete":
    case "document":
    case "archive":
      return null;
  }
}

function fromVolume({ term, from, until, bytes, timestamp, parts, slot }: Volume): readonly unknown[] {
  const packed = parts.map((part) => [part.until, part.timestamp, part.length, part.checksum]);
  return [term, from, until, bytes, timestamp, packed, slot];
}

function toVolume(value: unknown): Volume {
  const [term, from, until, bytes, timestamp, parts, slot] = toList(value);
  return {
    term: toNatural(term),
    from: toPosition(from),
    until: toPosition(until),
    bytes: toNatural(bytes),
    timestamp: toNatural(timestamp),
    parts: toList(parts).map(toPart),
    slot: toNatural(slot),
  };
}

function toPart(value: unknown): VolumePart {
  const [until, timestamp, length, checksum] = toList(value).map(toNatural);
  if (until === undefined || timestamp === undefined || length === undefined || checksum === undefined)
    throw new CodecError("a part of a volume is incomplete");
  return { until: toSeq(until), timestamp, length, checksum };
}

/** The bytes of a part of a volume: entries with batches. */
export function encodePart(entries: readonly Entry[]): Uint8Array {
  return pack(entries.map(({ index, term, checksum, data }) => [index, term, checksum, data]));
}

/** The entries of an intact part. Their data are views on `bytes`. Throws `CodecError`. */
export const decodePart = (bytes: Uint8Array): readonly Entry[] => unpack(bytes).map(toEntry);

/** Whether these are the bytes that a volume's entry names. */
export function isIntactPart(bytes: Uint8Array, { length, checksum }: VolumePart): boolean {
  return bytes.length === length && checksumOf(bytes) === checksum;
}

/** CRC-32C of a part of a volume. */
export const checksumOf = (bytes: Uint8Array): number => crc32c.buf(bytes) >>> 0;

function toEntry(value: unknown): Entry {
  const [index, term, checksum, data] = toList(value);
  return {
    ...{ index: toRaftIndex(index), term: toNatural(term), kind: "command" },
    ...{ checksum: toNatural(checksum), data: toBytes(data) },
  };
}

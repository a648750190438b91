/** A model of the state machine, with just the keys that the shop needs. */
import { decodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { pack, toBytes, toList, toText, unpack } from "../../../src/core/log/packed.ts";
import { encodeLogState, producerCodec } from "../../../src/core/log/state-codec.ts";
import type { AppendEntry, LogEntry, LogState } from "../../../src/core/log/types.ts";
import type { Entry } from "../../../src/core/raft/types.ts";
import { AFTER_KEYS, type MapChange } from "../../../src/node/store/keys.ts";
import { handlers } from "./engine.ts";

/** A number after its length, so that it sorts. */
function sortable(number: number): string {
  const digits = number.toString(36);
  return digits.length.toString(36) + digits;
}

const inLog = (log: number): string => `l/${sortable(log)}/`;

/** What an append changes in a log lies right after its newest record. */
export const keys = {
  name: (name: string) => `n/${name}`,
  log: inLog,
  batch: (log: number, end: number) => `${inLog(log)}b/${sortable(end)}`,
  cursor: (log: number, handler: string) => `${inLog(log)}c/${handler}`,
  head: (log: number) => `${inLog(log)}h`,
  state: (log: number) => `${inLog(log)}i`,
  producer: (log: number, id: string) => `${inLog(log)}p/${id}`,
  due: (at: number, log: number) => `d/${sortable(at)}/${sortable(log)}`,
  work: (handler: string, log: number) => `w/${handler}/${sortable(log)}`,
  tenant: "t/shop",
};

const NOTHING = new Uint8Array(0);

const put = (key: string, value: Uint8Array): MapChange => ({ kind: "put", key, value });
const remove = (key: string): MapChange => ({ kind: "delete", key });

/** A key and its new value. Null deletes it. */
export type KeyWrite = readonly [key: string, value: Uint8Array | null];

/** An entry has a `LogEntry` with the tenant's new counter, or else a list of `KeyWrite`. */
export function applyEntry({ data, index }: Entry): readonly MapChange[] {
  const [body, tenantBytes] = unpack(data);
  if (body instanceof Uint8Array) return changesOf(decodeLogEntry(body), index, Number(tenantBytes));
  return toList(body)
    .map(toList)
    .map(([key, value]) => (value === null ? remove(toText(key)) : put(toText(key), toBytes(value))));
}

export function changesOf(entry: LogEntry, index: number, tenantBytes: number): readonly MapChange[] {
  const changes = changesInLog(entry, index);
  return entry.kind === "metadata" ? changes : [...changes, put(keys.tenant, pack([tenantBytes]))];
}

const expiry = ({ createdAt, ttlS }: LogState): number => createdAt + 1_000 * (ttlS ?? 0);

function changesInLog(entry: LogEntry, index: number): readonly MapChange[] {
  switch (entry.kind) {
    case "create":
      return [
        put(keys.name(entry.name), pack([index])),
        put(keys.state(index), encodeLogState(entry.state)),
        put(keys.head(index), pack([entry.start, entry.bytes, entry.timestamp])),
        ...(entry.state.ttlS === null ? [] : [put(keys.due(expiry(entry.state), index), NOTHING)]),
      ];
    case "append":
      return appended(entry, index);
    case "alter":
      return [
        {
          kind: "delete-range",
          from: keys.batch(entry.log, 0),
          until: keys.batch(entry.log, entry.state.earliest + 1),
        },
        put(keys.state(entry.log), encodeLogState(entry.state)),
        remove(keys.due(0, entry.log)),
      ];
    case "metadata":
      return [
        put(keys.cursor(entry.log, entry.key), entry.value ?? NOTHING),
        remove(keys.work(entry.key, entry.log)),
      ];
    case "delete":
      return [
        { kind: "delete-range", from: keys.log(entry.log), until: keys.log(entry.log) + AFTER_KEYS },
        put(keys.name(entry.name), pack([null, entry.start])),
        remove(keys.due(expiry(entry.state), entry.log)),
      ];
    case "archive":
      throw new Error("The shop has no archive.");
  }
}

/** In this model only orders have a producer. They also make work for the handlers, and for retention. */
function appended(entry: AppendEntry, index: number): readonly MapChange[] {
  const { log, start, count, bytes, records, timestamp, producer } = entry;
  const changes = [
    put(keys.batch(log, start + count), batchValue(entry, index)),
    put(keys.head(log), pack([start + count, bytes + records.length, timestamp])),
  ];
  if (producer === null) return changes;
  return [
    ...changes,
    put(keys.producer(log, producer.id), producerValue(entry, index)),
    put(keys.due(0, log), NOTHING),
    ...handlers.map((handler) => put(keys.work(handler, log), NOTHING)),
  ];
}

export const TERM = 1;

export function batchValue(
  { start, count, timestamp, records, bytes, producer }: AppendEntry,
  index: number,
): Uint8Array {
  return pack([
    start,
    count,
    timestamp,
    records,
    bytes,
    index,
    TERM,
    producer && producerCodec.write(producer),
  ]);
}

/** All that the answer to a retry needs, because the key outlives the batch. */
export function producerValue({ timestamp, producer, start, count }: AppendEntry, index: number): Uint8Array {
  return pack([timestamp, producer?.seq, producer?.epoch, producer?.fingerprint, start, count, index, TERM]);
}

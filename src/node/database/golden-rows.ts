/**
 * A build's test of itself, before it touches any storage (decision 56). It carries one row of each kind as a
 * value here, and as bytes in `golden-bytes.ts`. A build that disagrees with those bytes would take intact
 * rows for damaged, or write rows that no other build can read.
 *
 * The values make no sense as data. No two fields of one are equal, so that a swap shows.
 */

import { findMisreadRows, type GoldenRow, goldenRow } from "../../base/golden-row.ts";
import { deleteRange } from "../../base/map-change.ts";
import { type Codec, pack, unpack } from "../../base/packed.ts";
import { decodeLogEntry, encodeLogEntry } from "../../log/entry-codec.ts";
import { decodeRecords, encodeRecords, type RawRecord } from "../../log/records.ts";
import { defaultSettings } from "../../log/state.ts";
import { schema } from "../../log/state-machine/schema.ts";
import type { TypedKey } from "../../log/state-machine/typed-keys.ts";
import { type LogEntry, type LogState, toSeq } from "../../log/types.ts";
import { bootstrapIdentity } from "../../raft/configuration.ts";
import { createEntry } from "../../raft/messages.ts";
import { toIndex } from "../../raft/types.ts";
import { blobChecksum } from "../../store/blobs.ts";
import { encodeWithChecksum, readChecked } from "../../store/checksums.ts";
import { directoryCodec } from "../../store/log-directory.ts";
import { indexesCodec } from "../../store/ordered-map.ts";
import { MapPage, type PageItem, pageCodec } from "../../store/page.ts";
import {
  decodeRowExtras,
  decodeRowState,
  encodeRowState,
  raftMetadataCodec,
} from "../../store/raft-state.ts";
import { decodeRow, encodeRow } from "../../store/row-data.ts";
import { headerCodec } from "../../store/row-header.ts";
import { goldenBytes } from "./golden-bytes.ts";
import { nodeRowCodec } from "./node-row.ts";

/** The names of the rows that this build reads or writes wrongly. */
export const misreadRows = (): readonly string[] => findMisreadRows(goldenRows(), goldenBytes);

export const goldenRows = (): Readonly<Record<string, GoldenRow>> => ({
  ...singleRows(),
  ...logRows(),
  ...entries(),
  records: goldenRow(encodeRecords, decodeRecords, records),
  page: page(),
  blob: goldenRow(pack, unpack, [blobChecksum(7, data)]),
});

function checked<T>(codec: Codec<T, unknown[]>, value: NoInfer<T>): GoldenRow {
  const decode = (bytes: Uint8Array): T => readChecked(codec, bytes.slice().buffer, "a golden row");
  return goldenRow((row) => encodeWithChecksum(codec, row), decode, value);
}

const data = Uint8Array.of(49, 50);
const range = { from: "a", until: "b" };
const producer = { id: "p", epoch: 41, seq: 42, fingerprint: "f", nonce: 43 };
const [log, index, start] = [toIndex(51), toIndex(52), toSeq(53)];

const records: RawRecord[] = [
  { format: "text", headers: [["name", "value"]], value: data },
  { format: "json", headers: [], value: data, emittedBy: "handler", outputId: "id" },
  { format: "binary", headers: [], value: data },
];

const singleRows = () => ({
  node: checked(nodeRowCodec, {
    identity: bootstrapIdentity("main", 1, ["weur"]),
    isStarted: true,
    isEmptying: false,
  }),
  checkpoint: checked(indexesCodec, {
    complete: toIndex(1),
    begun: index,
    rowsWritten: 2,
    deferred: [range],
  }),
  directory: checked(directoryCodec, {
    compacted: { index, term: 1 },
    first: 2,
    runs: [{ id: 3, count: 4 }],
    spares: [5],
    rewinds: [{ number: 6, from: index }],
    vacuums: [{ index, deadline: 7 }],
    vacuumDueAt: 8,
    rowsWritten: 9,
  }),
  raftMetadata: checked(raftMetadataCodec, {
    configurations: [createEntry(index, 7, "configuration", data)],
    incomingSnapshot: { baseIndex: toIndex(1), next: "key", consistentIndex: toIndex(2) },
    consistentIndex: index,
    pins: { snapshot: toIndex(3), backup: toIndex(4) },
    differences: [{ low: 5, high: 6, copies: [7] }],
  }),
});

const logRows = () => ({
  logHeader: checked(headerCodec, {
    number: 1,
    from: index,
    count: 2,
    term: 3,
    offset: 4,
    bytes: 5,
    dataChecksum: 6,
    rowsWritten: 7,
    blobOffset: 8,
    blobBytes: 9,
  }),
  logData: goldenRow(encodeRow, decodeRow, {
    entries: [createEntry(index, 7, "command", data)],
    state: data,
    stubs: [{ index, key: "key", id: 1, length: 2, payloadAt: 3, payloadBytes: 4 }],
  }),
  raftState: goldenRow<Parameters<typeof encodeRowState>>(
    (parts) => encodeRowState(...parts),
    (bytes) => [decodeRowState(bytes), decodeRowExtras(bytes)],
    [
      {
        hardState: { currentTerm: 1, votedFor: 2 },
        sleepState: { term: 3, leader: 4, index, round: 5, absent: [6] },
        hints: "{}",
      },
      { slowestIndex: index, records: 1, recordBytes: 2, comparison },
    ],
  ),
});

const comparison = {
  progress: {
    pass: 1,
    isFast: true,
    bytes: 2,
    missed: [3],
    rangeAt: 4,
    last: { pass: 5, missed: [6], endedAt: 7 },
  },
  bookmark: { prefix: "l/", page: 8 },
  checkedSnapshot: index,
  unconfirmedSince: 9,
};

const state: LogState = {
  ...defaultSettings,
  ttlS: 1,
  start,
  beyond: toSeq(2),
  createdAt: 3,
  earliest: toSeq(4),
  trimmedBytes: 5,
  archived: toSeq(6),
  closed: true,
  closedBy: producer,
  fencingToken: "token",
  writerSeq: "writer",
  fork: {
    source: log,
    sourceName: "source",
    anchor: start,
    subOffset: 7,
    lineage: [{ log, until: start }],
    slot: 8,
  },
  restored: { from: "file", denseFrom: start, trimmedTo: toSeq(3) },
  changedAt: { incarnation: 9, fencingToken: 10, settings: 11 },
  slot: 12,
  fencedAt: { tail: start, earliest: toSeq(13), closed: false },
  isAutoCreated: true,
  hasPredecessor: true,
  epochs: [{ id: 14, start }],
};

function entries(): Readonly<Record<LogEntry["kind"], GoldenRow>> {
  const entry = (value: LogEntry): GoldenRow => goldenRow(encodeLogEntry, decodeLogEntry, value);
  const base = { timestamp: 21, log, start, bytes: 22 };
  const named = { ...base, name: "name", state };
  const batch = { count: 23, records: data };
  const blocks = [{ until: start, timestamp: 1, length: 2, checksum: 3 }];
  const segment = { slot: 1, term: 2, from: toSeq(3), until: start, bytes: 4, timestamp: 5, blocks };
  const derived = [schema.names().at("~ é").put(log), schema.sweepTime(log).delete(), deleteRange(range)];
  const ids = { parts: [{ id: "id", offset: 24, count: 25 }], tailEpoch: 26 };
  return {
    create: entry({ kind: "create", ...named, batch, producer, replaces: index }),
    append: entry({ kind: "append", ...base, ...batch, producer, derived, ids }),
    alter: entry({ kind: "alter", ...named, trims: true, batch, producer }),
    delete: entry({ kind: "delete", ...named }),
    metadata: entry({ kind: "metadata", ...base, key: "key", value: data, due: "due" }),
    archive: entry({ kind: "archive", ...named, segment }),
  };
}

/** A map page with the values that have several fields, in the order of their keys. */
function page(): GoldenRow {
  const item = <T>(key: TypedKey<T>, value: NoInfer<T>) =>
    [
      key.key,
      goldenRow(
        (one: T) => key.put(one).value,
        (bytes) => key.decode(bytes),
        value,
      ),
    ] as const;
  const batch = { index, term: 1, start, count: 2, timestamp: 3 };
  const items = [
    item(schema.origin(), 1),
    item(schema.due().at("due"), { log, key: "key" }),
    item(schema.batches(log).at(100), { ...batch, bytes: 4, producer, records: data }),
    item(schema.tail(log), { seq: start, bytes: 1, timestamp: 2 }),
    item(schema.incarnation(log), { id: log, name: "name", deleted: true, index, state }),
    item(schema.metadata(log).at("key"), { version: index, timestamp: 1, due: "due", value: data }),
    item(schema.producers(log).at(["p", 100]), { ...batch, ...producer }),
    item(schema.usage().at("name"), { slot: 1, logs: 2, records: 3, keys: 4, layer: 5, changed: index }),
  ];
  const rowOf = (values: readonly PageItem[]) =>
    encodeWithChecksum(pageCodec, MapPage.of("a", "z", values).stored);
  return {
    write: () =>
      rowOf([...items.map(([key, { write }]) => [key, write()] as const), ["y", { id: 1, length: 2 }]]),
    rewrite(bytes) {
      const stored = new MapPage(readChecked(pageCodec, bytes.slice().buffer, "a golden row"));
      const again = ([key, value]: PageItem, at: number): PageItem => [
        key,
        (value instanceof Uint8Array && items[at]?.[1].rewrite(value)) || value,
      ];
      return rowOf(Array.from(stored.scan(stored.from, stored.until), again));
    },
  };
}

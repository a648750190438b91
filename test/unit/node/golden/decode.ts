/** Says what the golden files mean, line by line. It throws unless each value encodes to its bytes again. */

import { equal, ok } from "node:assert/strict";
import { decodeChanges, encodeChanges } from "../../../../src/backup/changes.ts";
import { HOLD_KEY, holdCodec } from "../../../../src/backup/hold.ts";
import { encodeSection, readSections } from "../../../../src/backup/sections.ts";
import { concat } from "../../../../src/base/bytes.ts";
import type { MapPut } from "../../../../src/base/map-change.ts";
import { type Codec, decodeWith, encodeWith, pack, unpack } from "../../../../src/base/packed.ts";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { keyKindNamed, kindNames } from "../../../../src/handlers/rules/key-table.ts";
import { keyFor } from "../../../../src/handlers/rules/keys.ts";
import { segmentObjectName } from "../../../../src/log/archive.ts";
import {
  continuesTransaction,
  decodeBlock,
  decodeLogEntry,
  encodeBlock,
  encodeLogEntry,
  markContinues,
} from "../../../../src/log/entry-codec.ts";
import { fingerprintOf } from "../../../../src/log/fingerprint.ts";
import {
  CLEANUP_KEY,
  decodeNames,
  encodeNames,
  NAMES_PREFIX,
  nameDigest,
} from "../../../../src/log/forgotten.ts";
import * as metadata from "../../../../src/log/metadata.ts";
import { decodeRecords, encodeRecords } from "../../../../src/log/records.ts";
import { slotOf } from "../../../../src/log/slot.ts";
import { decodeSplits } from "../../../../src/log/splits.ts";
import { applyEntry } from "../../../../src/log/state-machine/apply.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { ownerOfKey, schema } from "../../../../src/log/state-machine/schema.ts";
import { type KeyFamily, TypedKey } from "../../../../src/log/state-machine/typed-keys.ts";
import { nodeRowCodec } from "../../../../src/node/database/node-row.ts";
import { progressCodec } from "../../../../src/node/tasks/cleaner.ts";
import { decodeConfiguration, encodeConfiguration } from "../../../../src/raft/configuration.ts";
import { isIntact } from "../../../../src/raft/messages.ts";
import { type Entry, toIndex } from "../../../../src/raft/types.ts";
import { encodeWithChecksum, readChecked } from "../../../../src/store/checksums.ts";
import { queryColumn } from "../../../../src/store/database.ts";
import { directoryCodec } from "../../../../src/store/log-directory.ts";
import { AFTER_KEYS } from "../../../../src/store/map/keys.ts";
import { indexesCodec } from "../../../../src/store/ordered-map.ts";
import { pageCodec } from "../../../../src/store/page.ts";
import { raftMetadataCodec } from "../../../../src/store/raft-state.ts";
import { decodeRow, encodeRow } from "../../../../src/store/row-data.ts";
import { headerCodec } from "../../../../src/store/row-header.ts";
import { inPieces } from "../../../support/backup/rounds.ts";
import { storageOn } from "../../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../../support/node/database/node-database.ts";
import { storedEntries } from "../../../support/node/database/stored.ts";
import { base64, bytesOf } from "./files.ts";

export const decoders = {
  database: async () => [...databaseLines()],
  segment: async () => reading(decodeBlock, encodeBlock)(bytesOf("segment")).map((one) => line("batch", one)),
  backup: backupLines,
};

export function goldenDatabase(): NodeDatabase {
  const database = new NodeDatabase();
  database.sql.exec(new TextDecoder().decode(bytesOf("database")));
  return database;
}

type Reader = (bytes: Uint8Array) => unknown;

function reading<T>(decode: (bytes: Uint8Array) => T, encode: (value: T) => Uint8Array) {
  return (bytes: Uint8Array): T => {
    const value = decode(bytes);
    equal(base64(encode(value)), base64(bytes));
    return value;
  };
}

/** Long bytes appear as their fingerprint, which is a stored format too. */
const line = (kind: string, value: unknown): string =>
  `${kind} ${JSON.stringify(value, (name, part: unknown) => {
    if (!(part instanceof Uint8Array)) return part;
    if (name === "records") return reading(decodeRecords, encodeRecords)(part);
    return part.length > 20 ? fingerprintOf(part) : base64(part);
  })}`;

const checked = <T>(codec: Codec<T, unknown[]>): Reader =>
  reading(
    (bytes) => readChecked(codec, bytes.slice().buffer, "a row"),
    (row) => encodeWithChecksum(codec, row),
  );

const columns = [
  ["node", "data", checked(nodeRowCodec)],
  ["wal_directory", "data", checked(directoryCodec)],
  ["checkpoint", "data", checked(indexesCodec)],
  ["raft_metadata", "data", checked(raftMetadataCodec)],
  ["pages", "data", checked(pageCodec)],
  ["wal", "header", checked(headerCodec)],
  ["wal", "data", reading(decodeRow, encodeRow)],
] as const;

function* databaseLines(): Generator<string> {
  const database = goldenDatabase();
  for (const [table, name, read] of columns)
    for (const bytes of queryColumn<ArrayBuffer>(
      database.sql,
      `SELECT ${name} FROM ${table} WHERE length(data) > 0`,
    ))
      yield line(`${table}.${name}`, read(new Uint8Array(bytes)));
  const storage = storageOn(database);
  yield line("boot", storage.load());
  for (const entry of storedEntries(database)) yield* entryLines(entry);
  const { map } = storage.store;
  ok(map !== null);
  for (const [key, value] of map.scan("", AFTER_KEYS)) yield keyLine({ kind: "put", key, value });
  yield line("splits", decodeSplits(new MapReads(map).steps()));
  for (const name of schema.names().ids(map)) yield line("hashes", [name, slotOf(name), nameDigest(name)]);
}

function* entryLines(entry: Entry): Generator<string> {
  const { kind, data } = entry;
  ok(isIntact(entry));
  if (kind === "noop") yield line("entry:noop", entry);
  if (kind === "configuration")
    yield line("entry:configuration", reading(decodeConfiguration, encodeConfiguration)(data));
  if (kind !== "command") return;
  const marked = (bytes: Uint8Array): Uint8Array =>
    continuesTransaction(entry) ? markContinues(bytes) : bytes;
  const { derived: _, ...command } = reading(decodeLogEntry, (one) => marked(encodeLogEntry(one)))(data);
  // Two builds that apply an entry in different ways would make their replicas differ.
  yield line(`entry:${command.kind}`, { ...command, changes: encodeChanges(applyEntry(entry)) });
  if (command.kind === "archive") yield line("segment", segmentObjectName(command.log, command.segment));
}

function keyLine(put: MapPut): string {
  const log = ownerOfKey(put.key) ?? toIndex(0);
  const [name, stored] = schema.metadata(log).decode(put) ?? [];
  for (const [kind, keysOf] of Object.entries({ ...schema, ...mapKeys })) {
    const keys = keysOf((kind === "unprocessed" ? "bill" : log) as never) as
      | TypedKey<unknown>
      | KeyFamily<unknown, unknown>;
    const [id] = keys instanceof TypedKey ? [] : (keys.decode(put) ?? []);
    const key = keys instanceof TypedKey ? keys : id === undefined ? null : keys.at(id);
    if (key?.key !== put.key) continue;
    const value = reading(
      (bytes) => key.decode(bytes),
      (one) => key.put(one).value,
    )(put.value);
    const text = line(`key:${kind}`, [put.key, id, value]);
    return name === undefined || stored === undefined ? text : `${text} ${metadataLine(name, stored.value)}`;
  }
  throw new Error(`the schema has no key ${put.key}`);
}

const typed = (codec: Codec<object>): Reader =>
  reading(
    (bytes) => decodeWith(codec, bytes),
    (value) => encodeWith(codec, value),
  );

/** The kinds of metadata entries, by the start of their keys. */
export const metadataKinds: readonly (readonly [prefix: string, read: Reader])[] = [
  ...kindNames
    .filter((kind) => kind !== "cursor")
    .map(
      (kind) =>
        [
          keyFor(kind, keyKindNamed(kind).owner === "handler" ? "" : "bill").key,
          typed(keyKindNamed(kind).codec),
        ] as const,
    ),
  [HOLD_KEY, typed(holdCodec)],
  [metadata.consumerKey(""), reading(metadata.decodeConsumer, metadata.encodeConsumer)],
  [metadata.APP_SNAPSHOT_KEY, reading(metadata.decodeAppSnapshot, metadata.encodeAppSnapshot)],
  ["tenant/", reading(metadata.decodeLimits, metadata.encodeLimits)],
  [NAMES_PREFIX, reading(decodeNames, encodeNames)],
  [
    CLEANUP_KEY,
    reading(
      (bytes) => progressCodec.read(unpack(bytes)),
      (one) => pack(progressCodec.write(one)),
    ),
  ],
  ...["alias-", "g#", "#time"].map((prefix) => [prefix, reading(unpack, pack)] as const),
];

function metadataLine(key: string, value: Uint8Array): string {
  const [prefix, read] = metadataKinds.find(([start]) => key.startsWith(start)) ?? [];
  ok(read !== undefined, `the metadata entry ${key} is of no known kind`);
  return line(`metadata:${prefix}`, read(value));
}

async function backupLines(): Promise<string[]> {
  const lines: string[] = [];
  const written: Uint8Array[] = [];
  for await (const section of readSections(inPieces([bytesOf("backup")]))) {
    written.push(encodeSection(section));
    lines.push(line(`section:${section.kind}`, section));
    if (section.kind !== "changes") continue;
    for (const change of reading(decodeChanges, encodeChanges)(new Uint8Array(section.data)))
      lines.push(change.kind === "put" ? keyLine(change) : line("change", change));
  }
  equal(base64(concat(written)), base64(bytesOf("backup")));
  return lines;
}

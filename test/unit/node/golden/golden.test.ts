/**
 * If a test here fails, you have changed a format. Undo that, or give the format a new number and run
 * `npm run golden`: see docs/development/formats.md.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { BACKUP_VERSION } from "../../../../src/backup/sections.ts";
import { handlerRows, misreadHandlerRows } from "../../../../src/handlers/map/golden-rows.ts";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import { goldenRows, misreadRows } from "../../../../src/node/database/golden-rows.ts";
import { SCHEMA_VERSION } from "../../../../src/node/database/node-row.ts";
import { WIRE_FORMAT } from "../../../../src/protocol/transport/wire-format.ts";
import { entryKinds } from "../../../../src/raft/messages.ts";
import { headerCodec } from "../../../../src/store/row-header.ts";
import { clusterWith, fileOf, restore } from "../../../support/backup/files.ts";
import { valuesIn } from "../../../support/handlers/rules/records.ts";
import { begun, storageOn } from "../../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../../support/node/database/node-database.ts";
import { decoders, goldenDatabase, metadataKinds } from "./decode.ts";
import {
  base64,
  bytesOf,
  decodedName,
  hashLine,
  type Kind,
  linesOf,
  names,
  recordedHashes,
} from "./files.ts";
import { goldenMessages } from "./messages.ts";
import { PLAIN_LOG, plainValues, tablesOf } from "./shard.ts";
import { type Transcript, transcripts } from "./transcripts.ts";

it.each(Object.keys(names) as Kind[])(
  "the golden %s file is the one that was made for its number",
  (kind) => {
    expect(recordedHashes(kind)).toEqual([hashLine(kind)]);
  },
);

it("the changelog names the build's formats", () => {
  const changelog = readFileSync(join(import.meta.dirname, "../../../../CHANGELOG.md"), "utf8");
  const newest = /storage schema (\d+), the wire format (\d+) and the backup format (\d+)/.exec(changelog);
  expect(newest?.slice(1).map(Number)).toEqual([SCHEMA_VERSION, WIRE_FORMAT, BACKUP_VERSION]);
});

it.each([
  ["rows", { ...goldenRows(), ...handlerRows() }],
  ["wire", goldenMessages],
] as const)("the build reads the golden %s file, and writes the same bytes", (kind, rows) => {
  const golden = new Map(linesOf(names[kind]).map((line) => line.split(" ") as [string, string]));
  expect([...golden.keys()]).toEqual(Object.keys(rows));
  for (const [name, { write, rewrite }] of Object.entries(rows)) {
    const text = golden.get(name) ?? "";
    expect(base64(write()), name).toBe(text);
    expect(base64(rewrite(new Uint8Array(Buffer.from(text, "base64")))), name).toBe(text);
  }
});

it.each(["database", "segment", "backup"] as const)(
  "the build reads the golden %s, and writes the same bytes",
  async (kind) => {
    expect(await decoders[kind]()).toEqual(linesOf(decodedName(kind)));
  },
);

it.each(Object.keys(transcripts) as Transcript[])(
  "the build gives the lines of the golden %s file",
  async (kind) => {
    expect(await transcripts[kind]()).toEqual(linesOf(names[kind]));
  },
);

it("a new node has the tables of the golden database", () => {
  const database = new NodeDatabase();
  begun(storageOn(database));
  expect(tablesOf(database.sql)).toEqual(tablesOf(goldenDatabase().sql));
});

it("the golden database gives its records, from the pages and from the Raft log", () => {
  const { store } = storageOn(goldenDatabase());
  const values = () => {
    const { map } = store;
    const log = map && schema.names().at(PLAIN_LOG).get(map);
    return map && log && valuesIn([...schema.batches(log).values(map)]);
  };
  expect(values()).toEqual(plainValues.slice(0, 2));
  store.commit(store.log.lastIndex);
  expect(values()).toEqual(plainValues);
});

it("the golden backup can be restored", async () => {
  const api = await restore(clusterWith(1), fileOf(bytesOf("backup")));
  expect((await api.read(PLAIN_LOG)).json.records).toMatchObject(plainValues.map((json) => ({ json })));
});

it("the golden files have every kind of entry, key and section", () => {
  const entries = ["create", "append", "alter", "delete", "metadata", "archive"];
  const kinds = [
    ...[...entries, ...entryKinds.filter((kind) => kind !== "command")].map((kind) => `entry:${kind}`),
    ...Object.keys({ ...schema, ...mapKeys }).map((kind) => `key:${kind}`),
    ...metadataKinds.map(([prefix]) => `metadata:${prefix}`),
    ...["head", "changes", "archived", "loss", "end", "seal"].map((kind) => `section:${kind}`),
  ];
  const text = [...linesOf(decodedName("database")), ...linesOf(decodedName("backup"))].join();
  expect(kinds.filter((kind) => !text.includes(`${kind} `))).toEqual([]);
});

it("the test at a node's start passes, and notices a build that only reads wrongly", () => {
  expect([...misreadRows(), ...misreadHandlerRows()]).toEqual([]);
  const { read } = headerCodec;
  vi.spyOn(headerCodec, "read").mockImplementationOnce((field) => ({ ...read(field), term: 0 }));
  expect(misreadRows()).toEqual(["logHeader"]);
});

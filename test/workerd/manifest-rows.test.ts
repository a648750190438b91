import { expect, it } from "vitest";
import { type LogEntry, toSeq } from "../../src/core/log/types.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import type { Sql } from "../../src/node/storage/database.ts";
import { SqliteStorage } from "../../src/node/storage/sqlite.ts";
import { reconcile } from "../../src/node/storage/sqlite-manifest.ts";
import { range } from "../core/handlers/records.ts";
import { begun, command, everything, madeLog, persist } from "../node/storage/fixture.ts";
import { inObject } from "./bare.ts";

const LAST = toIndex(3_000);
const base = { log: toIndex(1), bytes: 0, timestamp: 1 };
const bytes = Uint8Array.of(1);

const key = (at: number): LogEntry => ({
  ...base,
  kind: "metadata",
  start: toSeq(0),
  key: `k${at}`,
  value: bytes,
});
const batch = (at: number): LogEntry => ({
  ...base,
  kind: "append",
  start: toSeq(at),
  count: 1,
  records: bytes,
  producer: null,
});

it.for([
  { what: "the keys of other pages", filler: key, after: LAST - 1 },
  { what: "all batches in its range", filler: batch, after: 1 },
])("a page of the manifest removes a key without reading $what", ({ filler, after }) =>
  inObject(async ({ storage: disk }) => {
    const storage = begun(new SqliteStorage(disk));
    const entries = [madeLog("a", 0, 1), ...range(0, LAST - 2).map(filler), key(LAST)];
    const rows = entries.map((entry, at) => command(at + 1, entry));
    storage.write(persist({ snapshot: { metadata: { index: LAST, term: 1, readableIndex: LAST }, rows } }));
    const cursors: { readonly rowsRead: number }[] = [];
    const exec: Sql["exec"] = (query, ...bindings) => {
      const cursor = disk.sql.exec<never>(query, ...bindings);
      cursors.push(cursor);
      return cursor;
    };
    reconcile({ exec, databaseSize: 0 }, { after: toIndex(after), upTo: LAST, rows: [], dropped: [] }, LAST);
    expect(storage.view(everything).metadata(base.log, `k${LAST}`)).toBeNull();
    expect(cursors.reduce((sum, { rowsRead }) => sum + rowsRead, 0)).toBeLessThan(LAST / 2);
  }),
);

/** A node whose file SQLite calls corrupt. Only the real runtime shows what such a node can still write. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFinished, test } from "vitest";
import { useDatabases } from "../../support/cluster/databases.ts";
import { LocalCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, readFrom, statusOf } from "../../support/cluster/requests.ts";
import { searchSize } from "../../support/suite/nightly.ts";

const BLOCK_BYTES = 4_096;
const SECRET = "a record that must not stay behind";

/** A start reads most tables. It is a running node that meets the pages. */
const tables = searchSize({
  usual: ["pages"],
  nightly: ["pages", "sqlite_autoindex_pages_1", "wal", "checkpoint", "node", "schema_version", "ballast"],
});

function zeroFirstBlock(path: string, table: string): void {
  const database = new DatabaseSync(path);
  const root = database.prepare("SELECT rootpage FROM sqlite_master WHERE name = ?").get(table)?.rootpage;
  database.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  database.close();
  const file = openSync(path, "r+");
  writeSync(file, new Uint8Array(BLOCK_BYTES), 0, BLOCK_BYTES, (Number(root) - 1) * BLOCK_BYTES);
  closeSync(file);
}

test.each(tables)("a node with a zeroed block in %s is replaced, and deletes its records", async (table) => {
  const cluster = new LocalCluster({});
  onTestFinished(() => cluster.stop().then(() => cluster.remove()));
  await cluster.start();
  const { url, directory } = cluster;
  await createLog(url, "a");
  await appendText(url, "a", SECRET, { id: "p", seq: 0 });
  await cluster.stop();
  const paths = useDatabases(directory, "0", (file, node) => (node === 2 ? String(file.location()) : []));
  const [path = ""] = paths.flat();
  zeroFirstBlock(path, table);
  const hasRecord = (): boolean => readFileSync(path).includes(SECRET);
  expect(hasRecord() || table === "wal").toBe(true);

  await cluster.start();
  await appendText(url, "a", "later", { id: "p", seq: 1 });
  const voters = async () => (await statusOf(url)).configuration.voters;
  await expect.poll(voters, { interval: 300 }).toEqual([1, 3, 4]);
  expect((await readFrom(url, "a", "")).records.map(({ data }) => data)).toEqual([SECRET, "later"]);
  await expect.poll(hasRecord).toBe(false);
  // Its new file has an identity, so no late call can make it a voter again.
  await expect.poll(() => useDatabases(directory, "0", (_, node) => node)).toContain(2);
});

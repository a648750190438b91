/** Runs a small cluster until it has stored every kind of entry and key. Only `make.ts` needs this. */

import { holdCommand } from "../../../../src/backup/hold.ts";
import { encodeSection } from "../../../../src/backup/sections.ts";
import { concat } from "../../../../src/base/bytes.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { ALIASES_LOG, BACKUPS_LOG, TENANTS_LOG } from "../../../../src/log/limits.ts";
import { encodeLimits } from "../../../../src/log/metadata.ts";
import { aliasCommand } from "../../../../src/log/slot.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { invariant, toIndex } from "../../../../src/raft/types.ts";
import { queryColumn, type Sql, type SqlValue } from "../../../../src/store/database.ts";
import { appending, deployed, HandlerApp, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { calling } from "../../../support/handlers/leader/ledger.ts";
import { fileOf } from "../../../support/handlers/leader/restoring.ts";
import { forkOf, snapshotOf } from "../../../support/node/database/fixture.ts";
import { MemoryBucket } from "../../../support/node/memory-bucket.ts";
import { doing, grow, newNodes } from "../../../support/node/splitting.ts";

const here = (prefix: string): string => nameIn("main", prefix);
const DAY_MS = 86_400_000;

/** A log with a small batch and a large one in the pages, and two more that are only in the Raft log. */
export const PLAIN_LOG = here("plain-");
export const plainValues = ["a", "b".repeat(400), "c", "d".repeat(400)];

const options = {
  store: { ...deployed.store, pageBytes: 2_048, blobBytesMin: 400 },
  archive: { ...deployed.archive, segmentBytes: 30, blockBytes: 1_000, scanMs: 0 },
};

export async function goldenShard() {
  const archive = new MemoryBucket();
  const app = new HandlerApp({ options, archive });
  await app.deploy(
    { state: { count: 0 } },
    ({ json }, { emit, setTimer, state }) => {
      (state as { count: number }).count += 1;
      // A stack would put the paths of this machine into the dead letter.
      if (json === "fails") throw Object.assign(new NonRetryableError("invalid"), { stack: "" });
      if (json === "waits") emit(here("later-"), { json }, { delay: DAY_MS });
      if (json === "waits") setTimer("yearly", { json: 1 }, { cron: "0 0 1 7 *" });
      if (json === "waits") setTimer("monthly", { json: 2 }, { every: "30d" });
      if (json === "waits") setTimer("hourly", { json: 3 }, { every: "1h" });
      if (json === "leaves") emit(nameIn("main~8", "far-"), { json });
    },
    here("out-"),
  );
  app.split();
  await forgetLog(app);
  // The Raft log keeps all entries for a member that is down.
  app.down.add("main/3");
  app.cluster.stop(3);
  grow(app.cluster, "main/1", [4]);
  // An election adds a no-op.
  for (const id of [2, 1]) app.cluster.makeLeader(id);
  writeLogs(app);
  await runHandler(app);
  writeSystemLogs(app);
  for (const value of plainValues.slice(0, 2)) app.append(PLAIN_LOG, value);
  app.cluster.node(1).deps?.storage.store.requestCheckpoint();
  await app.pass(1_000);
  for (const value of plainValues.slice(2)) app.append(PLAIN_LOG, value);
  const [segment] = archive.objects.values();
  invariant(segment !== undefined, "nothing was archived");
  return { database: dumpOf(app.cluster.machine(1).database.sql), segment, backup: await backupOf(app) };
}

async function forgetLog(app: HandlerApp): Promise<void> {
  app.append(here("forgotten-"), 1);
  app.do({ kind: "delete", name: here("forgotten-") });
  await app.untilAsleep();
  app.cluster.jumpClocks(9 * DAY_MS);
  app.do(createCommand(PLAIN_LOG));
  await app.pass(60_000);
}

function writeLogs(app: HandlerApp): void {
  const [name, old, deleted] = [here("orders-"), here("archived-"), here("deleted-")];
  const retention = { ageMs: 30 * DAY_MS, bytes: 1_000, records: 100 };
  app.do(createCommand(name, { settings: { ...defaultSettings, retention } }));
  app.append(name, 1, 2, 3);
  app.do({ kind: "trim", name, before: 1 });
  app.do(forkOf(name, here("fork-")));
  app.do(snapshotOf(name, 2));
  app.do({
    kind: "consumer",
    name,
    consumer: "c",
    position: 2,
    expectedVersion: null,
    holder: "h",
    leaseMs: 9,
  });
  app.do(
    createCommand(old, { settings: { ...defaultSettings, archive: { afterBytes: 1, afterAgeMs: null } } }),
  );
  for (const letter of "xyz") app.append(old, letter.repeat(15));
  app.append(deleted, 1);
  app.do({ kind: "delete", name: deleted });
}

async function runHandler(app: HandlerApp): Promise<void> {
  const name = here("in/");
  app.version = 7;
  app.ask({ ...doing(appending(name, ["fails", "waits"])), version: 7, views: [8, 9] });
  app.ask({ kind: "state", handler: "bill", name, version: 6, views: [8] });
  app.cluster.send(1, calling(name, 5, "call"));
  await app.pass(60_000);
  // The hourly timer skips two ticks.
  app.cluster.jumpClocks(DAY_MS / 8);
  app.append(name, 1);
  await app.pass(60_000);
  const position = { pass: "logs", after: "", nonce: null } as const;
  const fences = [{ slot: 0x8000, index: toIndex(3) }];
  app.ask({ kind: "erase", name: here("erased-"), isPrefix: false, position, fences });
  for (const node of newNodes) app.down.add(node);
  app.append(name, "leaves");
  await app.pass(100);
  app.operate({ kind: "pause", at: app.now });
  app.append(here("in/unread-"), 1);
}

function writeSystemLogs(app: HandlerApp): void {
  const limits = encodeLimits({ appendsPerSecond: 10, bytes: 20_000, logs: 30 });
  const tenant = { kind: "metadata", name: TENANTS_LOG, expectedVersion: null } as const;
  const commands = [
    ...[TENANTS_LOG, ALIASES_LOG, BACKUPS_LOG].map((name) => createCommand(name)),
    { ...tenant, key: "tenant/", value: limits },
    { ...tenant, key: "tenant/old/", value: limits },
    { ...tenant, key: "tenant/old/", value: null },
    aliasCommand(here("alias-"), 0x9000),
    holdCommand(app.now, 60_000),
  ];
  for (const command of commands) app.ask(doing(command));
}

async function backupOf(app: HandlerApp): Promise<Uint8Array> {
  for (const node of newNodes) app.down.delete(node);
  // The backup reads the archive from the leader's cache.
  app.read(here("archived-"));
  const loss = encodeSection({ kind: "loss", cause: "damaged-page", at: 0, keys: { from: "x", until: "y" } });
  return concat((await fileOf(app, ["main", "main~8"])).toSpliced(1, 0, loss));
}

export const tablesOf = (sql: Sql): readonly string[] =>
  queryColumn<string>(sql, "SELECT sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY name");

function dumpOf(sql: Sql): string {
  const literal = (value: SqlValue): string => String(queryColumn(sql, "SELECT quote(?)", value)[0]);
  const rows = queryColumn<string>(
    sql,
    "SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY name",
  ).flatMap((table) =>
    Array.from(
      sql.exec(`SELECT * FROM ${table}`).raw(),
      (row) => `INSERT INTO ${table} VALUES (${row.map(literal)})`,
    ),
  );
  return [...tablesOf(sql), ...rows].map((statement) => `${statement};\n`).join("");
}

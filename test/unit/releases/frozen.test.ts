/**
 * Today's code reads what each release has stored, and answers about it as that release did. If a test here
 * fails, change the code. The frozen files are never made again.
 */

import { describe, expect, onTestFinished, test } from "vitest";
import { BACKUP_VERSION } from "../../../src/backup/sections.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { declarations } from "../../../src/handlers/isolate/declarations.ts";
import type { HandlerHost } from "../../../src/handlers/leader/host.ts";
import { defineHandler } from "../../../src/handlers/runner/definition.ts";
import { SCHEMA_VERSION } from "../../../src/node/database/node-row.ts";
import { importSteps } from "../../../src/tools/cli/backup/import-log.ts";
import { readFileSections } from "../../../src/tools/cli/backup/sections-in.ts";
import { sendControls, sendSteps } from "../../../src/tools/cli/backup/send-steps.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { connectionTo, fileOf, restore } from "../../support/backup/files.ts";
import { deployed } from "../../support/handlers/leader/handler-app.ts";
import { storageOn } from "../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../support/node/database/node-database.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";
import { askThrough, expectSameAnswers, importedPart } from "../../support/releases/evidence.ts";
import {
  type Frozen,
  frozenNames,
  hashesAtFreeze,
  hashesNow,
  readFrozen,
} from "../../support/releases/frozen.ts";
import { handlerOptions } from "../../support/releases/handlers.ts";
import { expectWayOut } from "../../support/releases/refusals.ts";
import { releases } from "../../support/releases/releases.ts";
import { Harness, oneRegion } from "../../support/worker/api/harness.ts";

const definitions = Object.entries(handlerOptions).map(([name, options]) =>
  defineHandler(name, options, { form: "record", run: () => {} }),
);

/** No runner ever answers, so the states stay as the release has left them. */
const handlers = (): HandlerHost => ({
  declarations: definitions,
  secret: () => "secret",
  invoke: () => {},
  append: () => {},
});

/** A Worker in front of one node without storage, at the time of the release's run. */
function apiAt({ at }: Frozen, archive?: MemoryBucket): Harness {
  declarations().push(...definitions);
  onTestFinished(() => {
    declarations().length = 0;
  });
  const cluster = new ScriptedCluster({ regions: [], options: deployed, archive, handlers });
  cluster.jumpClocks(at - cluster.now);
  return new Harness({ ...oneRegion, TIMBERLINE_PUBLIC_LOGS: "on" }, new ScriptedNodes(cluster));
}

const askOf = (api: Harness) => askThrough((path, init) => api.request(init.method ?? "GET", path, init));

function opened(frozen: Frozen): Harness {
  const archive = new MemoryBucket();
  // The first part of a name is the cluster's prefix, which the node itself never sees.
  for (const [name, text] of Object.entries(frozen.segments))
    archive.objects.set(name.slice(name.indexOf("/") + 1), Buffer.from(text, "base64"));
  const api = apiAt(frozen, archive);
  const { disk } = api.cluster.machine(1);
  // The simulator uses its databases again, with their empty tables.
  for (const { name } of disk.database.sql
    .exec("SELECT name FROM sqlite_master WHERE type = 'table'")
    .toArray())
    disk.database.sql.exec(`DROP TABLE ${name}`);
  disk.database.sql.exec(frozen.database);
  while (disk.unsyncedUnits > 0) disk.markNextDurable();
  api.nodes.bootstrapRecords.set("main", { shards: 1, lastId: 1 });
  return api;
}

async function restored(frozen: Frozen): Promise<Harness> {
  const [api, file] = [apiAt(frozen), fileOf(frozen.backup)];
  const { controls, limits } = await readBackup(readFileSections(file));
  await sendControls(connectionTo(api), controls, "begin");
  for (const [prefix, { appendsPerSecond, ...rest }] of limits) {
    const path = `/v1/cluster/tenants/${encodeURIComponent(prefix)}/limits`;
    await api.sendJson("PUT", path, { appends_per_second: appendsPerSecond, ...rest });
  }
  await restore(api, file);
  await sendControls(connectionTo(api), controls, "end");
  return api;
}

async function refusalOf(attempt: () => unknown): Promise<string> {
  try {
    await attempt();
    return "it was not refused";
  } catch (error) {
    return String(error);
  }
}

test("the listed releases are exactly those that have frozen files", () => {
  expect(frozenNames().sort()).toEqual(releases.map(({ name }) => name).sort());
});

for (const release of releases)
  describe(release.name, () => {
    const must = (duty: (typeof release.duties)[number]): boolean => release.duties.includes(duty);

    test("its files are those that were frozen, in its own formats", () => {
      expect(hashesNow(release)).toEqual(hashesAtFreeze(release));
      const { database, backup } = readFrozen(release);
      expect(database).toContain(`INSERT INTO schema_version VALUES (${release.schema});`);
      expect(Buffer.from(backup).toString("latin1", 0, 64)).toContain(
        `timberline-backup${String.fromCharCode(release.backup)}`,
      );
    });

    if (must("open"))
      test("its database opens, with its archive", async () => {
        const frozen = readFrozen(release);
        await expectSameAnswers(askOf(opened(frozen)), frozen.evidence, "in place");
      });
    else
      test("its database is refused, with both formats and the way out", async () => {
        const database = new NodeDatabase();
        database.sql.exec(readFrozen(release).database);
        const refusal = await refusalOf(() => storageOn(database).load());
        expectWayOut(refusal, release, { old: release.schema, today: SCHEMA_VERSION });
      });

    if (must("restore"))
      test("its backup restores", async () => {
        const frozen = readFrozen(release);
        const api = await restored(frozen);
        await expectSameAnswers(askOf(api), frozen.evidence, "restore");
        // The release before this one would apply a repeated call of format 2 again.
        const { json } = await api.send("GET", "/v1/cluster");
        expect(json.rollback.possible).toBe(release.backup > 2);
      });
    else
      test("its backup is refused, with both formats and the way out", async () => {
        const refusal = await refusalOf(() =>
          readBackup(readFileSections(fileOf(readFrozen(release).backup))),
        );
        expectWayOut(refusal, release, { old: release.backup, today: BACKUP_VERSION });
      });

    test.runIf(must("import"))("its exports import", async () => {
      const frozen = readFrozen(release);
      const api = apiAt(frozen);
      expect(frozen.exports).not.toEqual({});
      for (const [name, text] of Object.entries(frozen.exports)) {
        const target = { name, from: "file", format: "records", contentType: null, now: frozen.at } as const;
        await sendSteps(connectionTo(api), importSteps(fileOf(Buffer.from(text)), target), () => {}, 0);
        await expectSameAnswers(askOf(api), importedPart(frozen.evidence, name), "restore");
      }
    });
  });

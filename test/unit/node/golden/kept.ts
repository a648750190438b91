/** What a cluster keeps beside its packed rows, and the names and ids by which it finds things again. */

import { deepStrictEqual } from "node:assert/strict";
import { vi } from "vitest";
import { producerIdOf } from "../../../../src/handlers/api/caller.ts";
import { readHandlerHints } from "../../../../src/handlers/leader/sleep-hints.ts";
import { callHeader, callIn } from "../../../../src/handlers/rules/call-header.ts";
import type { Job } from "../../../../src/handlers/rules/invocation.ts";
import { addTimerTag, generationOf, parseTimerTag } from "../../../../src/handlers/rules/named-timers.ts";
import { outboxProducer } from "../../../../src/handlers/rules/outputs.ts";
import { viewHashOf } from "../../../../src/handlers/rules/views.ts";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import { OutputIds, recordId, recordKey, repeatingTimerId } from "../../../../src/handlers/runner/ids.ts";
import { defaultCallRate } from "../../../../src/log/call-rate.ts";
import { formatRestoreId, parseRestoreId } from "../../../../src/log/restore-id.ts";
import { defaultLogState } from "../../../../src/log/state.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { readSuspect, writeDamage } from "../../../../src/node/database/node-row.ts";
import { ratedCallIn } from "../../../../src/node/requests/call-rates.ts";
import { fromAttachment, toAttachment } from "../../../../src/node/sessions/attachment.ts";
import { readSleepHints } from "../../../../src/node/sleep-hints.ts";
import { classByBinding } from "../../../../src/protocol/transport/classes.ts";
import { archivePrefix, linkTo, linkToRunner, runnerName } from "../../../../src/protocol/transport/rpcs.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { bootstrapRecordAddress, initialShards, shardInRegions } from "../../../../src/routing/shard.ts";
import { queryColumn } from "../../../../src/store/database.ts";
import type { SuspectRow } from "../../../../src/store/errors.ts";
import { backupStatus, runAndRecordBackup } from "../../../../src/worker/backup-record.ts";
import { backupObjectKey } from "../../../../src/worker/scheduled-backups.ts";
import { appendTo, begun, storageOn } from "../../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../../support/node/database/node-database.ts";
import type { Complete } from "./complete.ts";
import { jsonLine } from "./files.ts";
import { hints, sessions } from "./hibernation.ts";

const at = 1_800_000_000_000;

export async function keptLines(): Promise<readonly string[]> {
  return [...hibernation(), suspectRow(), ...objectNames(), ...ids(), ...(await scheduledBackups())];
}

function* hibernation(): Generator<string> {
  const read = readHandlerHints(readSleepHints(JSON.stringify(hints)));
  deepStrictEqual(read, hints);
  for (const [name, hint] of Object.entries(read)) yield jsonLine(`hint:${name}`, hint);
  for (const session of Object.values(sessions)) {
    const attachment = toAttachment(session);
    deepStrictEqual(fromAttachment(attachment), session);
    yield jsonLine("attachment", attachment);
  }
}

function suspectRow(): string {
  const database = new NodeDatabase();
  const row: Complete<SuspectRow> = { table: "pages", rowid: 1 };
  begun(storageOn(database));
  writeDamage(database.sql, "damaged", row);
  deepStrictEqual(readSuspect(database.sql), row);
  return `suspect-row ${queryColumn(database.sql, "SELECT suspect FROM node")}`;
}

/** With another name, a deployment would find an empty object, and begin a new cluster there. */
function* objectNames(): Generator<string> {
  const objects = {
    idFromName: (name: string) => `id(${name})`,
    get: (id: string) => id,
  } as unknown as DurableObjectNamespace;
  yield jsonLine("classes", classByBinding);
  for (const shard of initialShards(shardInRegions("main", ["weur"], 4))) {
    const node = { shard: shard.name, id: 1, region: "weur" };
    yield jsonLine("objects", {
      node: linkTo(objects, node).stub,
      bootstrapRecord: linkTo(objects, bootstrapRecordAddress(shard)).stub,
      runner: linkToRunner(objects, node, runnerName("bill", 2)).stub,
      archive: archivePrefix(objects, shard.name),
    });
  }
}

/** With another id, a retry that crosses a deployment would take effect twice. */
function* ids(): Generator<string> {
  const job = { log: "in/a", secret: "secret", replayedAt: 1 } as Job;
  const record = { seq: 2, timestamp: at };
  const key = recordKey(job, "bill", record);
  const output = { format: "text", headers: [["a", "b"]], value: Uint8Array.of(99) } as const;
  const outputId = new OutputIds([{ key: () => key }], job).next("out", output);
  yield jsonLine("record-ids", [key, recordKey(job, "bill", { ...record, outputId })].map(recordId));
  yield jsonLine("output-id", outputId);

  const timer = { name: "daily", generation: generationOf(record), lastTick: 3 };
  const timerId = addTimerTag(repeatingTimerId(job, timer.name), timer);
  deepStrictEqual(parseTimerTag(timerId)?.generation, timer.generation);
  yield jsonLine("timer-id", timerId);

  const source = {
    id: toIndex(3),
    name: job.log,
    index: toIndex(4),
    deleted: false,
    state: defaultLogState(toSeq(0), at),
  };
  yield jsonLine("outbox-producer", outboxProducer("bill", "nonce", source));
  for (const name of ["ann", null]) {
    const parties = { handler: "bill", caller: name };
    deepStrictEqual(callIn([callHeader(parties)]), parties);
    yield jsonLine("call-header", callHeader(parties));
    for (const isUser of [true, false]) yield jsonLine("call-producer", producerIdOf({ name, isUser }, "id"));
  }
  const call = { handler: "bill", waitMs: 0, rate: defaultCallRate };
  yield jsonLine("rated-user", ratedCallIn({ tenant: "t/", subject: "ann", call }, appendTo("a"))?.user);

  const handler = defineHandler(
    "bill",
    { logs: "in/*", state: { a: 1, b: 2 } },
    { form: "record", run() {} },
  );
  yield jsonLine("view", viewHashOf({ ...handler, expose: { state: ["a"] } }));
  for (const extent of ["cluster", "log"] as const) {
    const restore = { source: "file", extent, beganAt: at };
    deepStrictEqual(parseRestoreId(formatRestoreId(restore)), restore);
    yield jsonLine("restore-id", formatRestoreId(restore));
  }
}

/** One run succeeds, and the next one fails. */
async function scheduledBackups(): Promise<readonly string[]> {
  const lines = [`backup ${backupObjectKey("main", at, "0 3 * * *")}`];
  const stored = new Map<string, string>();
  const bucket = {
    get: async (key: string) => (stored.has(key) ? new Response(stored.get(key)) : null),
    async put(key: string, text: string) {
      stored.set(key, text);
      lines.push(`backup-run ${key} ${text}`);
    },
  } as unknown as R2Bucket;
  const clock = vi.spyOn(Date, "now").mockReturnValue(at);
  for (const run of [() => Promise.resolve(), () => Promise.reject("full")])
    await runAndRecordBackup(bucket, "main", "0 3 * * *", run).catch(() => {});
  clock.mockRestore();
  deepStrictEqual(await backupStatus(bucket, "main", at + 5), { state: "failed", ageMs: 5, error: "full" });
  return lines;
}

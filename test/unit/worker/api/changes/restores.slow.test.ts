/** A follower of a prefix, when a deleted log comes back from a backup into the same cluster. */

import { expect, test } from "vitest";
import { selectOneLog } from "../../../../../src/backup/contents.ts";
import { generateRestoreSteps } from "../../../../../src/backup/replay.ts";
import { ChangeReader } from "../../../../../src/client/changes.ts";
import { readBackup } from "../../../../../src/handlers/backup/read-backup.ts";
import { readFileSections } from "../../../../../src/tools/cli/backup/sections-in.ts";
import { sendSteps } from "../../../../../src/tools/cli/backup/send-steps.ts";
import { backedUp, clusterWith, connectionTo, done } from "../../../../support/backup/files.ts";

test.each([
  ["keeps its place if the backup has all that it has read", [], ["new"]],
  ["starts over if the backup lacks a record that it has read", ["lost"], ["history-changed", "kept,new"]],
])("a follower that misses the deletion %s", async (_, later, expected) => {
  const api = clusterWith(2);
  const connection = connectionTo(api);
  const saved = { prefix: "a", follow: false, positions: new Map<string, string>(), cursor: "" };
  const changes = async (): Promise<readonly string[]> => {
    const texts: string[] = [];
    for await (const change of new ChangeReader(connection, saved).changes()) {
      if (change.kind === "cursor") saved.cursor = change.cursor;
      else
        texts.push(change.kind === "records" ? change.records.map(({ data }) => data).join() : change.kind);
      if ("position" in change) saved.positions.set(change.log, change.position);
    }
    return texts;
  };
  await done(api.appendRecords("a", { data: "kept" }));
  const path = await backedUp(api);
  for (const data of later) await done(api.appendRecords("a", { data }));
  expect(await changes()).toEqual([["kept", ...later].join()]);

  await done(api.send("DELETE", "/v1/logs/a"));
  const selection = selectOneLog(await readBackup(readFileSections(path)), "a", "a");
  if (selection === null) throw new Error("the backup lacks the log");
  const options = { from: "file", epoch: 1, keepsAll: false, tails: new Map() };
  await sendSteps(
    connection,
    generateRestoreSteps(() => readFileSections(path), selection, options),
    () => {},
    0,
  );
  await done(api.appendRecords("a", { data: "new" }));
  expect(await changes()).toEqual(expected);
});

/** A slow backup, while clients write and the nodes drop as much of their logs as they may. */

import { expect, test } from "vitest";
import { isCopyStart } from "../../../src/backup/changes.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { readFileSections } from "../../../src/tools/cli/backup/sections-in.ts";
import { backedUp, done, nameIn } from "../../support/backup/files.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { Harness, newNodes } from "../../support/worker/api/harness.ts";

const logs = { main: nameIn(0, "low"), "main~8": nameIn(3, "high") };

/** Each part takes four seconds, and the second shard needs several minutes. */
async function slowBackup(beforePart = (_api: Harness, _number: number): void => {}) {
  const api = new Harness(
    { TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" },
    newNodes({ sleepAfterMs: 200 }),
  );
  const { cluster, nodes } = api;
  for (const name of Object.values(logs)) await done(api.send("PUT", `/v1/logs/${name}`));
  for (let at = 0; at < 40; at += 1)
    await done(api.appendRecords(logs["main~8"], { data: "x".repeat(3_000) }));
  // The scan outlasts both limits of a pin.
  for (const { storage } of cluster.machines) storage.store.pins.limitBy((bytes) => bytes >= 5_000);
  const ask = nodes.ask.bind(nodes);
  let parts = 0;
  nodes.ask = (to, request, terms) => {
    const isPart = request.kind === "query" && request.query.kind === "backup";
    if (isPart && to.id === 1) {
      for (const [shard, name] of Object.entries(logs)) {
        const answer = cluster.ask(`${shard}/1`, {
          kind: "command",
          command: appendTo(name, { bytes: 100 }),
        });
        expect(answer).toMatchObject({ outcome: { kind: "appended" } });
        cluster.pass(2_000);
        cluster.compact(...[1, 2, 3].map((id) => `${shard}/${id}`));
      }
      parts += 1;
      beforePart(api, parts);
    }
    return ask(to, isPart ? { ...request, query: { ...request.query, bytesMax: 3_000 } } : request, terms);
  };
  const file = await backedUp(api);
  let scans = 0;
  for await (const section of readFileSections(file))
    if (section.kind === "changes" && isCopyStart(section.from)) scans += 1;
  expect((await readBackup(readFileSections(file))).logs).toMatchObject([
    { denseFrom: 0, tail: parts - 1 },
    { denseFrom: 0, tail: 40 + parts },
  ]);
  return { scans };
}

test("the shards take turns, so each is scanned once, and no append fails", async () => {
  expect(await slowBackup()).toEqual({ scans: 2 });
});

test("an answer from a node without the pin does not cost the scan", async () => {
  const failOnce = ({ nodes }: Harness, part: number) =>
    void (part === 7 && nodes.faults.set("main~8/1", ["unreadable"]));
  expect(await slowBackup(failOnce)).toEqual({ scans: 2 });
});

import { expect, it } from "vitest";
import { PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { appendTo, snapshotOf } from "../../support/node/database/fixture.ts";
import { range } from "../../support/range.ts";
import { Harness, newNodes, oneRegion } from "../../support/worker/api/harness.ts";

/** A shard of 1 MB that has run these commands until it was full. */
async function filledBy(commandsAt: (at: number) => readonly Command[]): Promise<Harness> {
  const api = new Harness(oneRegion, newNodes({ storageBytesMax: 1_000_000 }));
  await api.send("PUT", "/v1/logs/a");
  for (let at = 0; !api.cluster.node(1).measures?.storageIsFull; at += 20)
    api.cluster.ask(1, { kind: "commands", commands: range(at, at + 20).flatMap(commandsAt) });
  return api;
}

async function refusalBy(api: Harness): Promise<string | undefined> {
  api.cluster.pass(60_000);
  return (await api.appendRecords("a", { data: "x".repeat(300_000) })).json.detail;
}

const inAWeek = ({ cluster }: Harness): string =>
  new Date(cluster.now + PRODUCER_MEMORY_MS).toISOString().slice(0, 10);

it("a shard that is full of ids says until when, and has room by then", async () => {
  const api = await filledBy((at) => [
    appendTo("a", { producer: { id: `${at}`.padEnd(255, "x"), epoch: 0, seq: 0 } }),
    { kind: "trim", name: "a", before: at + 1 },
  ]);
  expect(await refusalBy(api)).toMatch(new RegExp(`ids of appends .* until about ${inAWeek(api)}`));
  api.cluster.jumpClocks(PRODUCER_MEMORY_MS);
  await refusalBy(api);
  expect(await refusalBy(api)).toBeUndefined();
});

it("a shard that is full of deleted logs says until when", async () => {
  const api = await filledBy((at) => {
    const name = `${at}`.padEnd(255, "x");
    return [createCommand(name), { kind: "delete", name }];
  });
  expect(await refusalBy(api)).toContain(`deleted logs. They stay until about ${inAWeek(api)}`);
});

it("only a shard that is full of records asks for a trim", async () => {
  const records = await filledBy(() => [appendTo("a", { bytes: 5_000 })]);
  expect(await refusalBy(records)).toContain("Trim or delete logs.");
  const snapshots = await filledBy((at) => [
    createCommand(`${at}`),
    snapshotOf(`${at}`, 0, "x".repeat(5_000)),
  ]);
  expect(await refusalBy(snapshots)).toContain("snapshots and states");
});

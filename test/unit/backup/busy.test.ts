import { expect, test } from "vitest";
import { pack } from "../../../src/base/packed.ts";
import { backedUp, clusterWith, dataOf, done, stepsIn } from "../../support/backup/files.ts";
import { Harness, newNodes, oneRegion } from "../../support/worker/api/harness.ts";

test.each([1, 4])("a restore into %i busy shards says how far it got, and goes on there", async (shards) => {
  const api = clusterWith(1);
  const texts = ["a", "b", "c"].map((letter) => letter.repeat(1_000));
  for (const data of texts) await done(api.appendRecords("log", { data }));
  const left: object[] = [];
  for await (const step of await stepsIn(await backedUp(api))) left.push(step);

  const vars = { ...oneRegion, TIMBERLINE_SHARDS: `${shards}` };
  const copy = new Harness(vars, newNodes({ uncommittedBytesMax: 1_500 }));
  while (left.length > 0) {
    const { status, json } = await copy.send("POST", "/v1/cluster/restore", {
      body: new Uint8Array(pack(left)),
    });
    expect(status).toBeLessThan(300);
    expect(left.splice(0, json?.done ?? left.length)).not.toEqual([]);
  }
  expect(await dataOf(copy, "log")).toEqual(texts);
});

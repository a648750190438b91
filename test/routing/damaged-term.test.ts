import { expect, test, vi } from "vitest";
import { options } from "../node/leader.ts";
import { MemoryBucket } from "../node/memory-bucket.ts";
import { stepOf } from "../node/splitting.ts";
import { atIndex } from "../node/storage/stored.ts";
import { beginSplit, namesIn, newIsolate, runningNodes } from "./running-nodes.ts";

const [moved = ""] = namesIn(3);

test("a damaged term does not make the old shard remove the segments of the new one", async () => {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  const bucket = new MemoryBucket();
  const archive = { ...options.archive, segmentBytes: 600, blockBytes: 600, orphanScanMs: 1_000 };
  const nodes = runningNodes({ options: { archive }, archive: bucket });
  const { cluster, down } = nodes;
  await newIsolate(nodes).sendJson("PUT", `/v1/logs/${moved}`, { archive: { after_bytes: 1 } });
  cluster.pass(300);

  // Node 3 lacks the step `split`. So the old shard still takes the moved log for its own, and only terms
  // protect the new segments.
  beginSplit(nodes);
  down.add("main/3").add("main~8/3");
  const heldByAll = cluster.node("main/3").status()?.lastIndex ?? 0;
  for (let batch = 0; batch < 4; batch += 1)
    await newIsolate(nodes).appendRecords(moved, { data: ".".repeat(700) });
  cluster.pass(25_000);
  const segments = [...bucket.objects.keys()];
  expect([segments.length, stepOf(nodes.cluster, "main/1")]).toEqual([3, "bootstrapping"]);

  // As in a large database, the scrubber has not come to this row yet.
  const { storage } = cluster.machine("main/1");
  vi.spyOn(storage, "check").mockImplementation((after) => after);
  cluster.damageEntries("main/1", atIndex(heldByAll), ({ term }) => ({ term: term + 2 }));
  cluster.pass(3_500);
  expect([...bucket.objects.keys()]).toEqual(segments);
  expect(cluster.node("main/1").status()?.damage).toBe(`entry ${heldByAll} is damaged`);
});

import { expect, test } from "vitest";
import { objectNodes } from "../../../src/routing/isolate.ts";
import { inRegions } from "../workloads/splits/regions.ts";
import { SimulatedWorker } from "./worker.ts";

test.each([
  { lastsMs: 1_000, expected: ["timer", "finally"] },
  { lastsMs: 1, expected: [] },
])("a request of $lastsMs ms resumes only while it lasts", ({ lastsMs, expected }) =>
  inRegions(1, async (cluster) => {
    const resumed: string[] = [];
    await new SimulatedWorker(cluster, "weur").run((env) => {
      const status = objectNodes(env).status({ shard: "main", id: 1, region: "wnam" });
      void status.finally(() => resumed.push("finally"));
      setTimeout(() => resumed.push("timer"), 10);
      return cluster.world.sleep(lastsMs);
    });
    await cluster.world.sleep(60_000);
    expect(resumed).toEqual(expected);
  }),
);

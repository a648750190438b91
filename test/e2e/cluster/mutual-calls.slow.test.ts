import { expect, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster({
  entryPoint: `${import.meta.dirname}/worker/mutual-calls.ts`,
  vars: { TIMBERLINE_DISTANT: "on" },
});

test.each([
  ["wnam", "wnam"],
  ["weur", "eeur"],
])("the runtime survives a restart of objects in %s and %s that wait for each other", async (a, b) => {
  for (let round = 0; round < 20; round += 1) {
    const calls = await fetch(`${cluster.url}/?object=${a}.1&object=${b}.2`);
    expect(await calls.json()).toEqual([1, 1]);
    await Promise.all([...new Set([a, b])].map((region) => cluster.distance.restart(region)));
  }
});

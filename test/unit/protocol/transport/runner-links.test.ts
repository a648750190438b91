import { expect, test } from "vitest";
import { regions } from "../../../../src/protocol/platform/regions.ts";
import { linkToRunner, runnerName } from "../../../../src/protocol/transport/rpcs.ts";

test("a node's runner is in the node's region, whatever region an earlier caller has guessed", () => {
  for (const guessed of regions)
    for (const region of regions) {
      const places = new Map<string, string>();
      const runners = {
        idFromName: (name: string) => name,
        get(name: string, { locationHint }: { locationHint: string }) {
          if (!places.has(name)) places.set(name, locationHint);
          return places.get(name);
        },
      } as unknown as DurableObjectNamespace;
      linkToRunner(runners, { shard: "main", id: 1, region: guessed }, runnerName("bill", 0));
      expect(linkToRunner(runners, { shard: "main", id: 1, region }, runnerName("bill", 0)).stub).toBe(
        region,
      );
    }
});

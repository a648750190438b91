import { expect, test, vi } from "vitest";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import { fetchNodeStatus } from "../../../src/routing/shard-status.ts";
import { runningNodes } from "../../support/routing/running-nodes.ts";

test.each([
  ["was reset once is asked again", [{ durableObjectReset: true }], false],
  [
    "is reset again counts as unreachable",
    [{ durableObjectReset: true }, { durableObjectReset: true }],
    true,
  ],
  ["can't be reached is not asked again", [{ retryable: true }], true],
])("a node that %s", async (_, causes, isUnreachable) => {
  const nodes = runningNodes();
  const status = vi.spyOn(nodes, "status");
  for (const cause of causes) status.mockRejectedValueOnce(new TransportError("lost", { cause }));
  const answer = await fetchNodeStatus(nodes, { shard: "main", id: 1, region: "wnam" }, 60_000);
  expect(answer === "unreachable").toBe(isUnreachable);
});

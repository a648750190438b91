import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { countOutage, outageCount } from "../../../src/isolate/outages.ts";
import { ProblemError, problemResponse } from "../../../src/protocol/http/problem.ts";

test.each([
  ["no-leader", 1],
  ["storage-full", 1],
  ["log-closed", 0],
] as const)("the problem %s counts as %i outages, which excuse a handler's call", async (kind, count) => {
  const fetch = async () => problemResponse(new ProblemError(kind, "It was asked for."));
  const client = new Timberline({ url: "https://timberline", fetch, retryForMs: 0, onAttempt: countOutage });
  const before = outageCount();
  await expect(client.log("a").append({ json: 1 })).rejects.toMatchObject({ problem: { kind } });
  expect(outageCount() - before).toBe(count);
});

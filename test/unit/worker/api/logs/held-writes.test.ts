import { expect, test } from "vitest";
import { Harness } from "../../../../support/worker/api/harness.ts";

const paths = { native: "/v1/logs/a/records", "Durable Streams": "/v1/stream/a" };

test.each([
  ["native", "copy"],
  ["native", "checkpoint"],
  ["Durable Streams", "copy"],
  ["Durable Streams", "checkpoint"],
] as const)("the %s API says that a write was held back for a %s", async (name, cause) => {
  const api = new Harness();
  const headers = { "content-type": "application/octet-stream" };
  await api.send("PUT", paths["Durable Streams"], { headers });
  for (const id of [1, 2, 3]) api.nodes.faults.set(`main/${id}`, [`waits-for-${cause}`]);
  const answer = await api.send("POST", paths[name], { headers, body: "x" });
  expect(answer).toMatchObject({ status: 429, json: { detail: expect.stringContaining(cause) } });
});

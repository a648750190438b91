import { Hono } from "hono";
import { expect, test } from "vitest";
import { isStreamPath } from "../../../../src/worker/http/api-app.ts";

test.each([
  ["/v1/stream", true],
  ["/v1/stream/", true],
  ["/v1/stream/a/b", true],
  ["/v1/streams/a", false],
  ["/v1/logs/stream/records", false],
  ["/v2/v1/stream/a", false],
])("%s is a stream's path, for the router too: %s", async (path, isOne) => {
  const app = new Hono();
  app.use("/v1/stream/*", async (c) => c.text("a stream"));
  expect((await app.request(path)).status).toBe(isOne ? 200 : 404);
  expect(isStreamPath(path)).toBe(isOne);
});

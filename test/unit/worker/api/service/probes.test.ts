import fc from "fast-check";
import { beforeEach, expect, test, vi } from "vitest";
import { TransportError } from "../../../../../src/protocol/transport/transport-error.ts";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

let api: Harness;
const alertz = () => api.send("GET", "/alertz");

beforeEach(() => {
  api = new Harness({ TIMBERLINE_ADMIN_TOKEN: "secret" });
});

test("an uptime monitor creates no cluster, and wakes none", async () => {
  expect((await alertz()).status).toBe(200);
  expect(api.cluster.machines.filter(({ status }) => status !== null)).toEqual([]);
  await api.bootstrap();
  api.cluster.pass(60_000);
  expect(await alertz()).toMatchObject({ status: 200, text: '{"status":"ok"}' });
  expect(api.nodes.asked).toEqual([]);
});

test.each(["/alertz", "/readyz"])("a crowd at %s of a new isolate asks each node once", async (path) => {
  await api.bootstrap();
  const status = vi.spyOn(api.nodes, "status");
  for (const _ of ["at once", "later"]) {
    const answers = await Promise.all(Array.from({ length: 100 }, () => api.send("GET", path)));
    expect(new Set(answers.map((answer) => answer.status))).toEqual(new Set([200]));
  }
  expect(status).toHaveBeenCalledTimes(3);
});

test("a check that throws is cached too, and an anonymous caller learns nothing from it", async () => {
  const status = vi.spyOn(api.nodes, "status").mockRejectedValue(new Error("a secret"));
  const detail = "The cluster needs an operator. Run `timberline status`.";
  expect(await alertz()).toMatchObject(problem(503, "unavailable", { detail }));
  status.mockClear();
  expect((await alertz()).text).not.toContain("secret");
  expect(status).not.toHaveBeenCalled();
});

test("a region that loses some calls needs no operator, even if each look misses some shard's leader", async () => {
  api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
  await api.send("GET", "/v1/logs");
  api.cluster.pass(60_000);
  const status = api.nodes.status.bind(api.nodes);
  vi.spyOn(api.nodes, "status").mockImplementation(async (node) => {
    const answer = await status(node);
    const looks = api.slept.filter((ms) => ms === 1_000).length;
    const isLost = answer?.role === "leader" && (node.shard === "main") === (looks % 2 === 0);
    if (isLost) throw new TransportError("the call was lost");
    return answer;
  });
  expect((await alertz()).status).toBe(200);
});

test("one shard without a majority needs an operator", async () => {
  api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
  await api.send("GET", "/v1/logs");
  for (const id of [1, 2]) api.cluster.stop(id);
  expect((await alertz()).status).toBe(503);
});

test.each(["/alertz", "/healthz", "/readyz", "/", "/problems"])(
  "%s ignores unknown parameters",
  async (path) => {
    await api.bootstrap();
    api.cluster.pass(5_000);
    const { text } = await api.send("GET", path);
    await fc.assert(
      fc.asyncProperty(fc.webQueryParameters(), async (query) => {
        expect(await api.send("GET", `${path}?${query}`)).toMatchObject({ status: 200, text });
        expect((await api.send("HEAD", `${path}?${query}`)).status).toBe(200);
      }),
      { numRuns: 15, examples: [["t=1"], ["t=1&t=2"], ["timeout_ms=x"], ["%"]] },
    );
  },
);

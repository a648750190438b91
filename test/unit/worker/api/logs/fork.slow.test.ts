import { sign } from "hono/jwt";
import { beforeEach, describe, expect, test } from "vitest";
import { FORK_DEPTH_MAX } from "../../../../../src/log/limits.ts";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

let api: Harness;
beforeEach(async () => {
  api = new Harness();
  await put("a", { content_type: "application/json", ttl_s: 60, retention: { records: 9 } });
  await api.appendRecords("a", { json: 0 }, { json: 1 }, { json: 2 });
});

const put = (log: string, body: unknown) => api.sendJson("PUT", `/v1/logs/${log}`, body);
const valuesOf = async (log: string) =>
  (await api.read(log)).json.records.map(({ json }: { json: unknown }) => json);

describe("a fork", () => {
  test("has its source's records before `until`, and then its own", async () => {
    const fork = { source: "a", until: 2 };
    expect(await put("b", { fork })).toMatchObject({ status: 201, json: { created: true, tail: 2, fork } });
    await api.appendRecords("b", { json: "own" });
    expect(await valuesOf("b")).toEqual([0, 1, "own"]);
    expect(await valuesOf("a")).toEqual([0, 1, 2]);
  });

  test("has all records without `until`, and none with 0", async () => {
    expect((await put("b", { fork: { source: "a" } })).json.fork).toEqual({ source: "a", until: 3 });
    await put("c", { fork: { source: "a", until: 0 } });
    expect([await valuesOf("b"), await valuesOf("c")]).toEqual([[0, 1, 2], []]);
  });

  test("inherits the type and the time to live, but not the retention", async () => {
    const fork = { source: "a" };
    const inherited = { content_type: "application/json", ttl_s: 60, retention: { records: null } };
    expect((await put("b", { fork })).json).toMatchObject(inherited);
    const own = { ttl_s: 5, retention: { records: 4 } };
    expect((await put("c", { fork, ...own })).json).toMatchObject(own);
  });

  test("is made once, and a later request may set its retention", async () => {
    const fork = { source: "a", until: 2 };
    await put("b", { fork });
    expect(await put("b", { fork })).toMatchObject({ status: 200, json: { created: false, fork } });
    const retention = { records: 4 };
    expect(await put("b", { fork, retention })).toMatchObject({ status: 200, json: { retention } });
  });

  test("is the same one in the Durable Streams API", async () => {
    await put("b", { fork: { source: "a" } });
    const headers = { "Stream-Forked-From": "/v1/stream/a" };
    expect((await api.send("PUT", "/v1/stream/b", { headers })).status).toBe(200);
  });
});

describe("a fork is refused", () => {
  test("if another log has its name, and that log does not change", async () => {
    await put("plain", {});
    await put("b", { fork: { source: "a", until: 1 } });
    for (const log of ["plain", "b", "a"]) {
      const body = { fork: { source: "a", until: 2 }, retention: { records: 1 } };
      expect(await put(log, body)).toMatchObject(problem(409, "log-exists"));
      expect((await api.send("GET", `/v1/logs/${log}`)).json.retention.records).not.toBe(1);
    }
  });

  test.each([
    [{ fork: { source: "absent" } }, problem(404, "source-not-found")],
    [{ fork: { source: "b" } }, problem(404, "source-not-found")],
    [{ fork: { source: "a", until: 4 } }, problem(416, "beyond-tail", { tail: 3 })],
    [{ fork: { source: "a", until: 0 } }, problem(410, "trimmed", { earliest: 1 })],
    [{ fork: { source: "a" }, content_type: "text/plain" }, problem(409, "content-type-mismatch")],
  ])("for %j", async (body, refusal) => {
    await api.sendJson("POST", "/v1/logs/a/trim", { before: 1 });
    expect(await put("b", body)).toMatchObject(refusal);
    expect((await api.send("GET", "/v1/logs/b")).status).toBe(404);
  });

  test("if its source is deleted", async () => {
    await put("b", { fork: { source: "a" } });
    await api.send("DELETE", "/v1/logs/a");
    expect(await put("c", { fork: { source: "a" } })).toMatchObject(problem(409, "source-gone"));
  });

  test("at the end of too long a chain", async () => {
    const forkAt = (depth: number) => put(`a${depth}`, { fork: { source: `a${depth - 1 || ""}` } });
    for (let depth = 1; depth <= FORK_DEPTH_MAX; depth += 1) expect((await forkAt(depth)).status).toBe(201);
    expect(await forkAt(FORK_DEPTH_MAX + 1)).toMatchObject(problem(422, "fork-too-deep"));
  });

  test.each([
    null,
    "a",
    {},
    { source: "" },
    { source: "_tenants" },
    { source: "/v1/logs/a" },
    { source: "a", until: -1 },
    { source: "a", until: 1.5 },
    { source: "a", until: "1" },
    { source: "a", until: null },
    { source: "a", until: 2 ** 53 },
    { source: "a", cluster: "other" },
  ])("as an invalid body: %j", async (fork) => {
    expect(await put("b", { fork })).toMatchObject(problem(400, "invalid-body"));
  });
});

describe.each(["native", "Durable Streams"])("the token for a fork in the %s API", (kind) => {
  const TIMBERLINE_JWT_SECRET = "a-secret";
  const bearer = async (actions: readonly string[], prefix: string) => ({
    Authorization: `Bearer ${await sign({ actions, prefix }, TIMBERLINE_JWT_SECRET, "HS256")}`,
  });

  test.each([
    [["admin", "read"], "mine", 201],
    [["admin", "read"], "mine-absent", 404],
    [["admin", "append"], "mine", 403],
    [["read", "append"], "mine", 403],
    [["admin", "read"], "theirs", 403],
    // The answer does not tell whether a log of another tenant exists.
    [["admin", "read"], "theirs-absent", 403],
  ])("with %j and the source %s gets %i", async (actions, source, status) => {
    const guarded = new Harness({ TIMBERLINE_JWT_SECRET });
    const admin = { headers: await bearer(["admin", "read"], "") };
    for (const log of ["mine", "theirs"]) await guarded.send("PUT", `/v1/logs/${log}`, admin);
    const headers = await bearer(actions, "mine");
    const answer =
      kind === "native"
        ? await guarded.sendJson("PUT", "/v1/logs/mine-fork", { fork: { source } }, headers)
        : await guarded.send("PUT", "/v1/stream/mine-fork", {
            headers: { ...headers, "Stream-Forked-From": `/v1/stream/${source}` },
          });
    expect(answer.status).toBe(status);
    expect((await guarded.send("GET", "/v1/logs/mine-fork", admin)).status).toBe(status === 201 ? 200 : 404);
  });
});

/** What the actions `create` and `consume` do (decision 88). `e2e/cluster/permissions` has the table. */

import { sign } from "hono/jwt";
import { describe, expect, test } from "vitest";
import { keepAll } from "../../../../src/log/state.ts";
import { Harness, newNodes, oneRegion, problem } from "../../../support/worker/api/harness.ts";

const vars = { ...oneRegion, TIMBERLINE_ADMIN_TOKEN: "admin", TIMBERLINE_JWT_SECRET: "secret" };
const admin = { Authorization: "Bearer admin" };
const name = "audit%2Facme%2Fevents";
const log = `/v1/logs/${name}`;
const stream = `/v1/stream/${name}`;
const batch = { records: [{ json: { by: "anna" } }] };

const bearer = async (actions: readonly string[], prefix = "audit/", more = {}) => ({
  Authorization: `Bearer ${await sign({ actions, prefix, ...more }, vars.TIMBERLINE_JWT_SECRET, "HS256")}`,
});

const tokens = {
  writer: await bearer(["append", "create"]),
  page: await bearer(["read"], "audit/acme/"),
  consumer: await bearer(["read", "consume"]),
};

describe("an audit trail", () => {
  /** Each operation gets all of these, so a new one is tried too. */
  const attacks: readonly { query?: string; json?: unknown; headers?: Record<string, string> }[] = [
    {},
    { json: batch },
    { json: batch, query: "?close=true" },
    { json: batch, query: "?before=2&trim=true" },
    { json: { before: 2 } },
    { json: { position: 2 } },
    { json: { token: "mine" } },
    { json: { retention: { records: 1 } } },
    { json: { ttl_s: 1 } },
    { json: { prefix: "audit/acme/" } },
    { headers: { "Stream-Closed": "true" } },
    { headers: { "Stream-TTL": "1" } },
  ];

  async function newTrail(): Promise<Harness> {
    const api = new Harness(vars);
    for (const _ of [0, 1]) await api.sendJson("POST", `${log}/records`, batch, tokens.writer);
    await api.sendJson("PUT", `${log}/consumers/siem`, { position: 1 }, tokens.consumer);
    expect(await stateOf(api)).toMatchObject({ records: { length: 2 }, position: 1 });
    return api;
  }

  async function stateOf(api: Harness) {
    const get = async (path: string) => (await api.send("GET", log + path, { headers: tokens.page })).json;
    const { tail, bytes, timestamp, ...settings } = await get("");
    const { records = [] } = await get("/records?from=earliest");
    return { settings, records, position: (await get("/consumers/siem")).position };
  }

  /** Tries every operation of the OpenAPI document, and returns what has happened to the trail. */
  async function effectsOf(token: Record<string, string>): Promise<ReadonlySet<string>> {
    let api = await newTrail();
    const { paths } = (await api.send("GET", "/openapi.json")).json;
    const effects = new Set<string>();
    const differ = (a: unknown, b: unknown) => JSON.stringify(a) !== JSON.stringify(b);
    for (const [template, operations] of Object.entries<object>(paths))
      for (const method of Object.keys(operations).map((one) => one.toUpperCase())) {
        const path = template
          .replace(/{(log|path)}/, name)
          .replace("{consumer}", "siem")
          .replaceAll(/{\w+}/g, "0");
        const before = await stateOf(api);
        for (const { query = "", json, headers } of ["GET", "HEAD"].includes(method)
          ? attacks.slice(0, 1)
          : attacks)
          await api.sendJson(method, path + query, json, { ...token, ...headers });
        const after = await stateOf(api);
        if (differ(after.records.slice(0, 2), before.records)) effects.add("loses records");
        if (differ(after.settings, before.settings)) effects.add("changes the log");
        if (after.records.length > 2) effects.add("adds records");
        if (after.position !== before.position) effects.add("moves the consumer");
        if (differ(after, before)) api = await newTrail();
      }
    return effects;
  }

  test.each([
    ["writer", ["adds records"]],
    ["page", []],
    ["consumer", ["moves the consumer"]],
  ] as const)("with every operation, its %s only achieves %j", async (role, effects) => {
    expect(await effectsOf(tokens[role])).toEqual(new Set(effects));
  });

  test("the same requests do every kind of harm with `admin`", async () => {
    expect((await effectsOf(await bearer(["read", "append", "admin"]))).size).toBe(4);
  });
});

describe.each([
  ["PUT", log, { content_type: "application/json" }, 403],
  ["PUT", stream, [1], 403],
  ["POST", `${log}/records`, batch, 404],
  ["POST", `${log}/ingest`, { line: 1 }, 404],
])("with `create`, %s %s", (method, path, json, statusIfDeleted) => {
  const create = (api: Harness, token = tokens.writer) => api.sendJson(method, path, json, token);
  const describeLog = (api: Harness) => api.send("GET", log, { headers: admin });

  test("makes a log with the retention of its prefix", async () => {
    const retentionRules = [{ prefix: "audit/", retention: { ...keepAll, records: 7 } }];
    const api = new Harness(vars, newNodes({ retentionRules }));
    expect((await create(api)).status).toBeLessThan(300);
    expect((await describeLog(api)).json.retention.records).toBe(7);
  });

  test.each(["deleted", "expired"])("does not bring a log back that is %s", async (end) => {
    const api = new Harness(vars);
    await api.sendJson("PUT", log, { ttl_s: 1 }, admin);
    if (end === "deleted") await api.send("DELETE", log, { headers: admin });
    else api.cluster.jumpClocks(2_000);
    expect((await create(api)).status).toBe(statusIfDeleted);
    expect((await describeLog(api)).status).toBe(404);
  });

  test("keeps to its tenant's limit of logs", async () => {
    const api = new Harness(vars);
    await api.send("PUT", "/v1/logs/audit%2Fother", { headers: admin });
    const limited = await bearer(["append", "create"], "audit/", { limits: { logs: 1 } });
    expect((await create(api, limited)).json.type).toBe("/problems/quota-exceeded");
  });
});

test.each([log, stream])("without `read`, PUT %s answers the same for any existing log", async (path) => {
  async function answerAfter(init: { headers: object; body?: string }) {
    const api = new Harness(vars);
    await api.send("PUT", stream, { ...init, headers: { ...admin, ...init.headers } });
    const { status, text, headers } = await api.send("PUT", path, { headers: tokens.writer });
    return {
      status,
      text,
      headers: [...headers].filter(([header]) => /^(stream-|content-|etag)/.test(header)),
    };
  }
  const headers = { "Content-Type": "text/plain", "Stream-Closed": "true", "Stream-TTL": "60" };
  expect(await answerAfter({ headers, body: "x" })).toEqual({
    ...(await answerAfter({ headers: {} })),
    status: 200,
  });
});

test.each(["admin", "close"])(
  "`%s` without `read` learns that a stream differs, but not how",
  async (action) => {
    const api = new Harness(vars);
    await api.send("PUT", stream, { headers: { ...admin, "Content-Type": "text/secret" } });
    const headers = { ...(await bearer(["create", action])), "Stream-Closed": `${action === "close"}` };
    const answer = await api.send("PUT", stream, { headers });
    expect(answer).toMatchObject(problem(409, "log-exists"));
    expect(answer.text).not.toContain("secret");
  },
);

import { sign } from "hono/jwt";
import { beforeEach, describe, expect, test } from "vitest";
import { RESULT_LENGTH_MAX } from "../../../../src/worker/api/mcp/tools.ts";
import { Harness, problem } from "../harness.ts";

const secured = {
  TIMBERLINE_MCP: "on",
  TIMBERLINE_ADMIN_TOKEN: "t",
  TIMBERLINE_JWT_SECRET: "a secret of a good length, for tests",
};
const admin = { Authorization: "Bearer t" };
const rpc = (method: string, params: object = {}) => ({ jsonrpc: "2.0", id: 1, method, params });

let api: Harness;
beforeEach(async () => {
  api = new Harness(secured);
  for (const log of ["acme%2Fa", "other"]) await api.send("PUT", `/v1/logs/${log}`, { headers: admin });
});

/** The result of a tool, parsed. */
async function call(name: string, input: object, headers: Record<string, string> = admin, path = "/mcp") {
  const { json } = await api.sendJson("POST", path, rpc("tools/call", { name, arguments: input }), headers);
  return { isError: json.result.isError, ...JSON.parse(json.result.content[0].text) };
}

const bearerOf = async (claims: object) => ({
  Authorization: `Bearer ${await sign({ ...claims }, secured.TIMBERLINE_JWT_SECRET, "HS256")}`,
});

describe("the server", () => {
  test("is off unless the variable turns it on", async () => {
    const ping = (TIMBERLINE_MCP?: string) =>
      new Harness({ TIMBERLINE_LOCAL: "on", ...(TIMBERLINE_MCP && { TIMBERLINE_MCP }) }).sendJson(
        "POST",
        "/mcp",
        rpc("ping"),
      );
    expect(await ping()).toMatchObject(problem(404, "route-not-found"));
    expect(await ping("off")).toMatchObject(problem(404, "route-not-found"));
    expect(await ping("true")).toMatchObject(problem(500, "misconfigured"));
    expect((await ping("on")).json).toEqual({ jsonrpc: "2.0", id: 1, result: {} });
  });

  test("needs a token for every message, and offers no stream", async () => {
    const answer = await api.sendJson("POST", "/mcp", rpc("initialize"));
    expect(answer).toMatchObject(problem(401, "unauthorized"));
    expect(answer.headers.get("WWW-Authenticate")).toMatch(/^Bearer/);
    expect(await api.send("GET", "/mcp", { headers: admin })).toMatchObject(
      problem(405, "method-not-allowed"),
    );
  });

  test("refuses pages of other origins, unless they are in TIMBERLINE_CORS_ORIGINS", async () => {
    const ping = (vars: object, Origin: string) =>
      new Harness(vars).sendJson("POST", "/mcp", rpc("ping"), { ...admin, Origin });
    const page = "https://app.example";
    for (const vars of [secured, { TIMBERLINE_MCP: "on", TIMBERLINE_LOCAL: "on" }]) {
      for (const origin of [page, "null"])
        expect(await ping(vars, origin)).toMatchObject(problem(403, "forbidden"));
      expect((await ping({ ...vars, TIMBERLINE_CORS_ORIGINS: page }, page)).status).toBe(200);
    }
  });

  test.each([
    ["half of an object", -32700, "{"],
    ["null", -32600, "null"],
    ["a batch", -32600, JSON.stringify([rpc("ping")])],
    ["a long id", -32600, JSON.stringify({ ...rpc("ping"), id: "x".repeat(257) })],
  ])("answers %s with the error %i", async (_, code, body) => {
    const headers = { ...admin, "Content-Type": "application/json" };
    expect(await api.send("POST", "/mcp", { headers, body })).toMatchObject({
      status: 400,
      json: { error: { code } },
    });
  });

  test("refuses a large body, and a form", async () => {
    const large = rpc("ping", { padding: "x".repeat(1_048_576) });
    expect(await api.sendJson("POST", "/mcp", large, admin)).toMatchObject(problem(413, "too-large"));
    const form = await api.sendJson("POST", "/mcp", rpc("ping"), { ...admin, "Content-Type": "text/plain" });
    expect(form).toMatchObject(problem(415, "unsupported-media-type"));
  });

  test("runs no tool for a message without an id", async () => {
    const input = { log: "other", records: [{ data: "a" }], idempotency_key: "k" };
    const { id: _, ...message } = rpc("tools/call", { name: "append_records", arguments: input });
    expect(await api.sendJson("POST", "/mcp", message, admin)).toMatchObject({ status: 202, text: "" });
    expect(await call("read_log", { log: "other" })).toMatchObject({ tail: 0 });
  });

  test.each([
    [{}, "2026-07-28", "list_logs", 200, undefined],
    [{}, "2026-07-28", "constructor", 200, -32602],
    [{ "Mcp-Name": "read_log" }, "2026-07-28", "list_logs", 400, -32020],
    [{ "Mcp-Method": "tools/list" }, "2026-07-28", "list_logs", 400, -32020],
    [{ "MCP-Protocol-Version": "2025-11-25" }, "2026-07-28", "list_logs", 400, -32020],
    [{}, "2099-01-01", "list_logs", 400, -32022],
  ])(
    "answers the headers %j with the version %s and the tool %s by %i",
    async (wrong, version, name, status, code) => {
      const headers = {
        ...admin,
        "MCP-Protocol-Version": version,
        "Mcp-Method": "tools/call",
        "Mcp-Name": name,
        ...wrong,
      };
      const params = { name, _meta: { "io.modelcontextprotocol/protocolVersion": version } };
      const answer = await api.sendJson("POST", "/mcp", rpc("tools/call", params), headers);
      expect([answer.status, answer.json.error?.code]).toEqual([status, code]);
      expect(answer.headers.get("Cache-Control")).toBe("no-store");
    },
  );

  test("works below a path, with the site's own login", async () => {
    api = api.within("/log", { authorize: () => ({ actions: ["read"], prefix: "acme/" }) });
    expect(await call("list_logs", {}, {}, "/log/mcp")).toMatchObject({ logs: [{ name: "acme/a" }] });
    expect(await call("read_log", { log: "other" }, {}, "/log/mcp")).toMatchObject({
      type: "/log/problems/forbidden",
    });
  });
});

describe("a token", () => {
  const append = { records: [{ data: "a" }], idempotency_key: "k" };

  test("gets no further than in the native API", async () => {
    const reader = await bearerOf({ actions: ["read"], prefix: "acme/" });
    const forbidden = { isError: true, type: "/problems/forbidden" };
    expect(await call("read_log", { log: "acme/a" }, reader)).toMatchObject({ isError: false });
    expect(await call("read_log", { log: "other" }, reader)).toMatchObject(forbidden);
    expect(await call("follow_log", { log: "other" }, reader)).toMatchObject(forbidden);
    expect(await call("list_logs", { prefix: "o" }, reader)).toMatchObject(forbidden);
    expect(await call("append_records", { log: "acme/a", ...append }, reader)).toMatchObject(forbidden);
  });

  test("of a tenant can't fill the memory with large calls that wait", async () => {
    const tenant = await bearerOf({ actions: ["read"], prefix: "acme/" });
    const params = { name: "follow_log", arguments: { log: "acme/a" }, padding: "x".repeat(1_000_000) };
    const follow = async () => (await api.sendJson("POST", "/mcp", rpc("tools/call", params), tenant)).status;
    const held = Promise.withResolvers<void>();
    const ask = api.nodes.ask.bind(api.nodes);
    api.nodes.ask = (...call) => held.promise.then(() => ask(...call));
    const calls = Array.from({ length: 12 }, follow);
    expect(await Promise.race(calls)).toBe(429);
    held.resolve();
    expect(await Promise.all(calls)).toContain(200);
    expect(await follow()).toBe(200);
  });

  test.each(["acme/../other", "..", "acme/a/close?", "acme/a#", "acme%2Fa", "acme/a\\..", "_tenants", ""])(
    "reaches no other route by the name %j",
    async (log) => {
      const refused = { isError: true, type: "/problems/invalid-body", errors: [{ name: "log" }] };
      expect(await call("read_log", { log })).toMatchObject(refused);
      expect(await call("append_records", { log, ...append })).toMatchObject(refused);
    },
  );
});

describe("records", () => {
  test("are stored and read as they were sent, with all digits", async () => {
    const input = '{"log":"other","idempotency_key":"k","records":[{"json":{"id":12345678901234567891}}]}';
    const body = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"append_records","arguments":${input}}}`;
    await api.send("POST", "/mcp", { headers: { ...admin, "Content-Type": "application/json" }, body });
    const read = rpc("tools/call", { name: "read_log", arguments: { log: "other" } });
    expect((await api.sendJson("POST", "/mcp", read, admin)).text).toContain("12345678901234567891");
  });

  test.each([[undefined], [[]], ["text"], [[{ text: "a" }]], [[{ data: "\ud800" }]]])(
    "of the form %j are refused",
    async (records) => {
      const result = await call("append_records", { log: "other", records, idempotency_key: "k" });
      expect(result).toMatchObject({ isError: true, type: "/problems/invalid-body" });
      expect(await call("read_log", { log: "other" })).toMatchObject({ tail: 0 });
    },
  );

  test("come in results of a bounded size, and a reader gets past one that is too large", async () => {
    const [half, whole] = [0.4, 1].map((share) => ({ data: "x".repeat(share * RESULT_LENGTH_MAX) }));
    const records = [{ data: "trimmed" }, half, half, half, whole, { data: "last" }];
    await api.sendJson("POST", "/v1/logs/other/records?close=true", { records }, admin);
    await api.sendJson("POST", "/v1/logs/other/trim", { before: 1 }, admin);
    expect(await call("read_log", { log: "other" })).toMatchObject({
      records: [{ seq: 1 }, { seq: 2 }],
      next: 3,
      tail: 6,
      complete: false,
      closed: false,
    });
    expect(await call("read_log", { log: "other", from: 3 })).toMatchObject({
      records: [
        { seq: 3, ...half },
        { seq: 4, too_large: true },
        { seq: 5, data: "last" },
      ],
      next: 6,
      complete: true,
      closed: true,
    });
  });
});

describe.each([null, ""])("a model that fills in %j", (blank) => {
  test("for each optional argument of each tool gets what it gets without them", async () => {
    const given = { log: "other", records: [{ data: "a" }], idempotency_key: "k" };
    await call("append_records", given);
    // So that no tool waits.
    await api.send("POST", "/v1/logs/other/close", { headers: admin });
    const { tools } = (await api.sendJson("POST", "/mcp", rpc("tools/list"), admin)).json.result;
    for (const { name, inputSchema } of tools) {
      const needed = Object.entries(given).filter(([key]) => inputSchema.required?.includes(key));
      const blanks = Object.keys(inputSchema.properties).map((key) => [key, blank]);
      const without = await call(name, Object.fromEntries(needed));
      expect(await call(name, Object.fromEntries([...blanks, ...needed]))).toEqual({
        ...without,
        isError: false,
      });
    }
  });

  test("for the unused members of a record appends its value, and an empty value is still a value", async () => {
    const blanks = { data: blank, json: blank, base64: blank, headers: blank };
    const values = [{ data: "a" }, { json: { b: null } }, { base64: "/w==" }];
    const empty = [{ data: "" }, { json: null }, { json: "" }];
    const records = [...values.map((value) => ({ ...blanks, ...value })), ...empty];
    await call("append_records", { log: "other", records, idempotency_key: "k" });
    expect((await call("read_log", { log: "other" })).records).toMatchObject([...values, ...empty]);
  });
});

describe("what real clients send is accepted:", () => {
  test.each([null, { _meta: null, cursor: null }])("the params %j", async (params) => {
    const { json } = await api.sendJson("POST", "/mcp", { ...rpc("tools/list"), params }, admin);
    expect(json.result.tools).toHaveLength(4);
    expect(JSON.stringify(json)).not.toMatch(/"(example|_internal)":/);
  });

  test("numbers in quotes, while a text of digits stays a text", async () => {
    const append = { log: "7", records: [{ data: "1" }, { data: "2" }], idempotency_key: "1" };
    expect(await call("append_records", append)).toMatchObject({ start: 0 });
    const next = { ...append, idempotency_key: "2", expected_seq: "2" };
    expect(await call("append_records", next)).toMatchObject({ start: 2 });
    const read = { log: "7", from: "1", limit: "1", wait_ms: "0" };
    expect(await call("follow_log", read)).toMatchObject({ records: [{ data: "2" }] });
    for (const limit of ["0", "5x", " ", true, [5]])
      expect(await call("read_log", { log: "7", limit })).toMatchObject({ isError: true });
  });
});

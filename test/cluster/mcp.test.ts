import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { sign } from "hono/jwt";
import { describe, expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../src/client/index.ts";
import { useCluster } from "./local-cluster.ts";

const vars = {
  TIMBERLINE_ADMIN_TOKEN: "an-administrator",
  TIMBERLINE_JWT_SECRET: "a secret of a good length, for tests",
};
const local = useCluster({ nodes: 1, vars: { ...vars, TIMBERLINE_MCP: "on", TIMBERLINE_SHARDS: "2" } });
const admin = () => new Timberline({ url: local.url, token: vars.TIMBERLINE_ADMIN_TOKEN });

describe.each([
  ["auto", "2026-07-28"],
  ["legacy", "2025-11-25"],
] as const)("the official client of MCP, in the mode %s,", (mode, version) => {
  /** A client whose token is for the logs below `prefix`. */
  async function connect(prefix: string, claims: object = {}) {
    const token = await sign(
      { actions: ["read", "append"], prefix, ...claims },
      vars.TIMBERLINE_JWT_SECRET,
      "HS256",
    );
    const requestInit = { headers: { Authorization: `Bearer ${token}` } };
    const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
    await client.connect(new StreamableHTTPClientTransport(new URL("/mcp", local.url), { requestInit }));
    onTestFinished(() => client.close());
    const call = async (name: string, input: Record<string, unknown>) => {
      const { content, isError } = await client.callTool({ name, arguments: input });
      return { isError, ...JSON.parse(content[0]?.type === "text" ? content[0].text : "") };
    };
    return { client, call };
  }

  test("agrees on the version, and sees the tools that its token allows", async () => {
    const { client } = await connect("");
    expect([client.getNegotiatedProtocolVersion(), client.getServerVersion()?.name]).toEqual([
      version,
      "timberline",
    ]);
    const { tools } = await client.listTools();
    expect(tools.map(({ name, inputSchema }) => [name, inputSchema.required])).toEqual([
      ["list_logs", undefined],
      ["read_log", ["log"]],
      ["follow_log", ["log"]],
      ["append_records", ["log", "records", "idempotency_key"]],
    ]);
    const writer = await connect("", { actions: ["append"] });
    expect((await writer.client.listTools()).tools).toMatchObject([{ name: "append_records" }]);
  });

  test("lists the logs of all shards, page by page", async () => {
    const names = [0, 1, 2, 3, 4, 5].map((n) => `${mode}/list/${n}`);
    for (const name of names) await admin().log(name).create();
    const { call } = await connect(`${mode}/list/`);
    const first = await call("list_logs", { limit: 4 });
    const second = await call("list_logs", { cursor: first.cursor });
    expect([...first.logs, ...second.logs].map(({ name }) => name)).toEqual(names);
  });

  test("appends once for each key and its records, also if the calls come at once", async () => {
    const log = `${mode}/once`;
    await admin().log(log).create();
    const { call } = await connect(log);
    const append = (idempotency_key: string, data: string) =>
      call("append_records", { log, records: [{ data }], idempotency_key });
    const both = await Promise.all([append("1", "a"), append("1", "a")]);
    expect(both.map(({ start, duplicate }) => `${start} ${duplicate}`).sort()).toEqual(["0 false", "0 true"]);
    await append("1", "b");
    await append("2", "a");
    expect((await call("read_log", { log })).records).toMatchObject([
      { data: "a" },
      { data: "b" },
      { data: "a" },
    ]);
    expect((await call("read_log", { log, from: -1 })).records).toMatchObject([{ seq: 2 }]);
    const late = { log, records: [{ data: "c" }], idempotency_key: "3", expected_seq: 2 };
    expect(await call("append_records", late)).toMatchObject({
      isError: true,
      type: "/problems/sequence-mismatch",
    });
  });

  test("follows a log: it waits for a record, and no longer than it asked", async () => {
    const log = `${mode}/follow`;
    await admin().log(log).create();
    const { call } = await connect(log);
    expect(await call("follow_log", { log, wait_ms: 20 })).toMatchObject({ records: [], next: 0 });
    const followed = call("follow_log", { log, from: 0, wait_ms: 30_000 });
    const readers = async () =>
      (await admin().cluster().metrics()).match(/^timberline_\w*waiting_readers\S* 1$/m);
    await expect.poll(readers).not.toBeNull();
    await admin()
      .log(log)
      .append({ json: { n: 1 } });
    expect(await followed).toMatchObject({ records: [{ seq: 0, json: { n: 1 } }], next: 1 });
  });

  test("is held to the limits in its token", async () => {
    const log = `${mode}/limited`;
    await admin().log(log).create();
    const { call } = await connect(log, { limits: { bytes: 2_000 } });
    const input = { log, records: [{ data: "x".repeat(3_000) }], idempotency_key: "k" };
    expect(await call("append_records", input)).toMatchObject({
      isError: true,
      type: "/problems/quota-exceeded",
    });
  });
});

import { expect, test, vi } from "vitest";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { checkSetup } from "../../../src/routing/setup.ts";

function setup(vars: object = {}, isExported = true) {
  const fetch = vi.fn(async () => new Response("TimberlineNode"));
  const id = crypto.randomUUID();
  const nodes = { idFromName: () => id, newUniqueId: () => "new", get: () => ({ fetch }) };
  const env = { TIMBERLINE_NODES: nodes, ...vars } as unknown as Env;
  const execution = { exports: isExported ? { TimberlineNode: nodes } : {} } as ExecutionContext;
  return { fetch, check: () => checkSetup({ ...env }, () => execution, false) };
}

test("the usual set-up is checked once, without a call", async () => {
  const { check, fetch } = setup({ PLAN: "pro", SHARDS: 3 });
  await check();
  expect(check()).toBeNull();
  expect(fetch).not.toHaveBeenCalled();
});

test("a Worker that has its own nodes never calls those of another", async () => {
  const get = vi.fn();
  const { check } = setup({ TIMBERLINE_NODES: { idFromName: () => "production", newUniqueId: String, get } });
  await expect(check()).rejects.toThrow("TIMBERLINE_NODES leads to others");
  await expect(check()).rejects.toMatchObject({ kind: "misconfigured" });
  expect(get).not.toHaveBeenCalled();
});

test("an outage is not taken for a wrong set-up", async () => {
  const { check, fetch } = setup({}, false);
  fetch.mockRejectedValue(new Error("Network connection lost."));
  await check();
  expect(fetch).toHaveBeenCalledOnce();
});

test("a missing export is named, until it is added", async () => {
  const { check, fetch } = setup({}, false);
  fetch.mockRejectedValueOnce(new TypeError("src/index.ts does not export a TimberlineNode Durable Object"));
  await expect(check()).rejects.toThrow('export { TimberlineNode } from "timberline"');
  await check();
});

test.each([
  ["NODES", "TimberlineNode"],
  ["PLAN", "pro"],
  ["SHARDS", 2],
  ["REGIONS", ["weur"]],
  ["ELECTION_TIMEOUT_MS", "2s"],
  ["LEADER_REGIONS", "europe"],
  ["FOLLOW_WRITERS", "yes"],
  ["TENANT_QUOTA", "25"],
  ["ARCHIVE_AFTER_BYTES", "1MB"],
  ["ARCHIVE", "my-bucket"],
  ["BACKUPS_KEEP", "0"],
  ["TRACE", "true"],
  ["TRACE", true],
  ["PUBLIC_LOGS", "1"],
])("TIMBERLINE_%s can't be %j", async (name, value) => {
  const { check } = setup({ [`TIMBERLINE_${name}`]: value });
  const message = expect.stringContaining(`TIMBERLINE_${name}`);
  await expect(check()).rejects.toMatchObject({ kind: "misconfigured", message });
});

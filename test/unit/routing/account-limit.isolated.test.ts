import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { objectNodes } from "../../../src/routing/isolate.ts";
import { Harness, problem } from "../../support/worker/api/harness.ts";

const free = (what: string) => `Exceeded allowed ${what} in Durable Objects free tier.`;
const cap = "Exceeded the account's spending cap for Durable Objects.";
const midnight = Date.parse("2030-01-02T00:00Z");
const thrown = (message: string, flags = {}) => Object.assign(new Error(message), flags);
const producer = { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };

/** The API over the real transport. Calls to objects throw these errors in turn, and then the last one. */
function failing(...errors: Error[]): Harness {
  const fetch = () => Promise.reject(errors.length > 1 ? errors.shift() : errors[0]);
  const objects = { idFromName: String, get: () => ({ fetch }) } as unknown as DurableObjectNamespace;
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_RUNNERS: objects });
  Object.assign(api.nodes, objectNodes({ TIMBERLINE_NODES: objects }));
  return api;
}

const append = (api: Harness) => api.append("a", '{"records":[{"json":1}]}', producer);

// Node lacks the `toBase64` of the Workers runtime.
Object.assign(Uint8Array.prototype, {
  toBase64(this: Uint8Array): string {
    return btoa(String.fromCharCode(...this));
  },
});

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["Date"], now: midnight - 3_600_000 });
  vi.spyOn(console, "warn").mockReturnValue();
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

describe.each([
  [free("duration"), { name: "duration", until: midnight }],
  [free("volume of requests"), { name: "requests", until: midnight }],
  [cap, { name: "spending", until: null }],
])("%s", (message, account_limit) => {
  const refused = problem(503, "account-limit", { account_limit });

  test("refuses a write at once", async () => {
    const api = failing(thrown(message));
    expect(await append(api)).toMatchObject(refused);
    expect(api.slept).toEqual([]);
  });

  test.each([
    ["GET", "/v1/logs/a/records", refused],
    ["PUT", "/v1/stream/a", refused],
    ["GET", "/v1/stream/a", refused],
    ["GET", "/v1/cluster", { status: 200, json: { account_limit } }],
  ])("is named by %s %s", async (method, path, answer) => {
    expect(await failing(thrown(message)).send(method, path)).toMatchObject(answer);
  });

  test("refuses a session", async () => {
    const api = failing(thrown(message));
    expect(await api.send("GET", "/v1/sessions", { headers: { Upgrade: "websocket" } })).toMatchObject(
      refused,
    );
  });
});

test.each([
  ["rows-written", "of rows", [thrown(free("rows written"))]],
  ["rows-read", "of rows", [thrown(free("rows read"))]],
  ["spending", "inside the object", [thrown(cap, { remote: true })]],
  ["spending", "that resets the object", [thrown(cap, { durableObjectReset: true })]],
  ["duration", "after a lost answer", [thrown("Network connection lost."), thrown(free("duration"))]],
])("%s: a limit %s leaves the outcome of a write open", async (name, _, errors) => {
  const api = failing(...errors);
  const answer = await append(api);
  expect(answer).toMatchObject(problem(503, "outcome-unknown", { account_limit: { name } }));
  expect(answer.headers.has("Retry-After")).toBe(false);
  expect(await api.read("a")).toMatchObject(problem(503, "account-limit", { account_limit: { name } }));
});

test("an object that ran out of memory may have done the write, although it counts as overloaded", async () => {
  const error = thrown("Durable Object's isolate exceeded its memory limit and was reset.", {
    overloaded: true,
  });
  expect(await append(failing(error))).toMatchObject(problem(503, "outcome-unknown"));
});

test("any other cause is in the status, and in the log once a minute for each node", async () => {
  const api = failing(thrown("Subrequest depth limit exceeded."));
  const lines = [1, 2, 3].map((id) => `node main/${id} did not answer: Subrequest depth limit exceeded.`);
  await api.read("a");
  await api.read("a");
  expect(vi.mocked(console.warn).mock.calls.flat()).toEqual(lines);
  vi.advanceTimersByTime(60_000);
  await api.read("a");
  // By now a request has also read the bootstrap record.
  const bootstrapRecord = "node main/0 did not answer: Subrequest depth limit exceeded.";
  expect(vi.mocked(console.warn).mock.calls.flat().sort()).toEqual(
    [bootstrapRecord, ...lines, ...lines].sort(),
  );
  const { json } = await api.send("GET", "/v1/cluster");
  expect(json.members).toMatchObject(lines.map((error) => ({ error })));
  expect(json).not.toHaveProperty("account_limit");
});

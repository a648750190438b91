import { expect, test } from "vitest";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import type { ShardHandlerStatus } from "../../../../src/handlers/wire/requests.ts";
import { fourShards, report, stop } from "../../../support/worker/api/cluster/four-shards.ts";
import { Harness, problem } from "../../../support/worker/api/harness.ts";

const path = "/v1/handlers/bill";
const idle: ShardHandlerStatus = {
  name: "bill",
  pattern: "*",
  isPaused: false,
  openLetters: 0,
  timers: 0,
  overdueTimer: null,
  lastFailedCall: null,
  hasState: false,
  blockedBy: null,
  stranded: null,
  heldBack: null,
  lag: 0,
  waitingSince: null,
  failingLogs: 0,
  stoppedLogs: 0,
  logs: [],
  isComplete: true,
};

/** Four leaders that report these facts. Their clocks say 1,000, 2,000 and so on. */
async function reporting(...facts: readonly Partial<ShardHandlerStatus>[]): Promise<Harness> {
  const api = await fourShards();
  for (const [at, shard] of ["main", "main~4", "main~8", "main~c"].entries())
    report(api, shard, { clock: 1_000 * (at + 1), layer: [{ ...idle, ...facts[at] }] });
  return api;
}

test("state, status and metrics add up the shards, by each leader's clock, and wake none", async () => {
  const slow = {
    name: "a",
    position: 0,
    lag: 5,
    waitingSince: 300,
    recordMs: null,
    status: "active",
    failure: null,
  } as const;
  const failure = { error: "503", at: 1_950, attempts: 2, retryAt: 3_000, skipTo: 8 };
  const failing = {
    name: "b",
    position: 7,
    lag: 1,
    waitingSince: 1_900,
    recordMs: null,
    status: "failing",
    failure,
  } as const;
  const api = await reporting(
    { lag: 5, waitingSince: 300, openLetters: 1, timers: 4, logs: [{ ...slow, recordMs: 3_000 }] },
    { lag: 1, waitingSince: 1_900, openLetters: 2, failingLogs: 1, logs: [failing] },
  );
  const { logs, ...summary } = (await api.send("GET", path)).json;
  expect(summary).toMatchObject({ status: "failing", lag: 6, lag_age_ms: 700, complete: true });
  expect(summary.last_error).toMatchObject({ log: "b", seq: 7, message: "503", retry_at: 3_000, skip_to: 8 });
  expect(summary.slow_log).toEqual({ name: "a", lag: 5, record_ms: 3_000 });
  expect(logs).toMatchObject([{ name: "b", lag_age_ms: 100 }, { name: "a" }]);
  expect((await api.send("GET", "/v1/cluster")).json.handlers).toEqual([summary]);
  expect(api.nodes.asked).toEqual([]);

  const { text } = await api.send("GET", "/metrics");
  const metrics = { lag_records: 6, lag_seconds: 0.7, dead_letters: 3, failing_logs: 1, stopped_logs: 0 };
  for (const [name, value] of Object.entries({ ...metrics, timers: 4, paused: 0, complete: 1 }))
    expect(text).toContain(`timberline_handler_${name}{cluster="main",handler="bill"} ${value}\n`);
});

test("the last failed call is the newest of all shards", async () => {
  const calls = [1_000, 3_000, 2_000].map((at) => ({ log: "a", seq: 7, message: "503", at }));
  const api = await reporting(...calls.map((lastFailedCall) => ({ lastFailedCall })));
  expect((await api.send("GET", path)).json.last_failed_call).toEqual(calls[1]);
  const { text } = await api.send("GET", "/metrics");
  expect(text).toContain('last_failed_call_timestamp_seconds{cluster="main",handler="bill"} 3\n');
});

test("without one leader, the state is incomplete, and no name is known to be wrong", async () => {
  const api = await reporting();
  expect(await api.send("GET", "/v1/handlers/other")).toMatchObject(problem(404, "not-found"));
  stop(api, "main~8", 1, 2);
  expect((await api.send("GET", path)).json.complete).toBe(false);
  expect(await api.send("GET", "/v1/handlers/other")).toMatchObject(problem(503, "no-leader"));
});

test.each([
  ["paused", { isPaused: true }, "active"],
  ["removed", { pattern: null }, "missing"],
])("a handler is %s only if it is so in all shards", async (status, facts, otherwise) => {
  expect((await (await reporting(facts, facts, facts)).send("GET", path)).json.status).toBe(otherwise);
  expect((await (await reporting(facts, facts, facts, facts)).send("GET", path)).json.status).toBe(status);
});

test("a handler that only the Worker has is missing", async ({ onTestFinished }) => {
  const api = await reporting();
  declarations().push(defineHandler("new", { logs: "*" }, { form: "record", run: () => {} }));
  onTestFinished(() => void declarations().pop());
  expect((await api.send("GET", "/v1/handlers/new")).json).toMatchObject({
    status: "missing",
    complete: false,
  });
});

test("a cluster that is not bootstrapped shows the Worker's handlers", async ({ onTestFinished }) => {
  declarations().push(defineHandler("bill", { logs: "*" }, { form: "record", run: () => {} }));
  onTestFinished(() => void declarations().pop());
  const { json } = await new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "4" }).send(
    "GET",
    "/v1/handlers",
  );
  expect(json.handlers).toMatchObject([{ name: "bill", status: "active", lag: 0, complete: true }]);
});

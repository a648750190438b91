/** What one tenant's jobs and timers may take from the others. */
import { describe, expect, it } from "vitest";
import { SLICE_STATE_BYTES } from "../../../../src/handlers/rules/invocation.ts";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import { appending, deployed, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { calling } from "../../../support/handlers/leader/ledger.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";
import { limitAnn } from "../fairness/limits.ts";

const logs = "in/*/*";
const megabyte = "x".repeat(1_000_000);

const runsOf = ({ calls }: HandlerApp, prefix: string) => calls.filter(({ log }) => log.startsWith(prefix));

describe("jobs that hang", () => {
  it.each([
    ["memory", megabyte, deployed.pool],
    ["runners", "", { ...deployed.pool, runnersMax: 2 }],
  ])("for two tenants leave %s for a third, and all run in the end", async (_, value, pool) => {
    const app = new HandlerApp({ nodes: 1, options: { pool } });
    await app.deploy({ logs }, (_, { log }) => log !== "in/cy/0" && app.io(20_000), null);
    for (const tenant of ["ann", "bob"]) {
      for (const at of range(0, 9)) app.append(`in/${tenant}/${at}`, value);
      await app.pass(2_000);
    }
    app.append("in/cy/0", value);
    await app.pass(100);
    expect(runsOf(app, "in/cy/")).toHaveLength(1);
    await app.untilIdle(3 * minuteMs);
    expect(app.calls).toHaveLength(19);
  });

  it("with many medium records leave room for a larger one, and for their tenant's tiny ones", async () => {
    const app = new HandlerApp({ nodes: 1 });
    await app.deploy({ logs }, (_, { log }) => !log.endsWith("healthy") && app.io(25_000), null);
    for (const tenant of ["ann", "bob"]) {
      for (const at of range(0, 250)) app.append(`in/${tenant}/${at}`, "x".repeat(30_000));
      await app.pass(3_000);
    }
    app.append("in/cy/healthy", "x".repeat(110_000));
    app.ask(doing(appending("in/bob/healthy", Array(50).fill("x".repeat(100)))));
    await app.pass(3_000);
    expect(runsOf(app, "in/cy/healthy")).toHaveLength(1);
    expect(runsOf(app, "in/bob/healthy")).toHaveLength(50);
  });

  it("in several handlers share one budget of memory, and leave room for a newcomer in each", async () => {
    const app = new HandlerApp({ nodes: 1 });
    const names = ["a", "b", "c", "d"];
    const run = () => app.io(20_000);
    await app.deployAll(names.map((name) => defineHandler(name, { logs }, { form: "record", run })));
    for (const at of range(0, 10)) app.append(`in/${at}/0`, megabyte);
    await app.pass(5_000);
    const jobs = app.invocations.flatMap(({ handler, jobs }) => jobs.map(() => handler));
    expect(jobs.length).toBeLessThan(16);
    expect(new Set(jobs)).toEqual(new Set(names));
    const { length } = app.invocations;
    app.append("in/new/0", "x".repeat(1_000));
    await app.pass(100);
    expect(app.invocations).toHaveLength(length + names.length);
  });
});

it("a job that waits for memory is not overtaken by a stream of smaller ones", async () => {
  const app = new HandlerApp({ nodes: 1 });
  await app.deploy({}, () => app.io(5_000), null);
  for (const at of range(0, 140)) {
    app.append(`in/${at}`, at === 70 ? megabyte : "x".repeat(250_000));
    await app.pass(50);
  }
  await app.untilIdle();
  expect(app.calls.findIndex(({ log }) => log === "in/70")).toBeLessThan(100);
});

it("a tenant can't multiply its quota by having many large states", async () => {
  const app = new HandlerApp({ nodes: 1 });
  const notes = "x".repeat(110_000);
  await app.deploy(
    { logs, state: {} } as object,
    (_, { state }) => Object.assign(state ?? {}, { notes }),
    null,
  );
  for (const at of range(0, 40)) app.append(`in/ann/${at}`, 0);
  await app.untilIdle();
  app.operate({ kind: "pause", at: app.now });
  for (const at of range(0, 40))
    app.ask({ ...doing(appending(`in/ann/${at}`, range(0, 10))), tenant: "in/ann/" });
  app.operate({ kind: "resume", at: app.now });
  await app.pass(1_000);
  expect(app.calls.length).toBeGreaterThan(40);
  expect(app.calls.length).toBeLessThan(200);
});

it("runs with a large state come a few at a time on a frozen clock, and within their tenant's quota", async () => {
  const app = new HandlerApp({ nodes: 1 });
  const notes = "x".repeat(110_000);
  await app.deploy({ logs, state: { notes } } as object, () => {}, null);
  app.append("other", 0);
  app.ask({ ...doing(appending("in/ann/0", range(0, 200))), tenant: "in/ann/" });
  await app.pass(2_000);
  // A run counts as 10 ms, and a tenant gets a quarter of the time.
  expect(app.calls.length).toBeLessThan(100);
  await app.untilIdle();
  expect(app.seqs).toEqual(range(0, 200));
  expect(app.invocations.length).toBeGreaterThanOrEqual(200 / Math.ceil(SLICE_STATE_BYTES / notes.length));
});

it.each([
  ["fit into the queue", deployed.discovery],
  ["overflow it", { ...deployed.discovery, keysMax: 20, queuedMax: 300 }],
])("a call overtakes the logs of a burst, if they %s", async (_, discovery) => {
  const app = new HandlerApp({ nodes: 1, options: { discovery } });
  await app.deploy({}, () => app.computes(30), null);
  app.fill(range(0, 500));
  await app.pass(500);
  const answers = app.cluster.send(1, calling("in/z", 1, "id"));
  await app.pass(1_000);
  expect(answers).toMatchObject([{ call: { status: "returned" } }]);
});

describe("timers", () => {
  /** A record of "more" sets two timers with "more". A number sets that many, each with its own number. */
  function deploy(pattern: string): Promise<HandlerApp> {
    const discovery = { ...deployed.discovery, timersMax: 40 };
    return new HandlerApp({ nodes: 1, options: { discovery } }).deploy(
      { logs: pattern },
      ({ json, seq }, { log, emit }) => {
        const values = typeof json === "number" ? range(0, json).map(String) : [];
        // Timers with the same time would be one append.
        for (const [at, value] of (json === "more" ? [json, json] : values).entries())
          emit(log, { json: value }, { delay: 100 + 2 * seq + at });
      },
      null,
    );
  }

  it.each([logs, "**"])(
    "that multiply keep to their tenant's rate, and delay nobody in %s",
    async (pattern) => {
      const app = await deploy(pattern);
      limitAnn(app, { appendsPerSecond: 20 });
      app.append("in/ann/0", "more");
      await app.until(() => app.calls.length > 240);
      expect(app.now - (app.calls[0]?.at ?? 0)).toBeGreaterThan(9_000);
      app.append("in/bob/0", 1);
      await app.pass(1_000);
      expect(app.read("in/bob/0")).toEqual([1, "0"]);
    },
  );

  it("that multiply stop at their tenant's bytes, let the shard sleep, and go on with a higher limit", async () => {
    const app = await deploy(logs);
    // This uses up the reserve.
    app.append("in/ann/large", "x".repeat(262_144));
    limitAnn(app, { bytes: 30_000 });
    app.append("in/ann/0", "more");
    // A record takes less room than its timer did, so the log goes on a few more times.
    await app.pass(2 * minuteMs);
    await app.untilAsleep();
    const { length } = app.calls;
    await app.pass(minuteMs);
    expect(app.calls).toHaveLength(length);
    limitAnn(app, { bytes: 150_000 });
    app.operate({ kind: "resume", at: app.now });
    await app.pass(1_000);
    expect(app.calls.length).toBeGreaterThan(length);
  });

  it("of a full tenant hold up nobody, let the shard sleep, and fire in order once it frees space", async () => {
    const app = await deploy(logs);
    app.append("in/ann/large", megabyte);
    limitAnn(app, { bytes: 700_000, appendsPerSecond: 20 });
    for (const at of range(0, 50)) app.append(`in/ann/${at}`, 2);
    await app.pass(1_000);
    app.append("in/bob/0", 1);
    await app.pass(1_000);
    expect(app.read("in/bob/0")).toEqual([1, "0"]);
    await app.pass(5 * minuteMs);
    await app.untilAsleep();
    app.restart();
    await app.pass(60 * minuteMs);
    expect(app.read("in/ann/0")).toEqual([2]);
    app.do({ kind: "delete", name: "in/ann/large" });
    app.operate({ kind: "resume", at: app.now });
    await app.pass(8_000);
    for (const at of range(0, 50)) expect(app.read(`in/ann/${at}`)).toEqual([2, "0", "1"]);
  });

  it("that were passed over keep their order", async () => {
    const app = await deploy(logs);
    app.append("in/ann/0", 200);
    await app.pass(50);
    app.cluster.jumpClocks(minuteMs);
    await app.untilIdle();
    expect(app.read("in/ann/0").slice(1)).toEqual(range(0, 200).map(String));
  });
});

describe("while 250 logs each set fifty timers", () => {
  /** Returns when the first timers are stored. The job of a record "slow" ends just after that. */
  async function settingTimers(): Promise<HandlerApp> {
    const app = new HandlerApp();
    await app.deploy({}, async ({ json }, { emit }) => {
      // The jobs end together, so that their steps pile up.
      await app.io(Math.max(0, endsAt - app.now));
      if (typeof json === "number")
        for (const at of range(1, 51)) emit("later", { json }, { delay: at * minuteMs });
      else emit("later", { json }, { delay: "1h" });
      while (json === "slow" && app.entries < 600) await app.io(10);
    });
    const endsAt = app.now + 5_000;
    app.cluster.network.latencyMs = 30;
    app.append("in/slow", "slow");
    app.fill(range(0, 250));
    await app.until(() => app.entries >= 600);
    return app;
  }

  it("the nodes are free for half of the time", async () => {
    const app = await settingTimers();
    await app.pass(500);
    const inFlight: number[] = [];
    for (const _ of range(0, 60)) {
      await app.pass(10);
      inFlight.push(app.entries - (app.cluster.node(app.leader()).status()?.commitIndex ?? 0));
    }
    expect(Math.max(...inFlight)).toBeLessThan(250);
    expect(inFlight.filter((entries) => entries === 0).length).toBeGreaterThan(20);
    await app.untilAsleep();
    expect(app.status()?.timers).toBe(250 * 50 + 1);
  });

  it("a job with one timer overtakes them", async () => {
    const app = await settingTimers();
    await app.pass(200);
    expect(app.read()).toContain("slow");
  });

  it.each([
    ["small", 1, 200],
    ["large", 20_000, 400],
  ])("a %s call does not wait for them", async (_, length, withinMs) => {
    const app = await settingTimers();
    const answers = app.cluster.send(app.leader(), calling("in/caller", `"${"x".repeat(length)}"`, "id"));
    await app.pass(withinMs);
    expect(answers).toMatchObject([{ call: { status: "returned" } }]);
  });
});

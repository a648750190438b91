import { describe, expect, it, vi } from "vitest";
import { RetentionGuard } from "../../../../src/handlers/leader/cursors/retention.ts";
import type { Settings } from "../../../../src/log/settings.ts";
import { createCommand, defaultSettings, keepAll } from "../../../../src/log/state.ts";
import { appending, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { calling, Ledger, returned } from "../../../support/handlers/leader/ledger.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const keeping = (limits: Partial<Settings["retention"]>, name = "in/a", ttlS: number | null = null) =>
  createCommand(name, { settings: { ...defaultSettings, ttlS, retention: { ...keepAll, ...limits } } });

const ones = (count: number) => range(0, count).map(() => 1);
const pause = (app: HandlerApp) => app.operate({ kind: "pause", at: app.now });
const resume = (app: HandlerApp) => app.operate({ kind: "resume", at: app.now });

/** A shard only sweeps while it is awake. */
async function stayAwake(app: HandlerApp, seconds = 4): Promise<void> {
  for (const second of range(0, seconds)) {
    app.append("unrelated", second);
    await app.pass(1_000);
  }
}

describe("retention", () => {
  it("waits for a handler in a burst, and trims afterwards", async () => {
    const app = await new Ledger().open();
    app.ioMs = 1;
    app.do(keeping({ records: 100 }));
    for (const _ of range(0, 10)) app.append("in/a", ...ones(1_000));
    await app.untilIdle();
    await stayAwake(app);
    expect([app.state(), app.letters(), app.read("in/a").length]).toEqual([[10_000, 10_000], [], 100]);
  });

  it.each([{ records: 1 }, { bytes: 1 }, { ageMs: 1_000 }])(
    "of %j waits for one without state",
    async (limits) => {
      const app = await new HandlerApp().deploy();
      app.do(keeping(limits));
      app.append("in/a", 0);
      await app.pass(100);
      pause(app);
      for (const value of [1, 2, 3]) app.append("in/a", value);
      await stayAwake(app);
      expect(app.read("in/a")).toEqual([1, 2, 3]);
      await app.untilIdle();
      app.restart();
      expect(app.status()?.heldBack).toMatchObject({ log: "in/a", refusesAppends: false });
      resume(app);
      await stayAwake(app);
      expect([app.read(), app.letters(), app.status()?.heldBack]).toEqual([[0, 1, 2, 3], [], null]);
      expect(app.read("in/a")).toEqual("ageMs" in limits ? [] : [3]);
    },
  );

  it("waits for a removed handler with state, until it is deleted", async () => {
    const app = await new Ledger().open();
    await app.deployAll([]);
    app.do(keeping({ records: 1 }));
    app.append("in/a", 1, 2, 4);
    await stayAwake(app);
    expect([app.read("in/a"), app.status()?.heldBack?.records]).toEqual([[1, 2, 4], 2]);
    app.operate({ kind: "delete" });
    await stayAwake(app);
    expect(app.read("in/a")).toEqual([4]);
  });

  it("passes a removed handler without state, which gets a letter when it comes back", async () => {
    const app = await new HandlerApp().deploy();
    await app.deployAll([]);
    app.do(keeping({ records: 1 }));
    app.append("in/a", 1, 2, 4);
    await stayAwake(app);
    await app.deploy();
    expect([app.read(), app.letters()]).toMatchObject([[4], [{ seq: 0, count: 2 }]]);
  });

  it("checks many waiting logs rarely, and still lets one of them expire on time", async () => {
    const app = await new Ledger({ nodes: 1 }).open();
    pause(app);
    const creations = range(0, 600).map((at) => keeping({ records: 1 }, `in/${at}`, at === 7 ? 20 : null));
    app.ask({ kind: "commands", commands: creations.flatMap((one) => [one, appending(one.name, [1, 2])]) });
    await stayAwake(app, 6);
    const checks = vi.spyOn(RetentionGuard.prototype, "permitted");
    await stayAwake(app, 10);
    expect(checks).not.toHaveBeenCalled();
    await stayAwake(app, 9);
    expect(app.letters()).toMatchObject([{ log: "in/7", count: 2 }]);
    checks.mockRestore();
  });
});

describe("a log that keeps too much for a handler", () => {
  const behind = { outcome: { refusal: { reason: "handler-behind", handler: "bill" } } };
  const options = { heldBackMax: { records: 5, bytes: 1e6 } };

  it.each([options.heldBackMax, { records: 1e6, bytes: 20 }])(
    "refuses appends at %j, and no other log does",
    async (heldBackMax) => {
      const app = await new Ledger({ options: { heldBackMax } }).open();
      app.do(keeping({ records: 1 }));
      pause(app);
      app.ask(calling("in/a", 1, "stored", 0));
      app.append("in/a", ...ones(9));
      await app.untilIdle();
      app.restart();
      expect(app.ask(doing(appending("in/a", [100])))).toMatchObject(behind);
      expect(app.ask(calling("in/a", 1, "stored", 0))).toMatchObject({ outcome: { duplicate: true } });
      expect(app.status()?.heldBack).toEqual({ log: "in/a", records: 9, refusesAppends: true });
      app.append("in/b", 1);
      resume(app);
      await app.pass(500);
      expect(await app.call(1, "next")).toMatchObject(returned(11));
    },
  );

  it("refuses them before it fills a small shard", async () => {
    const app = await new Ledger({ nodes: 1, options: { storageBytesMax: 2_000_000 } }).open();
    app.do(keeping({ records: 1 }));
    pause(app);
    const append = () => app.ask(doing(appending("in/a", ["1".padEnd(100_000)])));
    for (const _ of range(0, 20)) {
      append();
      await app.pass(1_000);
    }
    expect(append()).toMatchObject(behind);
    resume(app);
    await stayAwake(app);
    expect(app.read("in/a")).toHaveLength(1);
  });

  /** An app whose storage is short, but not full. */
  function crowded(): HandlerApp {
    const app = new HandlerApp({ options: { ...options, storageBytesMax: 8_000_000 } });
    for (const _ of range(0, 40)) {
      app.append("filler", "x".repeat(100_000));
      // Until then, a record takes space both in the Raft log and in the pages.
      app.cluster.compact(...app.cluster.machines.map(({ name }) => name));
    }
    return app;
  }

  it.each([
    ["makes outputs wait, and loses none", () => new HandlerApp({ options })],
    ["makes outputs wait if storage is short, and loses none", crowded],
  ])("%s", async (_, create) => {
    const app = create();
    await app.deploy({ allowLoops: true, timeout: "10m" }, async ({ json }, { emit }) => {
      if (json === "slow") await app.io(20_000);
      if (json === "send") emit("in/a", { json: "sent" });
    });
    app.do(keeping({ records: 1 }));
    app.append("in/a", "slow", ...ones(9));
    await app.pass(2_000);
    app.append("in/b", "send");
    await app.pass(10_000);
    expect(app.read("in/a")).toHaveLength(10);
    await app.untilIdle();
    expect([app.read().at(-1), app.letters()]).toEqual(["sent", []]);
  });

  it("takes the outputs of a log that it emits to, so that the two don't wait for each other", async () => {
    const app = crowded();
    await app.deploy({ allowLoops: true, maxBatchSize: 1 }, ({ json }, { emit, log }) => {
      if (json === 1) emit(log === "in/a" ? "in/b" : "in/a", { json: 0 });
    });
    pause(app);
    for (const name of ["in/a", "in/b"]) {
      app.do(keeping({ records: 1 }, name));
      app.append(name, ...ones(10));
    }
    await app.pass(2_000);
    resume(app);
    await app.untilIdle(5 * minuteMs);
    expect(app.read()).toHaveLength(40);
  });
});

it("a shard that is full of records for a handler with state recovers when that is resumed", async () => {
  const app = await new Ledger({ nodes: 1, options: { storageBytesMax: 3_000_000 } }).open();
  for (const at of range(0, 30)) app.do(keeping({ records: 1 }, `in/${at}`));
  pause(app);
  const append = (log: string, bytes: number) => app.ask(doing(appending(log, ["1".padEnd(bytes)])));
  for (let at = 0; append(`in/${at % 30}`, 20_000).kind === "outcome"; ) at += 1;
  expect(append("other", 1)).toMatchObject({ reason: "storage-full" });
  resume(app);
  for (const _ of range(0, 30)) {
    append("other", 1);
    await app.pass(1_000);
  }
  expect([app.status()?.lag, append("other", 1).kind]).toEqual([0, "outcome"]);
});

describe("a trim by hand", () => {
  it.each(["dead-letter", "stop"] as const)(
    "past a state must be forced, with onFailure %s",
    async (onFailure) => {
      const app = await new Ledger().open({ onFailure });
      await app.add(1);
      pause(app);
      await app.add(2, 4, 8);
      expect(app.ask(doing({ kind: "trim", name: "in/a", before: 2 }))).toMatchObject({
        outcome: { refusal: { reason: "unhandled-records", handler: "bill", position: 1 } },
      });
      app.trim(1);
      app.trim(3, true);
      app.restart();
      resume(app);
      await app.untilIdle();
      expect([app.state(), app.letters()]).toMatchObject([[9, 4], [{ seq: 1, count: 2 }]]);
    },
  );

  it("that is forced drops the job in flight, so its letter is true", async () => {
    const app = await new Ledger().open();
    app.ioMs = 500;
    await app.add(1);
    app.trim(1, true);
    await app.untilIdle();
    expect([app.state(), app.letters()]).toMatchObject([[null, 1], [{ seq: 0, count: 1 }]]);
  });
});

describe("a handler with state that meets trimmed records", () => {
  it("stops in that log if it is new, until it has an explicit from", async () => {
    const app = new Ledger();
    await app.untilAsleep();
    app.append("in/a", 1, 2, 4);
    app.append("in/whole", 1);
    app.trim(1);
    await app.pass(2 * minuteMs);
    await app.open();
    await app.untilIdle();
    expect(app.state("in/whole")).toEqual([1, 1]);
    expect(app.status()?.logs).toMatchObject([
      { position: 0, status: "stopped", failure: { error: expect.stringContaining('from: "earliest"') } },
    ]);
    await app.open({ from: "earliest" });
    resume(app);
    await app.untilIdle();
    expect([app.state(), app.letters()]).toEqual([[6, 3], []]);
  });

  it("stops if its pattern had dropped the log before it had state, until an operator skips them", async () => {
    const app = await new Ledger().deploy();
    await app.add(1);
    await app.deploy({ logs: "other" });
    await app.add(2, 4, 8);
    app.trim(3);
    await app.open({ from: "earliest" });
    await app.untilIdle();
    expect([app.state(), app.status()?.stoppedLogs]).toEqual([[null, 1], 1]);
    app.replay("in/a", 3);
    await app.untilIdle();
    expect(app.state()).toEqual([8, 4]);
  });
});

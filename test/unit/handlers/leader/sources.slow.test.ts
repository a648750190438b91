import { describe, expect, it } from "vitest";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import type { Settings } from "../../../../src/log/settings.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { eagerStore } from "../../../simulation/scripted/world.ts";
import {
  appending,
  deployed,
  HandlerApp,
  minuteMs,
  Service,
} from "../../../support/handlers/leader/handler-app.ts";
import { appendTo, forkOf } from "../../../support/node/database/fixture.ts";
import { MemoryBucket } from "../../../support/node/memory-bucket.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const creating = (settings: Partial<Settings>) =>
  createCommand("in/a", { settings: { ...defaultSettings, ...settings } });

describe("a new handler begins", () => {
  it.each([
    ["at the earliest record", () => "earliest" as const, ["old", "recent", "deploying", "new"]],
    ["at a date", (now: number) => new Date(now - 6 * minuteMs), ["recent", "deploying", "new"]],
    ["at the tail as it was before the deployment", () => "tail" as const, ["deploying", "new"]],
  ])("%s", async (_, from, expected) => {
    const app = new HandlerApp();
    for (const value of ["old", "recent", "deploying"]) {
      await app.untilIdle();
      app.cluster.jumpClocks(5 * minuteMs);
      app.append("in/a", value);
    }
    await app.deploy({ from: from(app.now) });
    app.append("in/a", "new");
    await app.untilIdle();
    expect(app.read()).toEqual(expected);
  });
});

describe("a handler gets", () => {
  it("no record that is not committed", async () => {
    const app = await new HandlerApp().deploy();
    app.append("in/a", 0);
    await app.pass(10);
    app.down.add("main/1");
    app.cluster.send("main/1", doing(appending("in/a", [1])));
    await app.pass(10_000);
    expect(app.seqs).toEqual([0]);
  });

  it("only a fork's own records, in a replay too", async () => {
    const app = await new HandlerApp().deploy();
    app.append("origin", 0, 1);
    app.do(forkOf("origin", "in/fork"));
    app.append("in/fork", "own");
    await app.untilIdle();
    app.operate({ kind: "replay", log: "in/fork", from: { seq: 0 }, at: app.now, emits: true });
    await app.untilIdle();
    expect(app.read()).toEqual(["own", "own"]);
  });

  it("only the new records of a log that is deleted and created again during a call", async () => {
    const app = await new HandlerApp().deploy();
    app.append("in/a", "called");
    app.append("in/a", "deleted");
    app.do({ kind: "delete", name: "in/a" });
    app.do(createCommand("in/a"));
    app.append("in/a", "new");
    await app.untilIdle();
    expect([app.read(), app.letters()]).toEqual([["new"], []]);
  });

  it.each([0, 7])(
    "archived records from number %i on, and waits while the archive is down",
    async (first) => {
      const bucket = new MemoryBucket();
      const archive = { ...deployed.archive, segmentBytes: 60, blockBytes: 30 };
      const app = new HandlerApp({ archive: bucket, options: { archive, store: eagerStore } });
      app.do(creating({ archive: { afterBytes: 10, afterAgeMs: null } }));
      const from = new Date(app.now + first * 100);
      for (const at of range(0, 30)) {
        app.append("in/a", at);
        await app.pass(100);
      }
      await app.pass(10_000);
      bucket.isDown = true;
      await app.deploy({ from, maxRetries: 0 });
      await app.pass(20_000);
      expect(app.calls).toEqual([]);
      expect(app.status()?.lag).toBeGreaterThan(0);
      bucket.isDown = false;
      await app.pass(20_000);
      expect(app.seqs).toEqual(range(first, 30));
    },
  );
});

describe("when the time to live of a log ends,", () => {
  const settings = { ttlS: 20 };

  async function lapse(app: HandlerApp): Promise<void> {
    await app.pass(minuteMs);
    app.append("unrelated", 0);
    await app.pass(minuteMs);
    app.restart();
    app.operate({ kind: "resume", at: app.now });
    await app.pass(10_000);
  }

  it.each([0, 1])("unhandled records from number %i on leave one dead letter", async (seq) => {
    const app = await new HandlerApp({ options: { store: eagerStore } }).deploy();
    app.do(creating(settings));
    if (seq > 0) app.append("in/a", 0);
    app.operate({ kind: "pause", at: app.now });
    app.append("in/a", ...range(seq, 3));
    await lapse(app);
    const error = `Records ${seq} to 2 expired before they were handled.`;
    expect(app.letters()).toMatchObject([{ log: "in/a", seq, count: 3 - seq, error }]);
    app.do(creating(settings));
    app.append("in/a", 3);
    await app.pass(100);
    expect(app.read()).toEqual([...range(0, seq), 3]);
    expect(app.letters()).toHaveLength(1);
  });

  it("a record leaves a dead letter even before its handler's first pass", async () => {
    const app = await new HandlerApp().deploy();
    // This is what remains if a leader is lost between storing the handler and storing its progress.
    const [key = ""] = app.keys("progress ");
    const expired = createCommand("in/a", {
      settings: { ...defaultSettings, expiresAt: 1 },
      batch: appendTo("in/a"),
    });
    app.do({ kind: "metadata", name: LAYER_LOG, key, value: null, expectedVersion: null });
    app.restart();
    app.cluster.until(() => app.cluster.leader() !== null);
    app.ask({ kind: "commands", commands: [expired, { kind: "renew", name: "in/a", touch: false }] });
    await app.pass(10_000);
    expect(app.letters()).toMatchObject([{ seq: 0, error: expect.stringContaining("expired") }]);
  });

  it("a record that is still being retried leaves a dead letter", async () => {
    const app = await new HandlerApp().deploy({}, () => Promise.reject(new Error("503")));
    app.do(creating(settings));
    app.append("in/a", 0);
    await app.pass(3 * minuteMs);
    expect(app.letters()).toMatchObject([{ seq: 0, error: expect.stringContaining("expired") }]);
  });

  it("handled records leave none", async () => {
    const app = await new HandlerApp().deploy();
    app.do(creating(settings));
    app.append("in/a", 0);
    await lapse(app);
    expect([app.read("in/a"), app.read(), app.letters()]).toEqual([[], [0], []]);
  });
});

it.each(["paused", "stopped", "removed"])(
  "a %s handler gets a letter for each log of a name that expires",
  async (how) => {
    const app = await new HandlerApp().deploy(
      { onFailure: "stop", maxRetries: 0 },
      new Service().failing("old"),
    );
    if (how === "paused") app.operate({ kind: "pause", at: app.now });
    if (how === "removed") await app.deployAll([]);
    for (let round = 0; round < 2; round += 1) {
      app.do(creating({ ttlS: 20 }));
      app.append("in/a", "old", "old");
      await app.pass(minuteMs);
    }
    app.do(creating({}));
    app.append("in/a", "new");
    await app.deploy();
    app.operate({ kind: "resume", at: app.now });
    await app.untilIdle();
    expect(app.letters()).toMatchObject([
      { seq: 0, count: 2 },
      { seq: 2, count: 2 },
    ]);
    expect([app.read(), app.keys("pending ")]).toEqual([["new"], []]);
  },
);

it("a pattern that drops a log and gains it again goes on where it was", async () => {
  const app = await new HandlerApp().deploy();
  for (const [at, logs] of ["other", "in/*", "in/**"].entries()) {
    app.append("in/a", at);
    await app.deploy({ logs });
    await app.untilIdle();
    expect(app.seqs).toEqual(range(0, at + 1));
  }
});

it("a log that is older than its handler gets a letter for a record that is trimmed before its turn", async () => {
  const app = new HandlerApp();
  await app.untilAsleep();
  app.append("in/old", "before");
  await app.pass(120_000);
  await app.deploy({ from: "tail" });
  await app.untilIdle();
  const trim = { kind: "trim", name: "in/old", before: 2 } as const;
  app.ask({ kind: "commands", commands: [appending("in/old", ["owed"]), trim] });
  await app.untilIdle();
  expect(app.letters()).toMatchObject([{ log: "in/old", seq: 1, count: 1 }]);
});

it("only the first trim of a log that is behind stores its cursor", async () => {
  const app = await new HandlerApp().deploy();
  await app.deployAll([]);
  app.append("in/a", 0, 1, 2);
  const trims = [1, 2].map((before) => ({ kind: "trim", name: "in/a", before }) as const);
  const { entries } = app;
  app.ask({ kind: "commands", commands: trims });
  expect(app.entries - entries).toBe(trims.length + 1);
  await app.deploy();
  expect([app.read(), app.letters()]).toMatchObject([[2], [{ seq: 0, count: 2 }]]);
});

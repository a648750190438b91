import { describe, expect, it } from "vitest";
import type { Settings } from "../../../src/core/log/settings.ts";
import { createCommand, keepAll, plainSettings } from "../../../src/core/log/state.ts";
import { range } from "../../core/handlers/records.ts";
import { MemoryBucket } from "../memory-bucket.ts";
import { doing } from "../splitting.ts";
import { forkOf } from "../storage/fixture.ts";
import { appending, deployed, minuteMs, Scene } from "./scene.ts";

const creating = (settings: Partial<Settings>) =>
  createCommand("in/a", { settings: { ...plainSettings, ...settings } });

describe("a new handler begins", () => {
  it.each([
    ["at the earliest record", () => "earliest" as const, ["old", "recent", "deploying", "new"]],
    ["at a date", (now: number) => new Date(now - 6 * minuteMs), ["recent", "deploying", "new"]],
    ["at the tail as it was before the deployment", () => "tail" as const, ["deploying", "new"]],
  ])("%s", async (_, from, expected) => {
    const scene = new Scene();
    for (const value of ["old", "recent", "deploying"]) {
      await scene.untilIdle();
      scene.cluster.jumpClocks(5 * minuteMs);
      scene.append("in/a", value);
    }
    await scene.deploy({ from: from(scene.now) });
    scene.append("in/a", "new");
    await scene.untilIdle();
    expect(scene.read()).toEqual(expected);
  });
});

describe("a handler gets", () => {
  it("no record that is not committed", async () => {
    const scene = await new Scene().deploy();
    scene.append("in/a", 0);
    await scene.pass(10);
    scene.down.add("main/1");
    scene.cluster.send("main/1", doing(appending("in/a", [1])));
    await scene.pass(10_000);
    expect(scene.seqs).toEqual([0]);
  });

  it("only a fork's own records, in a replay too", async () => {
    const scene = await new Scene().deploy();
    scene.append("origin", 0, 1);
    scene.do(forkOf("origin", "in/fork"));
    scene.append("in/fork", "own");
    await scene.untilIdle();
    scene.operate({ kind: "replay", log: "in/fork", from: { seq: 0 }, at: scene.now, emits: true });
    await scene.untilIdle();
    expect(scene.read()).toEqual(["own", "own"]);
  });

  it("the records of a log that is deleted and created again during a call", async () => {
    const scene = await new Scene().deploy();
    scene.append("in/a", "called");
    scene.append("in/a", "deleted");
    scene.do({ kind: "delete", name: "in/a" });
    scene.do(createCommand("in/a"));
    scene.append("in/a", "new");
    await scene.untilIdle();
    expect([scene.read(), scene.letters()]).toEqual([["called", "new"], []]);
  });

  it.each([0, 7])(
    "archived records from number %i on, and waits while the archive is down",
    async (first) => {
      const bucket = new MemoryBucket();
      const archive = { ...deployed.archive, segmentBytes: 60, blockBytes: 30 };
      const scene = new Scene({ archive: bucket, options: { archive, trailingEntries: 1 } });
      scene.do(creating({ archive: { afterBytes: 10, afterAgeMs: null } }));
      const from = new Date(scene.now + first * 100);
      for (const at of range(0, 30)) {
        scene.append("in/a", at);
        await scene.pass(100);
      }
      await scene.pass(10_000);
      bucket.isDown = true;
      await scene.deploy({ from, maxRetries: 0 });
      await scene.pass(20_000);
      expect(scene.calls).toEqual([]);
      expect(scene.status()?.lag).toBeGreaterThan(0);
      bucket.isDown = false;
      await scene.pass(20_000);
      expect(scene.seqs).toEqual(range(first, 30));
    },
  );
});

describe.each<[string, Partial<Settings>, string]>([
  ["retention", { retention: { ...keepAll, ageMs: 20_000 } }, "were trimmed"],
  ["time to live", { ttlS: 20 }, "expired"],
])("when the %s of a log ends,", (_, settings, what) => {
  async function lapse(scene: Scene): Promise<void> {
    await scene.pass(minuteMs);
    scene.append("unrelated", 0);
    await scene.pass(minuteMs);
    scene.restart();
    scene.operate({ kind: "resume", at: scene.now });
    await scene.pass(10_000);
  }

  it.each([0, 1])("unhandled records from number %i on leave one dead letter", async (seq) => {
    const scene = await new Scene({ options: { trailingEntries: 1 } }).deploy();
    scene.do(creating(settings));
    if (seq > 0) scene.append("in/a", 0);
    scene.operate({ kind: "pause", at: scene.now });
    scene.append("in/a", ...range(seq, 3));
    await lapse(scene);
    const error = `Records ${seq} to 2 ${what} before they were handled.`;
    expect(scene.letters()).toMatchObject([{ log: "in/a", seq, count: 3 - seq, error }]);
    scene.do(creating(settings));
    scene.append("in/a", 3);
    await scene.pass(100);
    expect(scene.read()).toEqual([...range(0, seq), 3]);
    expect(scene.letters()).toHaveLength(1);
  });

  it("a record that is still being retried leaves a dead letter", async () => {
    const scene = await new Scene().deploy({}, () => Promise.reject(new Error("503")));
    scene.do(creating(settings));
    scene.append("in/a", 0);
    await scene.pass(3 * minuteMs);
    expect(scene.letters()).toMatchObject([{ seq: 0, error: expect.stringContaining(what) }]);
  });

  it("handled records leave none", async () => {
    const scene = await new Scene().deploy();
    scene.do(creating(settings));
    scene.append("in/a", 0);
    await lapse(scene);
    expect([scene.read("in/a"), scene.read(), scene.letters()]).toEqual([[], [0], []]);
  });
});

it("a log that is older than its handler gets a letter for a record that is trimmed before its turn", async () => {
  const scene = new Scene();
  await scene.untilAsleep();
  scene.append("in/old", "before");
  await scene.pass(120_000);
  await scene.deploy({ from: "tail" });
  await scene.untilIdle();
  const trim = { kind: "trim", name: "in/old", before: 2 } as const;
  scene.ask({ kind: "commands", commands: [appending("in/old", ["owed"]), trim] });
  await scene.untilIdle();
  expect(scene.letters()).toMatchObject([{ log: "in/old", seq: 1, count: 1 }]);
});

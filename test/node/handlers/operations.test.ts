import { describe, expect, it } from "vitest";
import { Scene, Service } from "./scene.ts";

const earliest = { timestamp: 0 };

async function handled(): Promise<Scene> {
  const scene = await new Scene().deploy();
  scene.append("in/a", 0, 1, 2);
  await scene.untilIdle();
  scene.calls.length = 0;
  return scene;
}

describe.each([
  ["all logs", null],
  ["one log", "in/a"],
])("a replay of %s", (_, log) => {
  const replay = (at: number, emits: boolean) =>
    ({ kind: "replay", log, from: earliest, at, emits }) as const;

  it("says how many records it repeats, and only new records emit", async () => {
    const scene = await handled();
    scene.operate({ kind: "pause", at: scene.now });
    scene.append("in/a", 3);
    const count = scene.operate({ kind: "count", log, from: earliest, after: null });
    expect(count).toMatchObject({ result: { logs: 1, records: 3, next: null } });
    scene.operate(replay(scene.now + 1, false));
    scene.operate({ kind: "resume", at: scene.now + 2 });
    await scene.untilIdle();
    expect(scene.seqs).toEqual([0, 1, 2, 3]);
    expect(scene.read()).toEqual([0, 1, 2, 3]);
  });

  it("emits again if asked, once, although the request is repeated and all nodes restart", async () => {
    const scene = await handled();
    const request = replay(scene.now, true);
    for (let sent = 0; sent < 2; sent += 1) {
      scene.operate(request);
      scene.restart();
      await scene.untilIdle();
      expect(scene.read()).toEqual([0, 1, 2, 0, 1, 2]);
    }
  });

  it("during a call loses neither that call's outputs nor itself", async () => {
    const scene = await handled();
    scene.append("in/a", 3);
    scene.operate(replay(scene.now, false));
    await scene.untilIdle();
    expect(scene.seqs).toEqual([3, 0, 1, 2, 3]);
    expect(scene.read()).toEqual([0, 1, 2, 3]);
  });

  it("is refused if a later request came first", async () => {
    const scene = await handled();
    scene.operate({ kind: "resume", at: scene.now });
    expect(scene.operate(replay(scene.now - 1, true))).toMatchObject({ reason: "overtaken" });
    await scene.untilIdle();
    expect(scene.calls).toEqual([]);
  });
});

it("a replay of one log is not lost if a replay of all logs came just before it", async () => {
  const scene = await handled();
  const { now } = scene;
  scene.append("in/a", 3);
  scene.operate({ kind: "replay", log: null, from: earliest, at: now, emits: false });
  scene.operate({ kind: "replay", log: "in/a", from: { seq: 2 }, at: now + 1, emits: true });
  await scene.untilIdle();
  expect(scene.read()).toEqual([0, 1, 2, 3, 2, 3]);
});

it("a replay from the next record moves a stopped log past its bad one", async () => {
  const scene = await new Scene().deploy({ onFailure: "stop", maxRetries: 0 }, new Service().failing("bad"));
  scene.append("in/a", "bad", 1);
  await scene.untilIdle();
  scene.operate({ kind: "replay", log: "in/a", from: { seq: 1 }, at: scene.now, emits: false });
  await scene.untilIdle();
  expect(scene.read()).toEqual([1]);
});

it.each([
  ["pause", "resume", [3]],
  ["resume", "pause", []],
] as const)("a late %s does not undo a %s", async (late, newer, seqs) => {
  const scene = await handled();
  scene.operate({ kind: newer, at: scene.now });
  expect(scene.operate({ kind: late, at: scene.now - 1 })).toMatchObject({ reason: "overtaken" });
  scene.append("in/a", 3);
  await scene.untilIdle();
  expect(scene.seqs).toEqual(seqs);
});

describe("a handler that is removed from the code", () => {
  async function removed(): Promise<Scene> {
    const scene = await new Scene().deploy({ maxRetries: 0 }, new Service().failing("bad"));
    scene.append("in/a", 0, "bad");
    expect(scene.operate({ kind: "delete" })).toMatchObject({ reason: "handler-in-use" });
    await scene.deployAll([]);
    scene.append("in/a", 2);
    await scene.untilIdle();
    return scene;
  }

  it("keeps its state, and goes on when it is back", async () => {
    const scene = await removed();
    expect(scene.status()).toMatchObject({ name: "bill", pattern: null, openLetters: 1 });
    await scene.deploy();
    expect(scene.read()).toEqual([0, 2]);
  });

  it("can be deleted. A new one of its name begins anew, and its outputs count as no repeats", async () => {
    const scene = await removed();
    expect(scene.operate({ kind: "delete" })).toMatchObject({ result: { isDone: true } });
    expect(scene.cluster.node("main/1").handlers).toEqual([]);
    expect(scene.operate({ kind: "describe" })).toMatchObject({ reason: "handler-not-found" });
    await scene.deploy();
    expect(scene.read()).toEqual([0, 0, "bad", 2]);
    expect(scene.letters()).toEqual([]);
  });
});

import { describe, expect, it } from "vitest";
import { encodeValue, letterId } from "../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import { isLogName } from "../../../src/protocol/http/log-name.ts";
import { range } from "../../core/handlers/records.ts";
import { asking } from "../splitting.ts";
import { nameIn, Scene, Service } from "./scene.ts";

/** The log `in/a` has these records, and each of them is a dead letter. */
async function withLetters(...values: readonly unknown[]) {
  const service = new Service();
  const scene = await new Scene().deploy({ maxRetries: 0 }, service.failing());
  scene.append("in/a", ...values);
  await scene.untilIdle();
  scene.calls.length = 0;
  service.isDown = false;
  return { scene, service, ids: scene.letters().map(letterId) };
}

describe("the retry of a dead letter", () => {
  it("waits for a runner that is not ready", async () => {
    const { scene } = await withLetters("a");
    scene.runnerFault = { kind: "unavailable", error: "another version" };
    scene.redrive();
    await scene.pass(20_000);
    scene.runnerFault = null;
    await scene.untilIdle();
    expect([scene.read(), scene.letters()]).toEqual([["a"], []]);
  });

  it("calls the handler for just record 7 of 600, and closes the letter", async () => {
    const service = new Service();
    const scene = await new Scene().deploy({ maxRetries: 0 }, service.failing(7));
    scene.append("in/a", ...range(0, 600));
    await scene.untilIdle();
    expect(scene.status()?.openLetters).toBe(1);
    service.isDown = false;
    scene.redrive();
    await scene.untilIdle();
    expect(scene.calls.slice(600)).toMatchObject([{ seq: 7, id: scene.calls[7]?.id }]);
    expect(scene.read()).toEqual([...range(0, 7), ...range(8, 600), 7]);
    expect(scene.status()?.openLetters).toBe(0);
  });

  it("that fails leaves it open, after one call", async () => {
    const { scene, service } = await withLetters(0, 1);
    service.isDown = true;
    scene.redrive();
    await scene.untilIdle();
    expect(scene.seqs).toEqual([0, 1]);
    expect(scene.letters()).toMatchObject([{ attempts: 2 }, { attempts: 2 }]);
    expect(scene.status()?.openLetters).toBe(2);
  });

  it("emits once, although the request is repeated and all nodes restart", async () => {
    const { scene, ids } = await withLetters(0, 1, 2);
    const redrive = { kind: "redrive", ids: ids.slice(1, 2) } as const;
    scene.operate(redrive);
    scene.operate(redrive);
    scene.restart();
    await scene.untilIdle();
    expect(scene.read()).toEqual([1]);
    scene.operate(redrive);
    await scene.untilIdle();
    expect(scene.read()).toEqual([1]);
    expect(scene.letters()).toMatchObject([{ seq: 0 }, { seq: 2 }]);
  });

  it("emits nothing if the letter is dismissed during the call", async () => {
    const { scene, ids } = await withLetters(0);
    scene.redrive();
    scene.operate({ kind: "dismiss", ids });
    await scene.untilIdle();
    expect([scene.seqs, scene.read(), scene.letters()]).toEqual([[0], [], []]);
  });

  it("waits for the end of a pause, and works after the log is deleted", async () => {
    const { scene } = await withLetters(0);
    scene.operate({ kind: "pause", at: scene.now });
    scene.do({ kind: "delete", name: "in/a" });
    scene.redrive();
    await scene.untilIdle();
    expect(scene.calls).toEqual([]);
    scene.restart();
    scene.operate({ kind: "resume", at: scene.now });
    await scene.untilIdle();
    expect(scene.read()).toEqual([0]);
  });

  it("still emits after the record has failed again in a replay", async () => {
    const { scene, service } = await withLetters(0);
    service.isDown = true;
    scene.operate({ kind: "replay", log: null, from: { timestamp: 0 }, emits: false, at: scene.now });
    await scene.untilIdle();
    service.isDown = false;
    scene.redrive();
    await scene.untilIdle();
    expect([scene.seqs, scene.read()]).toEqual([[0, 0], [0]]);
  });
});

it("failing records of 950 kB leave small letters, whose retry needs the log", async () => {
  const service = new Service();
  const scene = await new Scene({ nodes: 1 }).deploy({ maxRetries: 0 }, service.failing());
  for (const seq of range(0, 3)) {
    scene.append("in/a", "x".repeat(950_000));
    scene.do({ kind: "trim", name: "in/a", before: seq });
    await scene.untilIdle();
  }
  expect(encodeValue(scene.letters()).length).toBeLessThan(3_000);
  service.isDown = false;
  scene.redrive();
  await scene.untilIdle();
  const gone = { error: expect.stringContaining("no longer in its log") };
  expect(scene.letters()).toMatchObject([gone, gone]);
  expect(scene.read()).toHaveLength(1);
});

it("a dead letter is in no log that a tenant could have created, or that a handler could match", async () => {
  const scene = new Scene();
  scene.do(createCommand("dead-letters/bill"));
  await scene.deploy({ logs: "**", maxRetries: 0 }, new Service().failing());
  scene.append("in/a", "secret");
  await scene.untilIdle();
  expect(scene.letters()).toHaveLength(1);
  expect(scene.calls).toHaveLength(1);
  expect(scene.read("dead-letters/bill")).toEqual([]);
  const listing = scene.ask(asking({ kind: "names", prefix: "", after: null, limit: 9 }));
  expect(listing).toMatchObject({ result: { names: [HANDLERS_LOG, "dead-letters/bill", "in/a"] } });
  expect(isLogName(HANDLERS_LOG)).toBe(false);
});

it("a dismissed letter stays closed when the next leader delivers its outbox again", async () => {
  const target = nameIn("main~8", "out");
  const scene = new Scene();
  scene.split();
  await scene.deploy({ maxRetries: 0 }, new Service().failing(1), target);
  for (const id of [1, 2, 3]) scene.down.add(`main~8/${id}`);
  scene.append(nameIn("main", "in/"), 0, 1);
  await scene.until(() => scene.status()?.openLetters === 1);
  scene.operate({ kind: "dismiss", ids: scene.letters().map(letterId) });
  scene.restart();
  scene.down.clear();
  await scene.untilIdle();
  expect([scene.read(target), scene.letters()]).toEqual([[0], []]);
});

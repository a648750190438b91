import { describe, expect, it, vi } from "vitest";
import {
  BATCH_BYTES_MAX,
  BATCH_RECORDS_MAX,
  ENTRY_BYTES_MAX,
  HEADERS_MAX,
  LOG_NAME_LENGTH_MAX,
} from "../../../src/core/log/limits.ts";
import { createCommand, plainSettings } from "../../../src/core/log/state.ts";
import type { Command } from "../../../src/core/log/types.ts";
import { NonRetryableError } from "../../../src/runner/errors.ts";
import { EMIT_LOGS_MAX } from "../../../src/runner/outputs.ts";
import { range } from "../../core/handlers/records.ts";
import { asking, doing, newNodes } from "../splitting.ts";
import { appendTo } from "../storage/fixture.ts";
import { minuteMs, nameIn, Scene, Service } from "./scene.ts";

const source = nameIn("main", "in/");
const moving = nameIn("main~8", "in/");
const near = nameIn("main", "out-");
const far = nameIn("main~8", "out-");
const dayMs = 86_400_000;

async function twoShards(target: string): Promise<Scene> {
  const scene = await new Scene().deploy({ maxRetries: 0 }, () => {}, target);
  scene.split();
  await scene.untilIdle();
  return scene;
}

function recreate(scene: Scene, name: string): void {
  scene.ask(doing({ kind: "delete", name }), name === far ? "main~8" : "main");
  scene.do(createCommand(name));
}

const errorOf = (scene: Scene) => scene.status()?.logs[0]?.failure?.error;

describe.each([
  ["the same shard", near],
  ["another shard", far],
])("a target in %s", (_, name) => {
  const settings = { ...plainSettings, contentType: "text/plain" };

  it.each<[string, Command[], RegExp]>([
    ["is closed", [createCommand(name, { closed: true })], /closed/],
    ["is deleted", [createCommand(name), { kind: "delete", name }], /not-found/],
    ["has another type", [createCommand(name, { settings })], /content-type/],
  ])("that %s makes its source wait and say why, and gets all once repaired", async (_, commands, why) => {
    const scene = await twoShards(name);
    for (const command of commands) scene.do(command);
    scene.append(source, 0);
    scene.append(source, 1);
    await scene.pass(5_000);
    expect(errorOf(scene)).toContain(name);
    expect(errorOf(scene)).toMatch(why);
    expect(scene.seqs).toEqual([0]);
    recreate(scene, name);
    await scene.untilIdle();
    expect(scene.read(name)).toEqual([0, 1]);
    expect(scene.seqs).toEqual([0, 1]);
  });
});

it("outputs go on within 5 s after an outage of their shard, whatever the handler's retryDelay", async () => {
  const scene = await new Scene().deploy({ retryDelay: "1h" }, () => {}, far);
  scene.split();
  await scene.untilIdle();
  scene.losesAnswers = true;
  scene.append(source, 0);
  scene.append(source, 1);
  await scene.pass(20_000);
  expect(scene.read(far)).toEqual([0]);
  scene.losesAnswers = false;
  await scene.pass(5_000);
  expect(scene.read(far)).toEqual([0, 1]);
});

it("a full shard drops no output, and blames no record", async () => {
  const scene = await new Scene({ nodes: 1, options: { storageBytesMax: 1_000_000 } }).deploy({
    maxRetries: 0,
  });
  const value = "x".repeat(200_000);
  scene.do(appendTo("filler", { bytes: 300_000, creates: "untyped" }));
  scene.append("in/a", value);
  await scene.pass(5_000);
  expect(errorOf(scene)).toMatch(/storage.*full/);
  scene.do({ kind: "delete", name: "filler" });
  scene.do({ kind: "trim", name: "in/a", before: 1 });
  await scene.untilIdle(5 * minuteMs);
  expect(scene.read()).toEqual([value]);
  expect(scene.letters()).toEqual([]);
});

describe("decided outputs are delivered once", () => {
  it.each<[string, (scene: Scene) => unknown]>([
    ["their source is deleted", (scene) => scene.do({ kind: "delete", name: moving })],
    ["their source moves in a split", (scene) => scene.split()],
    [
      "their source is deleted, and then its name moves",
      (scene) => {
        scene.do({ kind: "delete", name: moving });
        scene.split();
      },
    ],
    ["the pattern no longer has their source", (scene) => scene.deploy({ logs: "other" })],
    ["the handler is paused", (scene) => scene.operate({ kind: "pause", at: scene.now })],
  ])("if %s", async (_, happen) => {
    const scene = await new Scene({ options: { trailingEntries: 2 } }).deploy({}, () => {}, near);
    scene.do(createCommand(near, { closed: true }));
    scene.append(moving, 0, 1);
    await scene.pass(100);
    await happen(scene);
    await scene.pass(5_000);
    recreate(scene, near);
    scene.restart();
    await scene.untilIdle();
    expect(scene.read(near)).toEqual([0, 1]);
    expect(scene.seqs).toEqual([0, 1]);
  });

  it("if the answers of their shard are lost, and then the leader too", async () => {
    const scene = await twoShards(far);
    scene.losesAnswers = true;
    scene.append(source, 0);
    scene.append(source, 1);
    await scene.pass(5_000);
    expect(scene.read(far)).toEqual([0]);
    scene.down.add("main/1");
    scene.losesAnswers = false;
    await scene.pass(20_000);
    expect(scene.read(far)).toEqual([0, 1]);
  });

  it("to one target while another refuses", async () => {
    const scene = await new Scene().deploy({}, ({ json }, { emit }) => emit(near, { json }));
    scene.do(createCommand(near, { closed: true }));
    scene.append(source, 0);
    await scene.pass(5_000);
    expect(scene.read()).toEqual([0]);
    recreate(scene, near);
    await scene.untilIdle();
    expect([scene.read(), scene.read(near)]).toEqual([[0], [0]]);
  });
});

it("another shard gets no output that an election undoes", async () => {
  const scene = new Scene();
  await scene.deploy({}, (_, { emit }) => emit(far, { json: `call ${scene.calls.length}` }), null);
  scene.split();
  scene.append(source, 0);
  scene.cluster.network.passes = (from, to) =>
    ![from, to].includes("main/1") || [from, to].some((end) => newNodes.includes(end));
  await scene.pass(10_000);
  expect(scene.read(far)).toEqual(["call 2"]);
});

it("an outbox of six days is sent again only after a resume, since its target may forget it", async () => {
  const scene = await twoShards(far);
  for (const node of newNodes) scene.down.add(node);
  scene.append(source, 0);
  await scene.pass(10_100);
  scene.cluster.jumpClocks(6 * dayMs);
  scene.down.clear();
  await scene.pass(60_000);
  scene.cluster.jumpClocks(dayMs);
  await scene.pass(60_000);
  expect(scene.read(far)).toEqual([]);
  expect(scene.status()?.failingLogs).toBe(1);
  expect(errorOf(scene)).toContain("six days");
  scene.operate({ kind: "resume", at: scene.now });
  await scene.untilIdle();
  expect(scene.read(far)).toEqual([0]);
});

it("a split takes along a log's position, its dead letters and the ids of its records", async () => {
  const service = new Service();
  const scene = await new Scene().deploy({ maxRetries: 0 }, service.failing("bad"), near);
  scene.append(moving, "bad", 1);
  await scene.untilIdle();
  scene.split();
  scene.append(moving, 2);
  await scene.untilIdle();
  expect([scene.status()?.openLetters, scene.status("main~8")?.openLetters]).toEqual([0, 1]);
  expect(scene.letters()).toEqual([]);
  service.isDown = false;
  scene.redrive("main~8");
  await scene.untilIdle();
  expect(scene.read(near)).toEqual([1, 2, "bad"]);
  expect(scene.calls[3]?.id).toBe(scene.calls[0]?.id);
});

it("the largest legal result fits into an entry", async () => {
  const logOf = (call: string, at: number) => `${call}-${at}-`.padEnd(LOG_NAME_LENGTH_MAX, "x");
  const headers = Object.fromEntries(range(0, HEADERS_MAX).map((at) => [String(at).padStart(2), ""]));
  const largest = "x".repeat(Math.floor(BATCH_BYTES_MAX / BATCH_RECORDS_MAX) - 2 * HEADERS_MAX - 2);
  const scene = await new Scene({ nodes: 1 }).deploy(
    {},
    ({ json }, { emit }) => {
      if (json === "almost")
        for (const at of range(1, EMIT_LOGS_MAX)) emit(logOf(json, at), { data: "x".repeat(2_638) });
      else if (json === "most")
        for (const at of range(0, BATCH_RECORDS_MAX))
          emit(logOf(json, at % EMIT_LOGS_MAX), { json: largest, headers });
      else
        throw Object.assign(new NonRetryableError("€".repeat(9_000)), { stack: ` at ${"€".repeat(9_000)}` });
    },
    null,
  );
  const write = vi.spyOn(scene.cluster.machine("main/1").storage, "write");
  scene.append(logOf("in/a", 0), ...Array(16).fill("x".repeat(8_170)), "almost", "most");
  await scene.untilIdle();
  const sizes = write.mock.calls.flatMap(([{ append }]) => append.map(({ data }) => data.length));
  expect(Math.max(...sizes)).toBeLessThan(ENTRY_BYTES_MAX);
  expect(Math.max(...sizes)).toBeGreaterThan(1_650_000);
  expect(scene.letters()).toHaveLength(16);
  expect(scene.read(logOf("most", EMIT_LOGS_MAX - 1))).toEqual(Array(10).fill(largest));
});

it("refused outputs count for the tenant of their source, even if that is deleted", async () => {
  const scene = await new Scene().deploy();
  scene.append("out", 0);
  scene.do({ kind: "delete", name: "out" });
  scene.append("in/a", "x".repeat(900_000));
  await scene.pass(500);
  scene.do({ kind: "delete", name: "in/a" });
  const usage = scene.ask(asking({ kind: "usage", prefix: "in/", after: null }));
  expect(usage).toMatchObject({ result: { logs: 0, bytes: expect.closeTo(900_000, -4) } });
});

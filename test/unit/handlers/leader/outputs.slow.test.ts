import { describe, expect, it, vi } from "vitest";
import { Cleanup } from "../../../../src/handlers/leader/metadata/cleanup.ts";
import { defineHandler, type HandlerContext } from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { EMIT_LOGS_MAX } from "../../../../src/handlers/runner/outputs.ts";
import {
  BATCH_BYTES_MAX,
  BATCH_RECORDS_MAX,
  ENTRY_BYTES_MAX,
  HEADERS_MAX,
  LOG_NAME_LENGTH_MAX,
} from "../../../../src/log/limits.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { type Command, toSeq } from "../../../../src/log/types.ts";
import { eagerStore } from "../../../simulation/scripted/world.ts";
import {
  appending,
  HandlerApp,
  minuteMs,
  nameIn,
  Service,
} from "../../../support/handlers/leader/handler-app.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";
import { asking, doing, newNodes, stepOf } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const source = nameIn("main", "in/");
const moving = nameIn("main~8", "in/");
const near = nameIn("main", "out-");
const far = nameIn("main~8", "out-");
const dayMs = 86_400_000;

async function twoShards(target: string): Promise<HandlerApp> {
  const app = await new HandlerApp().deploy({ maxRetries: 0 }, () => {}, target);
  app.split();
  await app.untilIdle();
  return app;
}

function recreate(app: HandlerApp, name: string): void {
  app.ask(doing({ kind: "delete", name }), name === far ? "main~8" : "main");
  app.do(createCommand(name));
}

/** Begins a restore. Outputs for the log must wait until it ends. */
function restoring(name: string): Command {
  const start = toSeq(0);
  const step = { kind: "begin", start, beyond: start, createdAt: 1, contentType: null, fork: null } as const;
  return { kind: "restore", name, from: "file", step };
}

const errorOf = (app: HandlerApp) => app.status()?.logs[0]?.failure?.error;

describe.each([
  ["the same shard", near],
  ["another shard", far],
])("a target in %s", (_, name) => {
  const settings = { ...defaultSettings, contentType: "text/plain" };

  it.each<[string, Command[], RegExp]>([
    ["is closed", [createCommand(name, { closed: true })], /closed/],
    ["is deleted", [createCommand(name), { kind: "delete", name }], /not-found/],
    ["has another type", [createCommand(name, { settings })], /content-type/],
  ])("that %s leaves a dead letter, and holds up no other output", async (_, commands, why) => {
    const app = await twoShards(name);
    await app.deploy({}, ({ json }, { emit }) => emit(json === "ann" ? name : "bob", { json }), null);
    for (const command of commands) app.do(command);
    app.append(source, 0, "ann", 1);
    app.append(source, 2);
    await app.untilIdle();
    expect(app.read("bob")).toEqual([0, 1, 2]);
    app.redrive();
    await app.untilIdle();
    expect(app.letters()).toMatchObject([
      { seq: 1, output: { log: name }, error: expect.stringMatching(why) },
    ]);
    recreate(app, name);
    app.redrive();
    await app.untilIdle();
    expect([app.read(name), app.letters(), app.seqs]).toEqual([["ann"], [], [0, 1, 2, 3]]);
  });

  it("that only accepts JSON refuses one record's text, and takes the outputs around it", async () => {
    const app = await twoShards(name);
    await app.deploy({}, ({ json }, { emit }) => emit(name, json === 1 ? { data: "text" } : { json }), null);
    app.do(createCommand(name, { settings: { ...defaultSettings, contentType: "application/json" } }));
    app.append(source, 0, 1, 2);
    await app.untilIdle();
    expect([app.read(name), app.letters()]).toMatchObject([[0, 2], [{ seq: 1, output: { count: 1 } }]]);
  });

  it("gets its output while another log's long job fills the pool", async () => {
    const app = await twoShards(name);
    await app.deploy({ maxConcurrency: 1 }, ({ json }) => app.io(Number(json)), name);
    app.append(source, 500);
    app.append(`${source}~slow`, 20_000);
    await app.pass(2_000);
    expect(app.read(name)).toEqual([500]);
  });

  it("that refuses again gets each retried output once, and the letters keep their ids", async () => {
    const app = await twoShards(name);
    app.do(createCommand(name, { closed: true }));
    for (const json of [0, 1]) {
      app.append(source, json);
      await app.untilIdle();
    }
    const origins = app.letters().map(({ origin }) => origin);
    app.redrive();
    await app.pass(1_000);
    expect(origins).toHaveLength(2);
    expect(app.letters().map(({ origin }) => origin)).toEqual(origins);
    await app.untilIdle();
  });
});

it("outputs of two handlers and two sources for another shard are not taken for repeats", async () => {
  const app = await twoShards(far);
  const run = (_: unknown, { emit }: HandlerContext) => emit(far, { json: 1 });
  await app.deployAll(
    ["bill", "other"].map((name) => defineHandler(name, { logs: "in/*" }, { form: "record", run })),
  );
  app.ask({ kind: "commands", commands: [source, `${source}~2`].map((log) => appending(log, [0])) });
  await app.untilIdle();
  expect(app.read(far)).toHaveLength(4);
});

it("outputs go on within 5 s after an outage of their shard, whatever the handler's retryDelay", async () => {
  const app = await new HandlerApp().deploy({ retryDelay: "1h" }, () => {}, far);
  app.split();
  await app.untilIdle();
  app.losesAnswers = true;
  app.append(source, 0);
  app.append(source, 1);
  await app.pass(20_000);
  expect(app.read(far)).toEqual([0]);
  expect(app.status()?.logs).toMatchObject([{ failure: { skipTo: null } }]);
  app.losesAnswers = false;
  await app.pass(5_000);
  expect(app.read(far)).toEqual([0, 1]);
});

it("an output whose append never ends is sent again", async () => {
  const app = await twoShards(far);
  app.hasHangingAppends = true;
  app.append(source, 1);
  await app.pass(1_000);
  app.hasHangingAppends = false;
  await app.pass(20_000);
  expect(app.read(far)).toEqual([1]);
});

it("an output whose sender's clock has jumped ahead must be sent again", async () => {
  const app = await twoShards(far);
  const command = { ...appending(far, [1]), sender: { slot: 0, index: app.entries } };
  const answer = app.ask({ kind: "command", command, beganAt: app.now + dayMs }, "main~8");
  expect([answer, app.read(far)]).toMatchObject([{ outcome: { refusal: { reason: "overtaken" } } }, []]);
});

it("a full shard drops no output, and blames no record", async () => {
  const app = await new HandlerApp({ nodes: 1, options: { storageBytesMax: 1_000_000 } }).deploy({
    maxRetries: 0,
  });
  const value = "x".repeat(200_000);
  app.do(appendTo("filler", { bytes: 400_000, creates: "untyped" }));
  app.append("in/a", value);
  await app.pass(5_000);
  expect(errorOf(app)).toMatch(/storage.*full/);
  app.do({ kind: "delete", name: "filler" });
  app.do({ kind: "trim", name: "in/a", before: 1 });
  await app.untilIdle(5 * minuteMs);
  expect(app.read()).toEqual([value]);
  expect(app.letters()).toEqual([]);
});

describe("decided outputs are delivered once", () => {
  it.each<[string, (app: HandlerApp) => unknown]>([
    ["their source is deleted", (app) => app.do({ kind: "delete", name: moving })],
    ["their source moves in a split", (app) => app.split()],
    [
      "their source is deleted, and then its name moves",
      (app) => {
        app.do({ kind: "delete", name: moving });
        app.split();
      },
    ],
    ["the pattern no longer has their source", (app) => app.deploy({ logs: "other" })],
    ["the handler is paused", (app) => app.operate({ kind: "pause", at: app.now })],
  ])("if %s", async (_, happen) => {
    const app = await new HandlerApp({ options: { store: eagerStore } }).deploy({}, () => {}, near);
    app.do(restoring(near));
    app.append(moving, 0, 1);
    await app.pass(100);
    await happen(app);
    await app.pass(5_000);
    recreate(app, near);
    app.restart();
    await app.untilIdle();
    expect(app.read(near)).toEqual([0, 1]);
    expect(app.seqs).toEqual([0, 1]);
  });

  it("if the answers of their shard are lost, and then the leader too", async () => {
    const app = await twoShards(far);
    app.losesAnswers = true;
    app.append(source, 0);
    app.append(source, 1);
    await app.pass(5_000);
    expect(app.read(far)).toEqual([0]);
    app.down.add("main/1");
    app.losesAnswers = false;
    await app.pass(20_000);
    expect(app.read(far)).toEqual([0, 1]);
  });

  it("to one target while another is being restored", async () => {
    const app = await new HandlerApp().deploy({}, ({ json }, { emit }) => emit(near, { json }));
    app.do(restoring(near));
    app.append(source, 0);
    await app.pass(5_000);
    expect(app.read()).toEqual([0]);
    recreate(app, near);
    await app.untilIdle();
    expect([app.read(), app.read(near)]).toEqual([[0], [0]]);
  });
});

it("another shard gets no output that an election undoes", async () => {
  const app = new HandlerApp();
  await app.deploy({}, (_, { emit }) => emit(far, { json: `call ${app.calls.length}` }), null);
  app.split();
  app.append(source, 0);
  app.cluster.network.passes = (from, to) =>
    ![from, to].includes("main/1") || [from, to].some((end) => newNodes.includes(end));
  await app.pass(10_000);
  expect(app.read(far)).toEqual(["call 2"]);
});

it("a split lets no output overtake an earlier one that an election could undo", async () => {
  // Of three nodes, a follower could commit the entries that are lost below. So reads would wait for them.
  const app = new HandlerApp({ nodes: 5, options: { electionTimeoutMs: 10_000 } });
  const { cluster } = app;
  await app.deploy(
    { maxConcurrency: 1 },
    async ({ json }, { log, emit }) => {
      if (log !== source) emit(near, { json: await app.io(300).then(() => 0) });
      else for (const at of range(0, Number(json))) emit(far, { json: at });
    },
    null,
  );
  app.do(restoring(far));
  app.append(source, BATCH_RECORDS_MAX, 1);
  await app.pass(100);
  // The calls of this backlog come between the two outputs, and use up the transactions in flight.
  app.operate({ kind: "pause", at: app.now });
  for (const at of range(0, 24)) app.append(`${source}~${at}`, 0);
  app.operate({ kind: "resume", at: app.now });
  await app.pass(1_000);
  app.do({ kind: "delete", name: far });
  app.do(createCommand(far));
  for (const node of newNodes) cluster.stop(node);
  app.ask({ kind: "split" });
  await app.pass(100);
  cluster.network.passes = (_from, _to, messages) =>
    !messages.some((one) => "entries" in one && one.entries.length > 0);
  const send = vi.spyOn(cluster.machine(1).handlers, "append");
  // The cleanup after a split would store the cursor, but it may be busy with another handler.
  const cleanup = vi.spyOn(Cleanup.prototype, "removeMoved").mockReturnValue();
  await app.pass(3_500);
  for (const node of newNodes) cluster.restart(node);
  await app.pass(5_000);
  cleanup.mockRestore();
  expect([stepOf(cluster), send.mock.calls.length]).toEqual(["bootstrapping", 0]);
  cluster.heal();
  await app.untilIdle();
  expect(send.mock.lastCall?.[0]).toMatchObject({ name: far, count: 1 });
});

it("an outbox of six days is sent again only after a resume, since its target may forget it", async () => {
  const app = await twoShards(far);
  for (const node of newNodes) app.down.add(node);
  app.append(source, 0);
  await app.pass(10_100);
  app.cluster.jumpClocks(6 * dayMs);
  app.down.clear();
  await app.pass(60_000);
  app.cluster.jumpClocks(dayMs);
  await app.pass(60_000);
  expect(app.read(far)).toEqual([]);
  expect(app.status()?.failingLogs).toBe(1);
  expect(errorOf(app)).toContain("six days");
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle();
  expect(app.read(far)).toEqual([0]);
});

it("a split takes along a log's position, its dead letters and the ids of its records", async () => {
  const service = new Service();
  const app = await new HandlerApp().deploy({ maxRetries: 0 }, service.failing("bad"), near);
  app.append(moving, "bad", 1);
  await app.untilIdle();
  app.split();
  app.append(moving, 2);
  await app.untilIdle();
  expect([app.status()?.openLetters, app.status("main~8")?.openLetters]).toEqual([0, 1]);
  expect(app.letters()).toEqual([]);
  service.isDown = false;
  app.redrive("main~8");
  await app.untilIdle();
  expect(app.read(near)).toEqual([1, 2, "bad"]);
  expect(app.calls[3]?.id).toBe(app.calls[0]?.id);
});

it("the largest legal result fits into an entry", async () => {
  const logOf = (call: string, at: number) => `${call}-${at}-`.padEnd(LOG_NAME_LENGTH_MAX, "~");
  const headers = Object.fromEntries(range(0, HEADERS_MAX).map((at) => [String(at).padStart(2), ""]));
  const largest = "x".repeat(Math.floor(BATCH_BYTES_MAX / BATCH_RECORDS_MAX) - 2 * HEADERS_MAX - 2);
  const app = await new HandlerApp({ nodes: 1 }).deploy(
    {},
    ({ json }, { emit }) => {
      if (json === "almost")
        for (const at of range(1, EMIT_LOGS_MAX)) emit(logOf(json, at), { data: "x".repeat(2_046) });
      else if (json === "most")
        for (const at of range(0, BATCH_RECORDS_MAX))
          emit(logOf(json, at % EMIT_LOGS_MAX), { json: largest, headers });
      else if (json !== "nothing")
        throw Object.assign(new NonRetryableError("€".repeat(9_000)), { stack: ` at ${"€".repeat(9_000)}` });
    },
    null,
  );
  // All outputs then have to wait in the outbox.
  for (const call of ["almost", "most"])
    for (const at of range(0, EMIT_LOGS_MAX)) app.do(restoring(logOf(call, at)));
  app.append("in/warm-up", "nothing");
  await app.untilIdle();
  const write = vi.spyOn(app.cluster.machine("main/1").storage, "write");
  app.append(logOf("in/a", 0), ...Array(16).fill("x".repeat(8_170)), "almost", "most");
  await app.pass(1_000);
  const sizes = write.mock.calls.flatMap(([{ append }]) => append.map(({ data }) => data.length));
  expect(Math.max(...sizes)).toBeLessThan(ENTRY_BYTES_MAX);
  expect(Math.max(...sizes)).toBeGreaterThan(1_400_000);
  expect(app.letters()).toHaveLength(16);
  const last = logOf("most", EMIT_LOGS_MAX - 1);
  recreate(app, last);
  await app.pass(5_000);
  expect(app.read(last)).toEqual(Array(10).fill(largest));
});

it("refused outputs count for the tenant of their source, even if that is deleted", async () => {
  const app = await new HandlerApp().deploy();
  app.append("out", 0);
  app.do({ kind: "delete", name: "out" });
  app.append("in/a", "x".repeat(900_000));
  await app.pass(500);
  app.do({ kind: "delete", name: "in/a" });
  const usage = app.ask(asking({ kind: "usage", prefix: "in/", after: null }));
  expect(usage).toMatchObject({ result: { logs: 0, bytes: expect.closeTo(900_000, -4) } });
});

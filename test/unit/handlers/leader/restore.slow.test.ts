import { describe, expect, test } from "vitest";
import { type BackupContents, selectAllLogs, selectOneLog } from "../../../../src/backup/contents.ts";
import { readSections } from "../../../../src/backup/sections.ts";
import { readBackup } from "../../../../src/handlers/backup/read-backup.ts";
import { letterId } from "../../../../src/handlers/rules/letters.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { CALL_HEADER } from "../../../../src/log/limits.ts";
import { encodeRecords } from "../../../../src/log/records.ts";
import { appendCommand } from "../../../../src/log/state.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import { inPieces, stepsFrom } from "../../../support/backup/rounds.ts";
import {
  appending,
  HandlerApp,
  minuteMs,
  nameIn,
  Service,
} from "../../../support/handlers/leader/handler-app.ts";
import { Ledger } from "../../../support/handlers/leader/ledger.ts";
import { fileOf, laterApp, restore } from "../../../support/handlers/leader/restoring.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

test("a handler goes on where it was, whether a log has a stored cursor or not", async () => {
  const original = await new HandlerApp().deploy({ maxRetries: 99 }, new Service().failing("stuck"));
  original.append("in/done", 1, 2);
  original.append("in/behind", 3);
  original.append("in/stuck", 4, "stuck");
  await original.pass(minuteMs);
  original.operate({ kind: "pause", at: 1 });
  original.append("in/behind", 5);
  original.append("in/new", 6);

  const copy = await (await laterApp()).deploy();
  await restore(copy, await fileOf(original));
  expect(copy.calls).toEqual([]);
  copy.operate({ kind: "resume", at: 9 });
  await copy.untilIdle();
  expect(copy.read().toSorted()).toEqual([1, 2, 3, 4, 5, 6, "stuck"]);
  expect(copy.keys("pending ")).toEqual([]);
});

test("a replay that has not reached a log yet repeats its records after the restore", async () => {
  const original = await new HandlerApp().deploy();
  original.append("in/a", 1);
  await original.untilIdle();
  const from = { timestamp: original.now };
  original.append("in/a", 2);
  await original.untilIdle();
  original.operate({ kind: "pause", at: 1 });
  original.operate({ kind: "replay", log: null, at: 2, from, emits: false });

  const copy = await (await laterApp()).deploy();
  await restore(copy, await fileOf(original));
  copy.operate({ kind: "resume", at: 9 });
  await copy.untilIdle();
  expect([copy.seqs, copy.read()]).toEqual([[1], [1, 2]]);
});

test("a half-deleted handler is left out of a backup, and a restore replaces it", async () => {
  const app = await new HandlerApp({ nodes: 1 }).deploy();
  const controls = async () => (await readBackup(readSections(inPieces(await fileOf(app))))).controls;
  const before = await controls();
  await app.deployAll([]);
  app.fill(range(0, 200));
  expect(app.operate({ kind: "delete" })).toMatchObject({ result: { isDone: false } });
  expect([before.size, (await controls()).size]).toEqual([1, 0]);
  for (const control of before.values()) app.operate({ kind: "restore", control });
  expect(await controls()).toEqual(before);
});

test("timers fire once and not early, even from a backup that is weeks old", async () => {
  const [source, target] = [nameIn("main", "in/"), nameIn("main~8", "out")];
  const remind = ({ json }: HandlerRecord, { emit }: HandlerContext) =>
    emit(target, { json }, { delay: Number(json) * 1_440 * minuteMs });
  const original = await new HandlerApp().deploy({}, remind, null);
  original.append(source, 0, 1, 30);
  await original.pass(minuteMs);

  const copy = await (await laterApp(20 * 1_440 * minuteMs)).deploy({}, remind, null);
  copy.split();
  await restore(copy, await fileOf(original), { shards: ["main", "main~8"] });
  expect([copy.read(target), copy.keys("timer ").length]).toEqual([[0, 1], 1]);
  await copy.pass(11 * 1_440 * minuteMs);
  expect(copy.read(target)).toEqual([0, 1, 30]);
});

test("outputs and timers name their emitter, also in another shard and after a restore", async () => {
  const [source, target] = [nameIn("main", "in/"), nameIn("main~8", "in/")];
  const run = ({ json, emittedBy }: HandlerRecord, { emit, log }: HandlerContext): void => {
    emit("out", { json: `${json} by ${emittedBy}` });
    if (log === target) return;
    emit(target, { json: "output" });
    emit(target, { json: "timer" }, { delay: "1h" });
  };
  const original = await new HandlerApp().deploy({ allowLoops: true }, run, null);
  original.append(source, "append");
  await original.pass(minuteMs);

  const copy = await (await laterApp()).deploy({ allowLoops: true }, run, null);
  copy.split();
  await restore(copy, await fileOf(original), { shards: ["main", "main~8"] });
  copy.operate({ kind: "replay", log: target, at: 9, from: { seq: 0 }, emits: true }, "main~8");
  await copy.pass(60 * minuteMs);
  expect(copy.read()).toEqual(["append by null", "output by bill", "output by bill", "timer by bill"]);
});

test("a retried letter emits although its log has the same Raft index as before the restore", async () => {
  const [source, target] = [nameIn("main", "in/"), nameIn("main~8", "out")];
  const shards = ["main", "main~8"];
  const service = new Service();
  const [original, copy] = [new HandlerApp(), await laterApp()];
  for (const app of [original, copy]) {
    await app.deploy({ maxRetries: 0 }, service.failing(), target);
    app.split();
    await app.untilIdle();
  }
  const idIn = (app: HandlerApp) =>
    schema
      .names()
      .at(source)
      .get(storedMap(app.cluster.machine(app.leader()).database));
  // This entry stands for the control that begins the restore.
  original.operate({ kind: "resume", at: 1 });
  original.append(source, 1, 2);
  await original.untilIdle();
  original.do({ kind: "delete", name: source });
  // Epochs follow the Raft index, so the next output gets a higher one than any in the restored cluster.
  for (let at = 2; at < 50; at += 1) original.operate({ kind: "resume", at });
  service.isDown = false;
  original.operate({ kind: "redrive", ids: original.letters().slice(0, 1).map(letterId) });
  await original.untilIdle();

  await restore(copy, await fileOf(original, shards), { shards });
  expect(idIn(copy)).toBe(idIn(original));
  copy.redrive();
  await copy.untilIdle();
  expect([copy.read(target), copy.letters()]).toEqual([[1, 2], []]);
});

describe("state", () => {
  function run({ json }: HandlerRecord, context: HandlerContext): string {
    const { state } = context as HandlerContext & { state: { sum: number } };
    state.sum += Number(json);
    context.emit("out", { json: state.sum });
    return "x".repeat(5_000);
  }
  const options = { logs: "in/*", maxRetries: 0, state: { sum: 0 } };

  async function summing(app: HandlerApp): Promise<HandlerApp> {
    await app.deployAll([defineHandler("bill", options, { form: "record", run })]);
    return app;
  }

  /** A log with the calls 1, 2 and 4. */
  async function lived() {
    const original = await summing(new HandlerApp());
    for (const amount of ["1", "2", "4"]) {
      const value = new TextEncoder().encode(amount);
      const records = encodeRecords([{ format: "json", headers: [[CALL_HEADER, "bill"]], value }]);
      original.do(appendCommand("in/a", { count: 1, records }, { creates: "untyped" }));
      await original.untilIdle();
    }
    return original;
  }

  test("outlives a trim and a restore, and its results still expire", async () => {
    const original = await lived();
    original.do({ kind: "trim", name: "in/a", before: 3 });
    const copy = await summing(await laterApp());
    await restore(copy, await fileOf(original));
    expect(copy.keys("h:bill result ", "in/a")).toHaveLength(3);
    await copy.pass(26 * 60 * minuteMs);
    copy.append("in/a", 8);
    await copy.untilIdle();
    expect([copy.read(), copy.keys("h:bill result ", "in/a")]).toEqual([[1, 3, 7, 15], []]);
  });

  test("includes a record whose position had a dead letter before its log was restored", async () => {
    const app = await lived();
    const select = (contents: BackupContents) =>
      selectOneLog(contents, "in/a", "in/a") ?? selectAllLogs(contents);
    const steps = await stepsFrom(await fileOf(app), {}, select);
    app.append("in/a", "no number");
    await app.untilIdle();
    app.do({ kind: "delete", name: "in/a" });
    for (const step of steps) app.do(step);
    app.append("in/a", 8);
    await app.untilIdle();
    app.append("in/a", 16);
    await app.untilIdle();
    expect([app.read(), app.letters().length]).toEqual([[1, 3, 7, 15, 31], 1]);
  });

  test("comes with a copy of its log, while the handler runs", async () => {
    const original = await lived();
    const select = (contents: BackupContents) =>
      selectOneLog(contents, "in/a", "in/b") ?? selectAllLogs(contents);
    for (const step of await stepsFrom(await fileOf(original), {}, select)) {
      original.do(step);
      await original.untilIdle();
    }
    original.append("in/b", 8);
    await original.untilIdle();
    expect(original.read()).toEqual([1, 3, 7, 15]);
  });
});

describe("a log that is restored into its own cluster", () => {
  /** Takes a backup, and returns a function that replaces `in/a` with it. */
  async function backUpLog(app: HandlerApp): Promise<() => void> {
    const select = (contents: BackupContents) =>
      selectOneLog(contents, "in/a", "in/a") ?? selectAllLogs(contents);
    const steps = await stepsFrom(await fileOf(app), {}, select);
    return () => {
      app.do({ kind: "delete", name: "in/a" });
      for (const step of steps) app.do(step);
    };
  }

  test("gets the timers to itself that it had then, and no later one", async () => {
    const app = await new HandlerApp().deploy({}, ({ json, emittedBy }, { emit, log }) => {
      if (emittedBy === null) emit(log, { json: `end of ${json}` }, { delay: "30s" });
    });
    app.append("in/a", "first");
    await app.pass(1_000);
    const goBack = await backUpLog(app);
    app.append("in/a", "second");
    await app.pass(1_000);
    goBack();
    await app.untilIdle();
    expect([app.read("in/a"), app.status()?.timers]).toEqual([["first", "end of first"], 0]);
  });

  test("has no later dead letter for a record that it handles again", async () => {
    const app = await new Ledger().open();
    app.broken.add(1).add(2);
    await app.add(1);
    app.operate({ kind: "pause", at: app.now });
    await app.add(...range(0, 150).map(() => 2));
    const goBack = await backUpLog(app);
    app.operate({ kind: "resume", at: app.now });
    await app.untilIdle();
    app.broken.clear();
    goBack();
    app.redrive();
    await app.untilIdle();
    expect([app.state(), app.letters()]).toEqual([[301, 151], []]);
  });
});

test("a restore keeps the version of a record whose handler no leader has seen yet", async () => {
  const old = new HandlerApp({ nodes: 1 });
  old.ask({ ...doing(appending("in/a", [1])), schemas: [{ reader: "bill", version: 1, pattern: "in/*" }] });
  const file = await fileOf(old);
  for (const isDeployed of [false, true]) {
    const app = new HandlerApp({ nodes: 1 });
    if (isDeployed) await app.deploy();
    await restore(app, file);
    await app.deploy();
    await app.pass(1_000);
    expect(app.seqs).toEqual([]);
    await app.deploy({ version: 1 });
    await app.until(() => app.seqs.length === 1);
  }
});

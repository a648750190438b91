import { describe, expect, it } from "vitest";
import * as z from "zod";
import { RESULT_MEMORY_MS } from "../../../../src/handlers/rules/app-state.ts";
import { handlerKeys, sourceKeys } from "../../../../src/handlers/rules/keys.ts";
import { letterId } from "../../../../src/handlers/rules/letters.ts";
import { LAYER_PREFIX } from "../../../../src/log/limits.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { eagerStore } from "../../../simulation/scripted/world.ts";
import { nameIn, Service } from "../../../support/handlers/leader/handler-app.ts";
import { calling, Ledger, returned } from "../../../support/handlers/leader/ledger.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import { range } from "../../../support/range.ts";

const hourMs = 3_600_000;

const resultsOf = (app: Ledger) => app.keys(sourceKeys.results("bill", "in/a").prefix, "in/a");

describe("a log's state", () => {
  it("outlives a trim, compaction and its leader", async () => {
    const app = await new Ledger({ options: { store: eagerStore } }).open();
    for (const amount of [1, 2]) await app.add(amount);
    app.trim(2);
    await app.untilIdle();
    app.down.add("main/1");
    await app.until(() => app.ask({ kind: "read-index" }).kind === "read-index");
    await app.add(4);
    expect(app.state()).toEqual([7, 3]);
  });

  it("moves in a split with its results", async () => {
    const app = await new Ledger().open();
    const log = nameIn("main~8", "in/");
    await app.call(1, "first", log);
    app.split();
    await app.untilIdle();
    expect(await app.call(2, "second", log, "main~8")).toMatchObject(returned(3));
    expect(await app.call(1, "first", log, "main~8")).toMatchObject(returned(1));
    expect(app.state(log, "main~8")).toEqual([3, 2]);
    expect(() => app.state(log)).toThrow("moved");
  });

  it("ends with its log, even if a job is in flight", async () => {
    const app = await new Ledger().open();
    await app.add(1);
    app.ioMs = 500;
    await app.add(2);
    app.do({ kind: "delete", name: "in/a" });
    expect(() => app.state()).toThrow("log-not-found");
    app.do(createCommand("in/a"));
    await app.add(4);
    await app.untilIdle();
    expect(app.state()).toEqual([4, 3]);
  });

  it("renews no time to live", async () => {
    const app = await new Ledger().open();
    app.do(createCommand("in/a", { settings: { ...createCommand("").settings, ttlS: 20 } }));
    app.ioMs = 15_000;
    await app.add(1);
    await app.pass(16_000);
    expect(app.state()).toEqual([1, 1]);
    await app.pass(12_000);
    expect(() => app.state()).toThrow("log-not-found");
  });

  it("is not written again while it is unchanged", async () => {
    const app = await new Ledger().open();
    const { database } = app.cluster.machine(1);
    const version = () => sourceKeys.state("bill", "in/a").get(new MapReads(storedMap(database)))?.version;
    await app.add(1);
    const first = version();
    await app.add(0);
    expect(await app.call(0, "query")).toMatchObject(returned(1));
    expect([version(), app.state()]).toEqual([first, [1, 3]]);
    await app.add(1);
    expect(version()).not.toBe(first);
  });

  it("needs no entry of its own, and neither does a result", async () => {
    const app = await new Ledger().open();
    const { database } = app.cluster.machine(1);
    await app.call(1, "first");
    const view = new MapReads(storedMap(database));
    const keys = [
      handlerKeys.progress("bill"),
      sourceKeys.state("bill", "in/a"),
      sourceKeys.result("bill", "in/a", 0),
    ];
    const [index = 0, ...others] = keys.map((key) => key.get(view)?.version);
    expect(others).toEqual([index, index]);
  });

  it("keeps its position while the code has no state", async () => {
    const app = await new Ledger().open();
    await app.add(1);
    await app.deploy();
    await app.add(2);
    await app.untilIdle();
    expect([app.seqs, app.state()]).toEqual([[0], [1, 1]]);
    await app.open();
    await app.untilIdle();
    expect(app.state()).toEqual([3, 2]);
  });

  it("ignores a record that fails, and gets its retried dead letter on top", async () => {
    const app = await new Ledger().open();
    app.broken.add(2);
    await app.add(1, 2, 4);
    expect(app.state()).toEqual([5, 3]);
    app.broken.clear();
    app.redrive();
    await app.untilIdle();
    expect([app.state(), app.letters()]).toEqual([[7, 3], []]);
  });

  it("does not get the dead letter of an earlier log with its name", async () => {
    const app = await new Ledger().open();
    app.broken.add(2);
    await app.add(2);
    app.broken.clear();
    app.do({ kind: "delete", name: "in/a" });
    app.do(createCommand("in/a"));
    await app.add(4);
    app.redrive();
    await app.untilIdle();
    expect(app.state()).toEqual([4, 2]);
    expect(app.letters()[0]?.error).toContain("The log is deleted");
  });

  it("is deleted with its handler, so that a new one starts afresh", async () => {
    const app = await new Ledger().open();
    await app.call(1, "first");
    expect(app.keys(LAYER_PREFIX, "in/a")).toHaveLength(3);
    await app.deployAll([]);
    expect(app.operate({ kind: "delete" })).toMatchObject({ result: { isDone: true } });
    expect(app.keys(LAYER_PREFIX, "in/a")).toEqual([]);
    await app.open();
    await app.untilIdle();
    // Nobody knows any more whether the call has failed, and a resume does not ask for it.
    app.operate({ kind: "resume", at: app.now });
    await app.untilIdle();
    expect(app.state()).toEqual([null, 0]);
    app.replay("in/a", 0);
    await app.untilIdle();
    expect(app.state()).toEqual([1, 1]);
  });

  it("starts afresh in all logs if its handler comes back half deleted", async () => {
    const app = await new Ledger({ nodes: 1 }).open();
    app.fill(range(1, 210));
    await app.deployAll([]);
    expect(app.operate({ kind: "delete" })).toMatchObject({ result: { isDone: false } });
    expect([app.state("in/1"), app.state("in/99")]).toEqual([
      [null, 0],
      [null, 0],
    ]);
    app.factor = 2;
    await app.open();
    await app.untilIdle();
    expect([app.state("in/1"), app.state("in/99")]).toEqual([
      [2, 1],
      [198, 1],
    ]);
  });

  it("is never read at a position that a crash could take back", async () => {
    const app = await new Ledger().open();
    await app.add(1);
    app.factor = 0;
    await app.add(2);
    expect(app.state()).toEqual([1, 2]);
    app.factor = 1;
    app.restart();
    await app.pass(10_000);
    expect(app.state()).toEqual([1, 2]);
  });

  it("is not read at a leader that is cut off", async () => {
    const app = await new Ledger().open();
    await app.add(1);
    app.down.add("main/1");
    expect(app.askNode(1, { kind: "state", handler: "bill", name: "in/a" }).kind).toBe("failure");
  });
});

describe("a replay", () => {
  const refused = { reason: "replay-with-state" };

  it.each<[string, (app: Ledger) => unknown]>([
    ["the function would decide otherwise", (app) => Object.assign(app, { factor: 10 })],
    ["the schema has become stricter", (app) => app.open({ schema: z.int().max(500) })],
    ["a dismissed record would succeed", (app) => app.broken.clear()],
  ])("is refused, so the state stays although %s", async (_, change) => {
    const app = await new Ledger().open();
    app.broken.add(5_000);
    await app.add(1_000, -800, 5_000, 50);
    app.operate({ kind: "dismiss", ids: app.letters().map(letterId) });
    await change(app);
    const count = { kind: "count", log: null, from: { timestamp: 0 }, after: null } as const;
    expect([app.replay(), app.replay(null), app.operate(count)]).toMatchObject([refused, refused, refused]);
    await app.untilIdle();
    expect(app.state()).toEqual([250, 4]);
  });

  it("skips the record at which a log fails, and no other", async () => {
    const app = await new Ledger().open({ onFailure: "stop" });
    app.broken.add(2);
    await app.add(1, 2, 4);
    expect(app.status()).toMatchObject({ hasState: true, logs: [{ failure: { skipTo: 2 } }] });
    expect(app.replay("in/a", 3)).toMatchObject(refused);
    expect(app.replay("in/a", 2)).toMatchObject({ result: null });
    await app.untilIdle();
    expect(app.state()).toEqual([5, 3]);
    app.operate({ kind: "pause", at: app.now });
    await app.add(8);
    expect(app.replay("in/a", 4)).toMatchObject(refused);
  });

  it.each(["in/a", null])("of %s ends if the handler gains state", async (log) => {
    const app = await new Ledger().deploy();
    await app.add(1, 2);
    app.operate({ kind: "pause", at: app.now });
    expect(app.replay(log)).toMatchObject({ result: null });
    await app.open();
    app.operate({ kind: "resume", at: app.now });
    await app.add(4);
    await app.untilIdle();
    expect(app.state()).toEqual([4, 3]);
  });

  it("without state skips a call that failed days ago", async () => {
    const service = new Service();
    const app = await new Ledger().deploy({ maxRetries: 0 }, service.failing(2));
    await app.call(1, "first");
    expect(await app.call(2, "second")).toMatchObject({ status: "failed" });
    service.isDown = false;
    app.cluster.jumpClocks(100 * hourMs);
    await app.call(4, "third");
    app.replay();
    await app.untilIdle();
    expect([app.seqs, app.letters()]).toEqual([[0, 1, 2, 0, 2], []]);
    expect(await app.call(2, "second")).toMatchObject({ status: "failed" });
  });

  it.each([{}, { state: {} }])("does not multiply a repeating timer, with %j", async (options) => {
    const app = new Ledger();
    await app.deploy(options, (_, { emit, log }) => emit(log, { json: 0 }, { delay: "30d" }));
    await app.add(0);
    app.operate({ kind: "replay", log: null, from: { timestamp: 0 }, emits: true, at: app.now });
    await app.pass(5_000);
    expect(app.status()?.timers).toBe(1);
  });
});

describe("results", () => {
  it("are not stored for records that nobody waits for", async () => {
    const app = await new Ledger().open();
    await app.add(1, 2);
    expect([app.state(), resultsOf(app)]).toEqual([[3, 2], []]);
  });

  it("are kept for a day, and then expire", async () => {
    const app = await new Ledger().open();
    const expectAll = async () => {
      for (const at of range(0, 20)) expect(await app.call(1, `${at}`)).toMatchObject(returned(at + 1));
    };
    await expectAll();
    expect(resultsOf(app)).toHaveLength(20);
    app.cluster.jumpClocks(24 * hourMs);
    await expectAll();
    await app.untilIdle();
    app.restart();
    app.cluster.jumpClocks(2 * hourMs);
    await app.add(1);
    expect(resultsOf(app)).toEqual([]);
    for (const id of ["0", "19"]) expect(await app.call(1, id)).toEqual({ status: "gone" });
    expect(app.state()).toEqual([21, 21]);
  });

  it("wait for a cycle that writes anyway when they expire", async () => {
    const app = await new Ledger().open();
    await app.call(1, "first");
    app.cluster.jumpClocks(RESULT_MEMORY_MS - 1_000);
    app.ioMs = 1_900;
    await app.add(1);
    await app.pass(1_600);
    expect(resultsOf(app)).toHaveLength(1);
    await app.pass(600);
    expect(resultsOf(app)).toEqual([]);
  });

  it("that are overdue all go, although few cycles write", async () => {
    const app = await new Ledger({ nodes: 1 }).open();
    for (const ids of [range(0, 400), range(400, 800)]) {
      const answers = ids.map((at) => app.cluster.send(1, calling("in/a", 1, `${at}`, 0)));
      await app.until(() => answers.every(({ length }) => length > 0));
    }
    await app.untilIdle();
    expect(resultsOf(app)).toHaveLength(800);
    app.cluster.jumpClocks(27 * hourMs);
    await app.add(1);
    await app.untilIdle();
    expect(resultsOf(app)).toEqual([]);
  });

  it("of failed calls expire once their records are trimmed", async () => {
    const app = await new Ledger().open();
    app.broken.add(2);
    await app.add(1);
    await app.call(2, "failing");
    app.cluster.jumpClocks(26 * hourMs);
    await app.add(1);
    expect(resultsOf(app)).toHaveLength(1);
    app.trim(2);
    app.cluster.jumpClocks(27 * hourMs);
    await app.add(1);
    expect(resultsOf(app)).toEqual([]);
  });
});

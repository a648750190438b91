import { describe, expect, it } from "vitest";
import { reportedHandlers } from "../../../../src/handlers/wire/envelope.ts";
import { HandlerApp, Service } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";

const earliest = { timestamp: 0 };

async function handled(): Promise<HandlerApp> {
  const app = await new HandlerApp().deploy();
  app.append("in/a", 0, 1, 2);
  await app.untilIdle();
  app.calls.length = 0;
  return app;
}

describe.each([
  ["all logs", null],
  ["one log", "in/a"],
])("a replay of %s", (_, log) => {
  const replay = (at: number, emits: boolean) =>
    ({ kind: "replay", log, from: earliest, at, emits }) as const;

  it("says how many records it repeats, and only new records emit", async () => {
    const app = await handled();
    app.operate({ kind: "pause", at: app.now });
    app.append("in/a", 3);
    const count = app.operate({ kind: "count", log, from: earliest, after: null });
    expect(count).toMatchObject({ result: { logs: 1, records: 3, next: null } });
    app.operate(replay(app.now + 1, false));
    app.operate({ kind: "resume", at: app.now + 2 });
    await app.untilIdle();
    expect(app.seqs).toEqual([0, 1, 2, 3]);
    expect(app.read()).toEqual([0, 1, 2, 3]);
  });

  it("emits again if asked, once, although the request is repeated and all nodes restart", async () => {
    const app = await handled();
    const request = replay(app.now, true);
    for (let sent = 0; sent < 2; sent += 1) {
      app.operate(request);
      app.restart();
      await app.untilIdle();
      expect(app.read()).toEqual([0, 1, 2, 0, 1, 2]);
    }
  });

  it("during a call loses neither that call's outputs nor itself", async () => {
    const app = await handled();
    app.append("in/a", 3);
    app.operate(replay(app.now, false));
    await app.untilIdle();
    expect(app.seqs).toEqual([3, 0, 1, 2, 3]);
    expect(app.read()).toEqual([0, 1, 2, 3]);
  });

  it("is refused if a later request came first", async () => {
    const app = await handled();
    app.operate({ kind: "resume", at: app.now });
    expect(app.operate(replay(app.now - 1, true))).toMatchObject({ reason: "overtaken" });
    await app.untilIdle();
    expect(app.calls).toEqual([]);
  });
});

it.each([null, "in/a"])("a second replay is refused until that of %s has ended", async (first) => {
  const app = await new HandlerApp().deploy({}, () => app.io(100));
  app.append("in/a", ...range(0, 52));
  await app.untilIdle();
  app.operate({ kind: "replay", log: first, from: earliest, at: app.now, emits: false });
  await app.pass(1_000);
  const lastTwo = { log: "in/a", from: { seq: 50 } };
  for (const second of [lastTwo, { log: null, from: earliest }]) {
    const refused = { reason: "replay-in-progress" };
    expect(app.operate({ kind: "count", ...second, after: null })).toMatchObject(refused);
    expect(app.operate({ kind: "replay", ...second, at: app.now, emits: true })).toMatchObject(refused);
  }
  await app.untilIdle();
  app.operate({ kind: "replay", ...lastTwo, at: app.now, emits: true });
  await app.untilIdle();
  expect(app.read()).toEqual([...range(0, 52), 50, 51]);
  expect(app.calls).toHaveLength(52 + 52 + 2);
});

it("a replay of all logs does not reach logs that the pattern gains later", async () => {
  const app = new HandlerApp();
  app.append("in/deep/a", "before the handler");
  await app.pass(120_000);
  await app.deploy({ from: "tail" });
  app.operate({ kind: "replay", log: null, from: earliest, at: app.now, emits: true });
  await app.deploy({ logs: "in/**" });
  app.append("in/deep/a", "new");
  await app.untilIdle();
  expect(app.read()).toEqual(["new"]);
});

it("a replay from the next record moves a stopped log past its bad one", async () => {
  const app = await new HandlerApp().deploy(
    { onFailure: "stop", maxRetries: 0 },
    new Service().failing("bad"),
  );
  app.append("in/a", "bad", 1);
  await app.untilIdle();
  app.operate({ kind: "replay", log: "in/a", from: { seq: 1 }, at: app.now, emits: false });
  await app.untilIdle();
  expect(app.read()).toEqual([1]);
});

it.each([
  ["pause", "resume", [3]],
  ["resume", "pause", []],
] as const)("a late %s does not undo a %s", async (late, newer, seqs) => {
  const app = await handled();
  app.operate({ kind: newer, at: app.now });
  expect(app.operate({ kind: late, at: app.now - 1 })).toMatchObject({ reason: "overtaken" });
  app.append("in/a", 3);
  await app.untilIdle();
  expect(app.seqs).toEqual(seqs);
});

describe("a handler that is removed from the code", () => {
  async function removed(): Promise<HandlerApp> {
    const app = await new HandlerApp().deploy({ maxRetries: 0 }, new Service().failing("bad"));
    app.append("in/a", 0, "bad");
    expect(app.operate({ kind: "delete" })).toMatchObject({ reason: "handler-in-use" });
    await app.deployAll([]);
    app.append("in/a", 2);
    await app.untilIdle();
    return app;
  }

  it("keeps its state, and goes on when it is back", async () => {
    const app = await removed();
    expect(app.status()).toMatchObject({ name: "bill", pattern: null, openLetters: 1 });
    await app.deploy();
    expect(app.read()).toEqual([0, 2]);
  });

  it("can be deleted. A new one of its name begins anew, and its outputs count as no repeats", async () => {
    const app = await removed();
    expect(app.operate({ kind: "delete" })).toMatchObject({ result: { isDone: true } });
    expect(reportedHandlers(app.cluster.node("main/1").report())).toEqual([]);
    expect(app.operate({ kind: "describe" })).toMatchObject({ reason: "handler-not-found" });
    await app.deploy();
    expect(app.read()).toEqual([0, 0, "bad", 2]);
    expect(app.letters()).toEqual([]);
  });
});

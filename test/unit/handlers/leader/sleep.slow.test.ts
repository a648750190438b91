import { describe, expect, it } from "vitest";
import { runnerPoolsByPlan } from "../../../../src/protocol/platform/node-options.ts";
import { HandlerApp, minuteMs, Service } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";

describe("without any request,", () => {
  it("a due retry happens although the leader is lost, and the old leader makes no call", async () => {
    const service = new Service();
    const app = await new HandlerApp().deploy({ retryDelay: "1m" }, service.failing());
    app.append("in/a", 0);
    await app.pass(10_000);
    const retryAt = app.status()?.logs[0]?.failure?.retryAt ?? 0;
    app.down.add("main/1");
    app.restart();
    service.isDown = false;
    await app.pass(2 * minuteMs);
    const [first, second] = app.calls;
    expect(app.seqs).toEqual([0, 0]);
    expect(second?.id).toBe(first?.id);
    expect(second?.at).toBeGreaterThanOrEqual(retryAt);
    expect(second?.at).toBeLessThan(retryAt + 5_000);
    expect(app.read()).toEqual([0]);
  });

  it.each([1, 3])(
    "a record is handled if all %i nodes restart right after its acknowledgement",
    async (nodes) => {
      const app = await new HandlerApp({ nodes }).deploy();
      await app.untilIdle();
      app.append("in/a", 0);
      // The messages in flight are lost too, so only an alarm can start a node.
      app.down.add("main/1");
      app.restart();
      await app.pass(10);
      app.down.clear();
      await app.untilIdle();
      expect(app.status()).toMatchObject({ lag: 0, isComplete: true });
      expect(app.read()).toEqual([0]);
    },
  );

  it.each<[string, (app: HandlerApp) => void]>([
    ["is lost", (app) => app.down.add("main/1")],
    ["restarts", (app) => app.cluster.restart("main/1")],
  ])("a long call is made again if the sleeping leader %s", async (_, fault) => {
    const app = new HandlerApp();
    await app.deploy({}, () => app.calls.length === 1 && app.io(50_000));
    app.append("in/a", 0);
    await app.pass(10_000);
    fault(app);
    await app.pass(2 * minuteMs);
    expect(app.seqs).toEqual([0, 0]);
    expect(app.read()).toEqual([0]);
  });

  it.each([1, 3])("%i nodes work off more batches than one invocation may make calls", async (nodes) => {
    const app = await new HandlerApp({ nodes, options: { pool: runnerPoolsByPlan.free } }).deploy(
      { maxBatchSize: 1 },
      () => {},
      null,
    );
    await app.untilIdle();
    app.append("in/a", ...range(0, 250));
    await app.pass(10);
    expect(app.calls).toHaveLength(200);
    await app.untilIdle();
    expect(app.seqs).toEqual(range(0, 250));
  });
});

describe("after a mere request for the status,", () => {
  it("a new handler, and then its new pattern, find the records of a sleeping shard", async () => {
    const app = new HandlerApp();
    app.append("in/a", "first");
    app.append("in/a/deep", "second");
    await app.deploy();
    await app.untilIdle();
    expect(app.calls).toMatchObject([{ log: "in/a" }]);
    await app.deploy({ logs: "in/**" });
    await app.untilIdle();
    expect(app.calls).toMatchObject([{ log: "in/a" }, { log: "in/a/deep" }]);
  });

  it.each([1, 3])("an overdue retry happens although all %i nodes have lost their alarms", async (nodes) => {
    const service = new Service();
    const app = await new HandlerApp({ nodes }).deploy({ retryDelay: "1m" }, service.failing());
    app.append("in/a", 0);
    await app.pass(10_000);
    app.restart();
    for (const { alarm } of app.cluster.machines) alarm.clear();
    service.isDown = false;
    await app.pass(10 * minuteMs);
    expect(app.seqs).toEqual([0]);
    for (const machine of app.cluster.machines) machine.load().keepAlarm();
    await app.pass(15_000);
    expect(app.read()).toEqual([0]);
  });

  it("a retry is not put off by a clock that is set back", async () => {
    const app = await new HandlerApp().deploy({ retryDelay: "20s" }, new Service().failing());
    app.cluster.jumpClocks(60 * minuteMs);
    app.append("in/a", 0);
    await app.pass(5_000);
    app.cluster.jumpClocks(-60 * minuteMs);
    app.cluster.node("main/1").keepAlarm();
    await app.pass(25_000);
    expect(app.seqs).toEqual([0, 0]);
  });
});

describe("nodes send no message", () => {
  async function messagesWhileWaiting(app: HandlerApp): Promise<number> {
    app.append("in/a", 0);
    await app.pass(5_000);
    app.messages = 0;
    await app.pass(35_000);
    return app.messages;
  }

  it("during a long call", async () => {
    const app = new HandlerApp();
    await app.deploy({}, () => app.io(45_000));
    expect(await messagesWhileWaiting(app)).toBe(0);
    await app.pass(5_100);
    expect(app.status()?.lag).toBe(0);
    expect(app.seqs).toEqual([0]);
  });

  it("during a backoff", async () => {
    const app = await new HandlerApp().deploy({ retryDelay: "1m" }, new Service().failing());
    expect(await messagesWhileWaiting(app)).toBe(0);
    expect(app.seqs).toEqual([0]);
  });

  it("and have no alarm once all is handled, even after an eviction and a look at the status", async () => {
    const app = await new HandlerApp().deploy();
    expect(await messagesWhileWaiting(app)).toBe(0);
    app.restart();
    expect(app.status()).toMatchObject({ lag: 0, isComplete: true });
    expect([1, 2, 3].map((id) => app.cluster.machine(`main/${id}`).alarm.at)).toEqual([null, null, null]);
    await app.pass(5_000);
    expect(app.messages).toBe(0);
  });
});

it("a sleeping leader has an event often enough to stay in memory during a call of 170 s", async () => {
  const app = new HandlerApp();
  await app.deploy({ timeout: "3m" }, () => app.io(170_000));
  app.append("in/a", 0);
  for (let seconds = 0; seconds < 160; seconds += 20) {
    await app.pass(20_000);
    expect(app.cluster.machine("main/1").alarm.at ?? Infinity).toBeLessThan(app.now + 35_000);
  }
  await app.untilIdle();
  expect([app.seqs, app.read()]).toEqual([[0], [0]]);
});

it("an evicted leader still reports the work that waits", async () => {
  const app = await new HandlerApp().deploy({ retryDelay: "1m" }, new Service().failing());
  app.append("in/a", 0, 1);
  await app.pass(5_000);
  app.restart();
  expect(app.status()).toMatchObject({ lag: 2, failingLogs: 1, isComplete: true });
});

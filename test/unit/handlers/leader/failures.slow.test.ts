import { describe, expect, it } from "vitest";
import * as z from "zod";
import { CRASHED } from "../../../../src/handlers/rules/results.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { RetryAfterError } from "../../../../src/handlers/runner/errors.ts";
import { Random } from "../../../simulation/world/random.ts";
import { HandlerApp, minuteMs, Service } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";

describe("a failure", () => {
  it("of 30 seconds in 200 logs shows while it lasts, and leaves no dead letter", async () => {
    const service = new Service();
    const app = await new HandlerApp({ nodes: 1 }).deploy({}, service.failing());
    app.fill(range(0, 200));
    await app.pass(30_000);
    expect(app.status()).toMatchObject({ failingLogs: 200, lag: 200, openLetters: 0 });
    service.isDown = false;
    await app.untilIdle();
    expect(app.read().toSorted()).toEqual(range(0, 200).sort());
    expect(app.status()).toMatchObject({ failingLogs: 0, lag: 0, openLetters: 0, waitingSince: null });
  });

  it("is retried for about a quarter of an hour, and repeats no record before it", async () => {
    const app = await new HandlerApp().deploy({}, new Service().failing("bad"));
    const beganAt = app.now;
    app.append("in/a", "before", "bad", "after");
    await app.untilIdle(20 * minuteMs);
    expect(app.now - beganAt).toBeGreaterThan(11 * minuteMs);
    expect(app.seqs).toEqual([0, ...Array(21).fill(1), 2]);
    expect(app.read()).toEqual(["before", "after"]);
    expect(app.letters()).toMatchObject([{ log: "in/a", seq: 1, attempts: 21 }]);
  });

  it("of the schema costs the next record no pause", async () => {
    const app = await new HandlerApp().deploy({ schema: z.object({ price: z.number() }) });
    app.append("in/a", ...Array(10).fill({}), { price: 1 }, ...Array(40).fill({}), { price: 2 });
    await app.pass(50);
    expect(app.read()).toEqual([{ price: 1 }, { price: 2 }]);
    expect(app.letters().map(({ seq }) => seq)).toEqual([...range(0, 10), ...range(11, 51)]);
  });

  it("waits as long as its error asks, whatever is appended or restarted meanwhile", async () => {
    const app = await new HandlerApp().deploy({}, ({ seq }, { attempts }) => {
      if (seq === 0 && attempts === 1) throw new RetryAfterError("429", "30s");
    });
    app.append("in/a", 0);
    await app.pass(5_000);
    app.append("in/a", 1);
    app.restart();
    await app.pass(24_900);
    expect(app.seqs).toEqual([0]);
    await app.pass(700);
    expect(app.seqs).toEqual([0, 0, 1]);
  });

  it("with onFailure stop holds only its own log, without an alarm, until a resume", async () => {
    const service = new Service();
    const app = await new HandlerApp().deploy({ onFailure: "stop", maxRetries: 1 }, service.failing("bad"));
    app.append("in/a", "bad", "next");
    await app.untilIdle();
    service.isDown = false;
    app.append("in/b", "other");
    app.restart();
    await app.untilIdle();
    expect(app.read()).toEqual(["other"]);
    expect(app.status()).toMatchObject({ stoppedLogs: 1, lag: 2, openLetters: 0 });
    app.operate({ kind: "resume", at: app.now });
    await app.untilIdle();
    expect(app.read()).toEqual(["other", "bad", "next"]);
  });

  it("of a runner with another version counts against no record", async () => {
    const app = await new HandlerApp().deploy({ maxRetries: 0 });
    app.runnerFault = { kind: "unavailable", error: "another version" };
    app.append("in/a", 0);
    await app.pass(minuteMs);
    expect(app.status()?.logs).toMatchObject([{ failure: { error: "another version", attempts: 0 } }]);
    app.runnerFault = null;
    await app.untilIdle();
    expect(app.read()).toEqual([0]);
  });
});

describe("a record that restarts the leader at each call", () => {
  it.each([1, 3])("ends as a dead letter, and its neighbors don't (%i nodes)", async (nodes) => {
    const app = new HandlerApp({ nodes });
    await app.deploy({}, ({ json }) => json === "bomb" && app.restart());
    app.append("in/a", 0, 1, "bomb", 3);
    await app.untilIdle(20 * minuteMs);
    expect(app.read()).toEqual([0, 1, 3]);
    expect(app.letters()).toMatchObject([{ seq: 2, error: CRASHED, attempts: 21 }]);

    app.redrive();
    await app.untilIdle(5 * minuteMs);
    expect(app.letters()).toMatchObject([{ seq: 2, error: CRASHED, attempts: 22 }]);
  });

  it("does not take down the slow records of other logs, even without retries", async () => {
    const app = new HandlerApp();
    const random = new Random(1);
    for (const id of [1, 2, 3]) app.cluster.machine(`main/${id}`).random = () => random.float();
    await app.deploy({ maxRetries: 0 }, ({ json }) => (json === 0 ? app.restart() : app.io(300)));
    app.fill(range(0, 10));
    await app.untilIdle(10 * minuteMs);
    expect(app.letters().map(({ log }) => log)).toEqual(["in/0"]);
    expect(app.read().toSorted()).toEqual(range(1, 10));
  });
});

describe("a batch", () => {
  async function deployBatches(
    app: HandlerApp,
    run: (values: readonly unknown[]) => void,
    maxRetries = 0,
  ): Promise<void> {
    const summarize = (records: readonly HandlerRecord[], { emit }: HandlerContext): void => {
      const values = records.map(({ json }) => json);
      emit("out", { json: values });
      run(values);
    };
    await app.deployAll([
      defineHandler("bill", { logs: "in/*", maxRetries }, { form: "batch", run: summarize }),
    ]);
  }

  it("that comes back longer after a restart has one output, which covers all of its records", async () => {
    const app = new HandlerApp();
    await deployBatches(app, ({ length }) => {
      if (length > 2) return;
      app.append("in/a", 2, 3);
      app.restart();
    });
    app.append("in/a", 0, 1);
    await app.untilIdle();
    expect(app.read()).toEqual([[0, 1, 2, 3]]);
  });

  it("that fails once comes again as a whole", async () => {
    const app = new HandlerApp();
    const sizes: number[] = [];
    const failOnce = ({ length }: readonly unknown[]): void => {
      if (sizes.push(length) === 1) throw new Error("503");
    };
    await deployBatches(app, failOnce, 20);
    app.append("in/a", ...range(0, 100));
    await app.untilIdle();
    expect(sizes).toEqual([100, 100]);
  });

  it("that keeps failing is halved, so only its bad record is given up", async () => {
    const app = new HandlerApp();
    await deployBatches(app, (values) => {
      if (values.includes("bad")) throw new Error("no");
    });
    app.append("in/a", 0, "bad", 2);
    app.append("in/a", 3, 4);
    await app.untilIdle();
    expect(app.read()).toEqual([[0], [2, 3, 4]]);
    expect(app.letters()).toMatchObject([{ seq: 1 }]);
  });
});

describe("a new record does not wait", () => {
  it("behind another tenant's 100 slow records in each of 24 logs", async () => {
    const app = new HandlerApp();
    await app.deploy({ logs: "t/*/orders/*" }, () => app.io(80));
    const beganAt = app.now;
    for (const at of range(0, 24)) app.append(`t/big/orders/${at}`, ...range(0, 100));
    app.cluster.network.latencyMs = 30;
    await app.pass(2_000);
    app.append("t/small/orders/0", "mine");
    await app.pass(700);
    expect(app.read()).toContain("mine");
    expect(app.status()?.lag).toBeGreaterThan(1_000);
    expect(app.status()?.waitingSince).toBe(beganAt);
  });

  it("behind retries that hang", async () => {
    const app = new HandlerApp();
    await app.deploy({}, async ({ json }, { attempts }) => {
      if (json === "mine") return;
      if (attempts === 1) throw new Error("503");
      await app.io(minuteMs);
    });
    app.fill(range(0, 20));
    await app.pass(10_000);
    app.append("in/new", "mine");
    await app.pass(50);
    expect(app.read()).toEqual(["mine"]);
  });
});

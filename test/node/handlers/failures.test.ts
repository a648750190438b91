import { describe, expect, it } from "vitest";
import * as z from "zod";
import { CRASHED } from "../../../src/core/handlers/results.ts";
import { define, type HandlerContext, type HandlerRecord } from "../../../src/runner/definition.ts";
import { RetryAfterError } from "../../../src/runner/errors.ts";
import { range } from "../../core/handlers/records.ts";
import { Random } from "../../simulation/world/random.ts";
import { minuteMs, Scene, Service } from "./scene.ts";

describe("a failure", () => {
  it("of 30 seconds in 200 logs shows while it lasts, and leaves no dead letter", async () => {
    const service = new Service();
    const scene = await new Scene({ nodes: 1 }).deploy({}, service.failing());
    scene.fill(range(0, 200));
    await scene.pass(30_000);
    expect(scene.status()).toMatchObject({ failingLogs: 200, lag: 200, openLetters: 0 });
    service.isDown = false;
    await scene.untilIdle();
    expect(scene.read().toSorted()).toEqual(range(0, 200).sort());
    expect(scene.status()).toMatchObject({ failingLogs: 0, lag: 0, openLetters: 0, waitingSince: null });
  });

  it("is retried for about a quarter of an hour, and repeats no record before it", async () => {
    const scene = await new Scene().deploy({}, new Service().failing("bad"));
    const beganAt = scene.now;
    scene.append("in/a", "before", "bad", "after");
    await scene.untilIdle(20 * minuteMs);
    expect(scene.now - beganAt).toBeGreaterThan(11 * minuteMs);
    expect(scene.seqs).toEqual([0, ...Array(21).fill(1), 2]);
    expect(scene.read()).toEqual(["before", "after"]);
    expect(scene.letters()).toMatchObject([{ log: "in/a", seq: 1, attempts: 21 }]);
  });

  it("of the schema costs the next record no pause", async () => {
    const scene = await new Scene().deploy({ schema: z.object({ price: z.number() }) });
    scene.append("in/a", ...Array(10).fill({}), { price: 1 }, ...Array(40).fill({}), { price: 2 });
    await scene.pass(50);
    expect(scene.read()).toEqual([{ price: 1 }, { price: 2 }]);
    expect(scene.letters().map(({ seq }) => seq)).toEqual([...range(0, 10), ...range(11, 51)]);
  });

  it("waits as long as its error asks, whatever is appended or restarted meanwhile", async () => {
    const scene = await new Scene().deploy({}, ({ seq }, { attempts }) => {
      if (seq === 0 && attempts === 1) throw new RetryAfterError("429", "30s");
    });
    scene.append("in/a", 0);
    await scene.pass(5_000);
    scene.append("in/a", 1);
    scene.restart();
    await scene.pass(24_900);
    expect(scene.seqs).toEqual([0]);
    await scene.pass(700);
    expect(scene.seqs).toEqual([0, 0, 1]);
  });

  it("with onFailure stop holds only its own log, without an alarm, until a resume", async () => {
    const service = new Service();
    const scene = await new Scene().deploy({ onFailure: "stop", maxRetries: 1 }, service.failing("bad"));
    scene.append("in/a", "bad", "next");
    await scene.untilIdle();
    service.isDown = false;
    scene.append("in/b", "other");
    scene.restart();
    await scene.untilIdle();
    expect(scene.read()).toEqual(["other"]);
    expect(scene.status()).toMatchObject({ stoppedLogs: 1, lag: 2, openLetters: 0 });
    scene.operate({ kind: "resume", at: scene.now });
    await scene.untilIdle();
    expect(scene.read()).toEqual(["other", "bad", "next"]);
  });

  it("of a runner with another version counts against no record", async () => {
    const scene = await new Scene().deploy({ maxRetries: 0 });
    scene.runnerFault = { kind: "unavailable", error: "another version" };
    scene.append("in/a", 0);
    await scene.pass(minuteMs);
    expect(scene.status()?.logs).toMatchObject([{ failure: { error: "another version", attempts: 0 } }]);
    scene.runnerFault = null;
    await scene.untilIdle();
    expect(scene.read()).toEqual([0]);
  });
});

describe("a record that restarts the leader at each call", () => {
  it.each([1, 3])("ends as a dead letter, and its neighbors don't (%i nodes)", async (nodes) => {
    const scene = new Scene({ nodes });
    await scene.deploy({}, ({ json }) => json === "bomb" && scene.restart());
    scene.append("in/a", 0, 1, "bomb", 3);
    await scene.untilIdle(20 * minuteMs);
    expect(scene.read()).toEqual([0, 1, 3]);
    expect(scene.letters()).toMatchObject([{ seq: 2, error: CRASHED, attempts: 21 }]);

    scene.redrive();
    await scene.untilIdle(5 * minuteMs);
    expect(scene.letters()).toMatchObject([{ seq: 2, error: CRASHED, attempts: 22 }]);
  });

  it("does not take down the slow records of other logs, even without retries", async () => {
    const scene = new Scene();
    const random = new Random(1);
    for (const id of [1, 2, 3]) scene.cluster.machine(`main/${id}`).random = () => random.float();
    await scene.deploy({ maxRetries: 0 }, ({ json }) => (json === 0 ? scene.restart() : scene.io(300)));
    scene.fill(range(0, 10));
    await scene.untilIdle(10 * minuteMs);
    expect(scene.letters().map(({ log }) => log)).toEqual(["in/0"]);
    expect(scene.read().toSorted()).toEqual(range(1, 10));
  });
});

describe("a batch", () => {
  async function deployBatches(scene: Scene, run: (values: readonly unknown[]) => void): Promise<void> {
    const summarize = (records: readonly HandlerRecord[], { emit }: HandlerContext): void => {
      const values = records.map(({ json }) => json);
      emit("out", { json: values });
      run(values);
    };
    await scene.deployAll([
      define("bill", { logs: "in/*", maxRetries: 0 }, { form: "batch", run: summarize }),
    ]);
  }

  it("that comes back longer after a restart has one output, which covers all of its records", async () => {
    const scene = new Scene();
    await deployBatches(scene, ({ length }) => {
      if (length > 2) return;
      scene.append("in/a", 2, 3);
      scene.restart();
    });
    scene.append("in/a", 0, 1);
    await scene.untilIdle();
    expect(scene.read()).toEqual([[0, 1, 2, 3]]);
  });

  it("that fails comes again one by one, so only its bad record is given up", async () => {
    const scene = new Scene();
    await deployBatches(scene, (values) => {
      if (values.includes("bad")) throw new Error("no");
    });
    scene.append("in/a", 0, "bad", 2);
    scene.append("in/a", 3, 4);
    await scene.untilIdle();
    expect(scene.read()).toEqual([[0], [2], [3, 4]]);
    expect(scene.letters()).toMatchObject([{ seq: 1 }]);
  });
});

describe("a new record does not wait", () => {
  it("behind another tenant's 100 slow records in each of 24 logs", async () => {
    const scene = new Scene();
    await scene.deploy({ logs: "t/*/orders/*" }, () => scene.io(80));
    const beganAt = scene.now;
    for (const at of range(0, 24)) scene.append(`t/big/orders/${at}`, ...range(0, 100));
    scene.cluster.network.latencyMs = 30;
    await scene.pass(2_000);
    scene.append("t/small/orders/0", "mine");
    await scene.pass(700);
    expect(scene.read()).toContain("mine");
    expect(scene.status()?.lag).toBeGreaterThan(2_000);
    expect(scene.status()?.waitingSince).toBe(beganAt);
  });

  it("behind retries that hang", async () => {
    const scene = new Scene();
    await scene.deploy({}, async ({ json }, { attempts }) => {
      if (json === "mine") return;
      if (attempts === 1) throw new Error("503");
      await scene.io(minuteMs);
    });
    scene.fill(range(0, 20));
    await scene.pass(10_000);
    scene.append("in/new", "mine");
    await scene.pass(50);
    expect(scene.read()).toEqual(["mine"]);
  });
});

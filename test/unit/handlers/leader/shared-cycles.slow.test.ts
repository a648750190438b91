import { describe, expect, it, vi } from "vitest";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import { Random } from "../../../simulation/world/random.ts";
import { appending, HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { calling, Ledger, returned } from "../../../support/handlers/leader/ledger.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

function makeBusy(app: HandlerApp): void {
  for (const at of range(0, 10)) app.append("other", at);
}

it("an output does not wait on a quiet shard", async () => {
  const app = await new HandlerApp().deploy();
  app.append("in/a", 0);
  await app.pass(10);
  expect(app.read()).toEqual([0]);
});

describe("on a busy shard,", () => {
  it("an output waits for the next append, or for 250 ms", async () => {
    const app = await new HandlerApp().deploy();
    makeBusy(app);
    app.append("in/a", 0);
    await app.pass(100);
    expect(app.read()).toEqual([]);
    app.append("in/b", 1);
    await app.pass(240);
    expect(app.read()).toEqual([0]);
    await app.pass(15);
    expect(app.read()).toEqual([0, 1]);
  });

  it("only the last job of a backlog waits", async () => {
    const app = await new HandlerApp().deploy({ maxBatchSize: 1 });
    makeBusy(app);
    app.append("in/a", ...range(0, 20));
    await app.pass(50);
    expect(app.read()).toEqual(range(0, 19));
  });

  it("a backlog of many logs does not wait", async () => {
    const app = await new HandlerApp().deploy({ logs: "in/*/*", maxConcurrency: 2 });
    makeBusy(app);
    app.ask({ kind: "commands", commands: range(0, 50).map((at) => appending(`in/ann/${at}`, [at])) });
    await app.pass(50);
    expect(app.calls).toHaveLength(50);
  });

  it("a call is as fast as on a quiet one, also right behind a plain record", async () => {
    const timeOfCall = async (isBusy: boolean): Promise<number> => {
      const app = await new Ledger().open();
      if (isBusy) makeBusy(app);
      app.ioMs = 10;
      app.append("in/a", 1);
      app.cluster.network.latencyMs = 40;
      const { now } = app;
      expect(await app.outcomeIn(app.cluster.send("main/1", calling("in/a", 2, "id")))).toMatchObject(
        returned(3),
      );
      return app.now - now;
    };
    expect(await timeOfCall(true)).toBe(await timeOfCall(false));
  });

  it("ten orders a second with two handlers take less than 1.3 writes each", async () => {
    const app = new HandlerApp();
    await app.deployAll([
      defineHandler(
        "bill",
        { logs: "in/*" },
        { form: "record", run: ({ json }, { emit }) => emit("out", { json }) },
      ),
      defineHandler("notify", { logs: "in/*" }, { form: "record", run: () => app.io(200) }),
    ]);
    app.cluster.network.latencyMs = 35;
    const random = new Random(1);
    const writes = vi.spyOn(app.cluster.machine("main/1").storage, "write");
    const orders = 300;
    for (const order of range(0, orders)) {
      app.cluster.send("main/1", doing(appending(`in/${order % 50}`, [order])));
      await app.pass(Math.ceil(-100 * Math.log(1 - random.float())));
    }
    await app.untilIdle();
    expect(app.read()).toHaveLength(orders);
    expect(writes.mock.calls.length / orders).toBeGreaterThan(1);
    expect(writes.mock.calls.length / orders).toBeLessThan(1.3);
  });
});

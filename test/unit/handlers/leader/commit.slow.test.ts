import { expect, it, vi } from "vitest";
import { Transactions } from "../../../../src/node/transactions.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";

it.each(range(1, 4))(
  "an output and a state are stored once if the leader is lost after write %d of a follower",
  async (writes) => {
    // Each message carries a single entry, unless a transaction keeps several together.
    const app = new HandlerApp({ options: { appendBytesMax: 1, inflightMax: 1 } });
    await app.deploy(
      { state: { sum: 0 } } as object,
      async ({ json }, context) => {
        const state = context.state as { sum: number };
        await app.io(50);
        state.sum += Number(json);
        context.emit("out", { json: state.sum });
      },
      null,
    );
    app.append("in/a", 1);
    await app.until(() => app.calls.length === 1);
    await app.pass(20);
    const write = vi.spyOn(app.cluster.machine("main/2").storage, "write");
    await app.until(() => write.mock.calls.length >= writes || app.cluster.node(2).status()?.asleep === true);
    app.down.add("main/1");
    await app.pass(10_000);

    app.append("in/a", 10);
    await app.pass(10_000);
    expect(app.read()).toEqual([1, 11]);
  },
);

it("cancelled timers count towards the size of a transaction", async () => {
  const app = new HandlerApp({ nodes: 1 });
  const names = range(0, 32).map(String);
  await app.deploy(
    { state: {} } as object,
    ({ json }, { setTimer, cancelTimer }) => {
      for (const name of names)
        if (json === "set") setTimer(name, { json: 0 }, { delay: "1h" });
        else cancelTimer(name);
    },
    null,
  );
  const logs = range(0, 64).map((at) => `in/${at}`);
  for (const log of logs) app.append(log, "set");
  await app.pass(10_000);
  expect(app.status()?.timers).toBe(logs.length * names.length);
  app.operate({ kind: "pause", at: app.now });
  for (const log of logs) app.append(log, "cancel");

  const sizes: number[] = [];
  const { run } = Transactions.prototype;
  using spy = vi.spyOn(Transactions.prototype, "run");
  spy.mockImplementation(function (this: Transactions, ...args) {
    const before = app.entries;
    const isAccepted = run.apply(this, args);
    sizes.push(app.entries - before);
    return isAccepted;
  });
  app.operate({ kind: "resume", at: app.now });
  await app.pass(10_000);
  expect(app.status()?.timers).toBe(0);
  expect(Math.max(...sizes)).toBeGreaterThan(512);
  // The limit is 1,024 entries, plus those of the log that reaches it, and the handler's progress.
  expect(Math.max(...sizes)).toBeLessThanOrEqual(1_024 + names.length + 1);
});

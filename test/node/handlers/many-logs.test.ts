import { expect, it } from "vitest";
import { createCommand } from "../../../src/core/log/state.ts";
import { range } from "../../core/handlers/records.ts";
import { deployed, HandlerApp, minuteMs, Service } from "./handler-app.ts";

/** Much other work, so that checkpoints are stored and old rows are removed. Then a new leader is evicted. */
async function moveOn(app: HandlerApp): Promise<void> {
  await app.pass(5_000);
  app.ask({ kind: "commands", commands: range(0, 600).map((at) => createCommand(`other/${at}`)) });
  await app.pass(5_000);
  app.ask({ kind: "transfer", to: 2 });
  await app.pass(5_000);
  expect(app.leader()).toBe("main/2");
  app.restart();
}

it.each(["stopped", "paused"])("more %s logs than a checkpoint can name lose nothing", async (state) => {
  const service = new Service();
  const app = new HandlerApp({ options: { trailingEntries: 10 } });
  await app.deploy({ onFailure: "stop", maxRetries: 0 }, service.failing());
  if (state === "paused") app.operate({ kind: "pause", at: app.now });
  app.fill(range(0, 550));
  await moveOn(app);
  await app.untilIdle();
  service.isDown = false;
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle();
  expect(app.read().toSorted()).toEqual(range(0, 550).sort());
});

const smallQueue = { discovery: { ...deployed.discovery, rowsMax: 10, queuedMax: 40, pendingMax: 4 } };

it("more logs than the queue holds lose nothing, and let the shard sleep during a pause", async () => {
  const count = 300;
  const app = await new HandlerApp({ nodes: 1, options: smallQueue }).deploy(
    { maxConcurrency: 32 },
    () => {},
    null,
  );
  app.operate({ kind: "pause", at: app.now });
  for (let first = 0; first < count; first += 100) app.fill(range(first, first + 100));
  await app.untilIdle();
  expect(app.status()?.isComplete).toBe(false);
  app.restart();
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle(5 * minuteMs);
  expect(app.calls.length).toBe(count);
  expect(new Set(app.calls.map(({ log }) => log)).size).toBe(count);
});

it("more failing logs than the queue holds don't hold up a healthy one, and are all retried", async () => {
  let isDown = true;
  const app = await new HandlerApp({ options: smallQueue }).deploy({}, ({ json }) => {
    if (isDown && json !== "good") throw new Error("down");
  });
  app.fill(range(0, 100));
  await app.pass(5_000);
  app.append("in/healthy", "good");
  await app.pass(1_000);
  expect(app.read()).toEqual(["good"]);
  isDown = false;
  await app.untilIdle(5 * minuteMs);
  expect(app.read().slice(1).toSorted()).toEqual(range(0, 100).sort());
});

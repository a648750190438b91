import { expect, it } from "vitest";
import { createCommand } from "../../../src/core/log/state.ts";
import { range } from "../../core/handlers/records.ts";
import { deployed, minuteMs, Scene, Service } from "./scene.ts";

/** Much other work, so that checkpoints are stored and old rows are removed. Then a new leader is evicted. */
async function moveOn(scene: Scene): Promise<void> {
  await scene.pass(5_000);
  scene.ask({ kind: "commands", commands: range(0, 600).map((at) => createCommand(`other/${at}`)) });
  await scene.pass(5_000);
  scene.ask({ kind: "transfer", to: 2 });
  await scene.pass(5_000);
  expect(scene.leader()).toBe("main/2");
  scene.restart();
}

it.each(["stopped", "paused"])("more %s logs than a checkpoint can name lose nothing", async (state) => {
  const service = new Service();
  const scene = new Scene({ options: { trailingEntries: 10 } });
  await scene.deploy({ onFailure: "stop", maxRetries: 0 }, service.failing());
  if (state === "paused") scene.operate({ kind: "pause", at: scene.now });
  scene.fill(range(0, 550));
  await moveOn(scene);
  await scene.untilIdle();
  service.isDown = false;
  scene.operate({ kind: "resume", at: scene.now });
  await scene.untilIdle();
  expect(scene.read().toSorted()).toEqual(range(0, 550).sort());
});

const smallQueue = { discovery: { ...deployed.discovery, rowsMax: 10, queuedMax: 40, pendingMax: 4 } };

it("more logs than the queue holds lose nothing, and let the shard sleep during a pause", async () => {
  const count = 300;
  const scene = await new Scene({ nodes: 1, options: smallQueue }).deploy(
    { maxConcurrency: 32 },
    () => {},
    null,
  );
  scene.operate({ kind: "pause", at: scene.now });
  for (let first = 0; first < count; first += 100) scene.fill(range(first, first + 100));
  await scene.untilIdle();
  expect(scene.status()?.isComplete).toBe(false);
  scene.restart();
  scene.operate({ kind: "resume", at: scene.now });
  await scene.untilIdle(5 * minuteMs);
  expect(scene.calls.length).toBe(count);
  expect(new Set(scene.calls.map(({ log }) => log)).size).toBe(count);
});

it("more failing logs than the queue holds don't hold up a healthy one, and are all retried", async () => {
  let isDown = true;
  const scene = await new Scene({ options: smallQueue }).deploy({}, ({ json }) => {
    if (isDown && json !== "good") throw new Error("down");
  });
  scene.fill(range(0, 100));
  await scene.pass(5_000);
  scene.append("in/healthy", "good");
  await scene.pass(1_000);
  expect(scene.read()).toEqual(["good"]);
  isDown = false;
  await scene.untilIdle(5 * minuteMs);
  expect(scene.read().slice(1).toSorted()).toEqual(range(0, 100).sort());
});

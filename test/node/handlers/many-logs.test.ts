import { expect, it } from "vitest";
import { createCommand } from "../../../src/core/log/state.ts";
import { range } from "../../core/handlers/records.ts";
import { minuteMs, Scene, Service } from "./scene.ts";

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

it("more logs than the queue holds lose nothing, and let the shard sleep during a pause", async () => {
  const count = 20_600;
  const scene = await new Scene({ nodes: 1 }).deploy({ maxConcurrency: 32 }, () => {}, null);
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

import { Bank } from "./clients/bank.ts";
import { HandlerOperator } from "./clients/handler-operator.ts";
import { HttpWriter } from "./clients/http-writer.ts";
import { Keeper } from "./clients/keeper.ts";
import { LeaseWorker } from "./clients/lease-worker.ts";
import { readTails } from "./clients/reader.ts";
import { SessionWriter } from "./clients/session-writer.ts";
import type { FinalLogs } from "./history.ts";
import { LiveReader } from "./live-readers/live-reader.ts";
import { runFaults } from "./world/faults.ts";
import { closeLogs, createLogs, readLogs } from "./world/logs.ts";
import type { WriterPlan } from "./world/plan.ts";
import { LIVE_READER_TIMEOUT_MS, type Scene, workTimeoutMs } from "./world/scene.ts";
import { until } from "./world/until.ts";

/**
 * Lets the clients of a scene work through its faults, ends the faults, and waits until all come to the end.
 * Returns the final logs. `work` runs the writers and the faults.
 */
export async function play(scene: Scene, work = workByPlan): Promise<FinalLogs> {
  const { plan } = scene;
  await createLogs(scene);
  const liveReaders = plan.liveReaders.map((one) => new LiveReader(scene, one));
  for (const reader of liveReaders) scene.add(reader.run());
  for (const one of plan.readers) scene.add(readTails(scene, one));
  for (const one of plan.consumers)
    for (let at = 0; at < one.workers; at += 1)
      scene.add(new LeaseWorker(scene, one, `${one.name}.worker${at}`).run());
  scene.add(new Keeper(scene).run());
  const operator = new HandlerOperator(scene);
  scene.add(operator.run());
  if (scene.cluster.hasBank) {
    const bank = new Bank(scene);
    scene.bank = bank;
    scene.add(bank.run());
  }
  await work(scene);
  scene.heal();
  await closeLogs(scene);
  const logs = await readLogs(scene);
  await until(() => liveReaders.every((reader) => reader.isAtEnd(logs)), LIVE_READER_TIMEOUT_MS);
  await scene.end();
  await operator.check(logs);
  await scene.bank?.check(scene.cluster.url);
  return logs;
}

/** Runs until the writers are done and all faults have struck. */
export async function workByPlan(scene: Scene, strike = runFaults): Promise<void> {
  let isOver = false;
  const working = [...scene.plan.writers.map((plan) => write(scene, plan)), strike(scene)];
  const all = Promise.all(working).finally(() => {
    isOver = true;
  });
  all.catch(() => undefined);
  if (!(await until(() => isOver, workTimeoutMs(scene.plan))))
    throw new Error(`the writers are stuck: ${scene.settled} batches were answered`);
  await all;
}

/** Runs a writer until all its batches are answered. */
export function write(scene: Scene, plan: WriterPlan): Promise<void> {
  const writer = plan.form === "session" ? new SessionWriter(scene, plan) : new HttpWriter(scene, plan);
  return writer.run();
}

import { setTimeout } from "node:timers/promises";
import { hasSlot, slotOf } from "../../../../src/log/slot.ts";
import { type Shard, shardWith } from "../../../support/cluster/shards.ts";
import { HttpWriter } from "../clients/http-writer.ts";
import { ask } from "./ask.ts";
import { SPLIT_AFTER_MS } from "./chaos-cluster.ts";
import type { SplitPlan, WriterPlan } from "./plan.ts";
import type { Scene } from "./scene.ts";
import { until } from "./until.ts";

/** How long a shard may refuse a split. Its last split may not be complete yet. */
const refusedMs = 3_000;
/** How long a split may take. One by load may first have to wait out the pause after the last split. */
const splitMs = 30_000;
/** The status asks every node of every shard, so it is not asked often. */
const pollMs = 400;
/**
 * The load on one log. Its writers are many and slow, so that a busy machine does not lower their rate much.
 */
const load = { writers: 12, thinkMsMax: 1_500 };

/** A producer that appends small records, one after the other. */
export const plainWriter: Omit<WriterPlan, "name" | "log" | "thinkMsMax"> = {
  form: "http",
  batches: Number.POSITIVE_INFINITY,
  recordsMax: 1,
  charactersMax: 100,
  window: 1,
  isProducer: true,
  newEpoch: 0,
  leavesAfterMax: null,
  doomed: 0,
};

/**
 * Splits a shard while a fault strikes. `release` lets the writers go on, just before the first of the two
 * begins.
 */
export async function besideSplit(
  scene: Scene,
  shard: Shard,
  { by, leadMs }: SplitPlan,
  release: () => void,
  strike: (into?: string) => Promise<void>,
): Promise<void> {
  const after = (ms: number) => setTimeout(Math.max(0, ms));
  if (by === "load") {
    const split = underLoad(scene, shard, () => untilSplit(scene, shard));
    const due = after(SPLIT_AFTER_MS).then(release);
    const [isSplit] = await Promise.all([split, due.then(() => after(leadMs)).then(() => strike())]);
    if (isSplit) scene.coverage.count("split by load");
    return;
  }
  release();
  if (leadMs < 0) await Promise.all([strike(), after(-leadMs).then(() => splitByHand(scene, shard))]);
  else {
    const into = await splitByHand(scene, shard);
    await after(leadMs);
    await strike(into ?? undefined);
  }
}

/** Asks for a split. Returns the id of the new shard, or null if the shard has not agreed. */
export async function splitByHand(scene: Scene, { id }: Shard): Promise<string | null> {
  let into: string | null = null;
  const isPlanned = async (): Promise<boolean> => {
    const answer = await ask(scene, "POST", `/v1/cluster/shards/${id}/splits`);
    into = (answer as { readonly into?: string } | null)?.into ?? null;
    return into !== null;
  };
  scene.coverage.count((await until(isPlanned, refusedMs, pollMs)) ? "split by hand" : "split refused");
  return into;
}

/**
 * Waits until the status shows that a shard has given slots away. Returns false if that did not happen in
 * time.
 */
export const untilSplit = (scene: Scene, shard: Shard): Promise<boolean> =>
  until(async () => (await shardWith(scene.cluster.url, shard.from)).until < shard.until, splitMs, pollMs);

/**
 * Appends to a shard's logs with the lowest and the highest slot, some 15 times a second each, while `work`
 * lasts.
 */
export async function underLoad<T>(scene: Scene, shard: Shard, work: () => Promise<T>): Promise<T> {
  const logs = scene.plan.logs
    .filter(({ name }) => hasSlot(shard, slotOf(name)))
    .toSorted((a, b) => slotOf(a.name) - slotOf(b.name));
  let isDone = false;
  const writing = [...logs.slice(0, 1), ...logs.slice(-1)].flatMap((log, end) =>
    Array.from({ length: load.writers }, (_, at) => {
      const name = `load${Math.round(scene.now())}-${end}-${at}`;
      return new HttpWriter(scene, { ...plainWriter, name, log, thinkMsMax: load.thinkMsMax }).run(
        () => isDone,
      );
    }),
  );
  try {
    return await work();
  } finally {
    isDone = true;
    await Promise.all(writing);
  }
}

import { slotOf } from "../../../../src/log/slot.ts";
import { shardWith } from "../../../support/cluster/shards.ts";
import { untilAnswered } from "../clients/until-answered.ts";
import type { Scene } from "./scene.ts";
import { splitByHand, untilSplit } from "./splits.ts";

const record = "x".repeat(1_000_000);

/**
 * Fills a log until the cluster refuses records, and deletes it. All others must be able to go on after that.
 * If shards split, the full one does before the deletion.
 */
export async function fillStorage(scene: Scene): Promise<void> {
  const name = `filler${scene.plan.seed}`;
  const url = new URL(`/v1/logs/${name}`, scene.cluster.url);
  await untilAnswered(scene, url, { method: "PUT" });
  while ((await append(`${url}/records`)) !== 507 && !scene.over.aborted);
  if (scene.cluster.splits) {
    const shard = await shardWith(scene.cluster.url, slotOf(name));
    const isSplit = (await splitByHand(scene, shard)) !== null && (await untilSplit(scene, shard));
    if (isSplit) scene.coverage.count("full shard split");
  }
  await untilAnswered(scene, url, { method: "DELETE" });
}

/** Makes one attempt. Returns the status, or 0 if there was no answer. */
async function append(url: string): Promise<number> {
  const init = { method: "POST", headers: { "Content-Type": "text/plain" }, body: record };
  const response = await fetch(url, init).catch(() => null);
  await response?.text();
  return response?.status ?? 0;
}

/** Samples the memory of a live cluster, whose Worker is `worker/collecting.ts`. */

import { setTimeout } from "node:timers/promises";
import { request } from "undici";
import { heapBytes, type Inspector } from "./inspector.ts";
import type { DistantCluster } from "./regions/cluster.ts";

export async function peakDuring(work: Promise<void>, pauseMs: number, sample: () => Promise<number>) {
  const ended = work.then(() => false);
  // It may fail during a sample, and is only awaited after that.
  ended.catch(() => {});
  let peak = await sample();
  while (await Promise.race([ended, setTimeout(pauseMs, true)])) peak = Math.max(peak, await sample());
  return peak;
}

export async function liveMegabytes({ url }: DistantCluster, inspector: Inspector): Promise<number> {
  // The debugger slows every promise down, so it is only on for a moment.
  await inspector.call("Debugger.enable");
  const [paused, resumed] = [inspector.next("Debugger.paused"), request(`${url}/gc`, { reset: true })];
  await paused;
  const bytes = await heapBytes(inspector);
  await Promise.all([inspector.call("Debugger.disable"), resumed]);
  return bytes / 1e6;
}

/** Looks into the one V8 isolate in which workerd runs the Worker, the nodes and the runners. */
import { setTimeout } from "node:timers/promises";
import { connectInspector, type Inspector, inspectorTarget } from "../../../../scripts/bench/inspector.ts";
import { liveMegabytes } from "../../../../scripts/bench/live-memory.ts";
import type { DistantCluster } from "../../../../scripts/bench/regions/cluster.ts";

const TIMEOUT_MS = 300_000;

/** The size of the heap and the array buffers, right after a forced collection. */
export function heapMegabytes(cluster: DistantCluster): Promise<number> {
  return inspect(cluster, (inspector) => liveMegabytes(cluster, inspector));
}

/** A snapshot in the format of Chrome's DevTools. */
export function heapSnapshot(cluster: DistantCluster): Promise<string> {
  return inspect(cluster, async (inspector) => {
    const chunks: string[] = [];
    inspector.on<{ chunk: string }>("HeapProfiler.addHeapSnapshotChunk", ({ chunk }) => chunks.push(chunk));
    await inspector.call("HeapProfiler.takeHeapSnapshot");
    return chunks.join("");
  });
}

/** Each use has its own session, because an open one can keep logged objects alive. */
async function inspect<T>(cluster: DistantCluster, use: (inspector: Inspector) => Promise<T>): Promise<T> {
  const inspector = await connectInspector(await inspectorTarget(await cluster.inspectorUrl()));
  const late = setTimeout(TIMEOUT_MS, undefined, { ref: false }).then(() => {
    throw new Error("The inspector does not answer.");
  });
  return Promise.race([use(inspector), late]).finally(() => inspector.close());
}

import { dumpReplica } from "../../node/storage/files.ts";
import type { Replica } from "../oracle/judge-replicas.ts";
import { useDatabases } from "./databases.ts";

/** The rows of the databases of a shard's nodes, read beside the running process. */
export function readReplicas(directory: string, shard = "0"): readonly Replica[] {
  return useDatabases(directory, shard, (database, node) => {
    // The nodes of a new shard pull from different replicas, which may have removed different obsolete rows.
    const pulled = "iif(identity ->> 'origin' IS NULL, 0, snapshot_index)";
    const row = database.prepare(`SELECT max(collected_index, ${pulled}) AS judged FROM node`).get();
    const { judged } = row as { readonly judged: number };
    return { node, judged, rows: dumpReplica(database) };
  });
}

/** The nodes of new shards that are not initialized, and not abandoned either. */
export function readPullers(directory: string): readonly string[] {
  const isPulling = "phase = 'prepared' AND identity ->> 'origin' IS NOT NULL AND is_removed = 0";
  return useDatabases(directory, null, (database, node, shard) =>
    database
      .prepare(`SELECT 1 FROM node WHERE ${isPulling}`)
      .all()
      .map(() => `${shard}/${node}`),
  ).flat();
}

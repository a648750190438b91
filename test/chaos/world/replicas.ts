import type { Replica, Row } from "../oracle/judge-replicas.ts";
import { useDatabases } from "./databases.ts";

/** The rows of the databases of a shard's nodes, read beside the running process. */
export function readReplicas(directory: string, shard = "0"): readonly Replica[] {
  return useDatabases(directory, shard, (database, node) => {
    // The nodes of a new shard pull from different replicas, which may have removed different obsolete rows.
    const pulled = "iif(identity ->> 'origin' IS NULL, 0, snapshot_index)";
    const row = database.prepare(`SELECT max(collected_index, ${pulled}) AS judged FROM node`).get();
    const { judged } = row as { readonly judged: number };
    const rows = database.prepare(
      "SELECT idx, term, kind, log, start, count, checksum, hex(data) AS data FROM entries ORDER BY idx",
    );
    return { node, judged, rows: rows.all() as unknown as readonly Row[] };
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

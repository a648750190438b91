import { globSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { readNodeRow } from "../../../src/node/database/node-row.ts";
import { diskOf, holdsEntries } from "../node/database/files.ts";
import { shardName } from "./shards.ts";

/** How long to wait for a database that a starting node has locked. */
const lockedMs = 10_000;

/**
 * Runs `use` on the database of each node that this shard ever had, and closes it. A null shard stands for
 * all shards.
 */
export function useDatabases<T>(
  directory: string,
  shard: string | null,
  use: (database: DatabaseSync, node: number, shard: string) => T,
): readonly T[] {
  const files = globSync(join(directory, "data/do/timberline-TimberlineNode/*.sqlite"));
  const ofNodes = files.filter((file) => !file.endsWith("metadata.sqlite"));
  return ofNodes.flatMap((file) => {
    const database = new DatabaseSync(file, { timeout: lockedMs, readOnly: true });
    try {
      // All reads must see the same moment, although the node goes on writing.
      database.exec("BEGIN");
      // A split may be cancelled before a node of the new shard has its tables, or it was wiped.
      if (!holdsEntries(database)) return [];
      const { id, shard: name } = readNodeRow(diskOf(database).sql).identity;
      return shard === null || name === shardName(shard) ? [use(database, id, name)] : [];
    } finally {
      database.close();
    }
  });
}

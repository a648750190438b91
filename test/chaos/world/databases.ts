import { globSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync, type DatabaseSyncOptions } from "node:sqlite";
import { groupIdOf } from "../../../src/log/slot.ts";
import type { Identity } from "../../../src/raft/configuration.ts";

/** How long to wait for a database that a starting node has locked, ms. */
const lockedMs = 10_000;

/** Runs `use` on the database of each node that this group ever had, and closes it. */
export function useDatabases<T>(
  directory: string,
  group: string,
  options: DatabaseSyncOptions,
  use: (database: DatabaseSync, node: number) => T,
): readonly T[] {
  const files = globSync(join(directory, "data/do/timberline-TimberlineNode/*.sqlite"));
  const ofNodes = files.filter((file) => !file.endsWith("metadata.sqlite"));
  return ofNodes.flatMap((file) => {
    const database = new DatabaseSync(file, { timeout: lockedMs, ...options });
    try {
      const node = database.prepare("SELECT identity FROM node").get() as { readonly identity: string };
      const { id, cluster } = JSON.parse(node.identity) as Identity;
      return groupIdOf(cluster) === group ? [use(database, id)] : [];
    } finally {
      database.close();
    }
  });
}

import { readNodeRow } from "../../../../src/node/database/node-row.ts";
import { AFTER_KEYS } from "../../../../src/store/map/keys.ts";
import { useDatabases } from "../../../support/cluster/databases.ts";
import { diskOf } from "../../../support/node/database/files.ts";
import { openStore, storedEntries, storedMap } from "../../../support/node/database/stored.ts";
import type { Replica } from "../oracle/judge-replicas.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** What the databases of a shard's nodes hold, read beside the running process. */
export function readReplicas(directory: string, shard = "0", among?: readonly number[]): readonly Replica[] {
  return useDatabases(directory, shard, (database, node) => {
    if (among?.includes(node) === false) return [];
    const disk = diskOf(database);
    return {
      node,
      compacted: openStore(disk).log.compacted.index,
      entries: storedEntries(disk).map(
        ({ index, term, kind, data }) => `${index} ${term} ${kind} ${hex(data)}`,
      ),
      items: Array.from(storedMap(disk).scan("", AFTER_KEYS), ([key, value]) => `${key} ${hex(value)}`),
    };
  }).flat();
}

/** The nodes of new shards that are not initialized, and not abandoned either. */
export function readPullers(directory: string): readonly string[] {
  return useDatabases(directory, null, (database, node, shard) => {
    const disk = diskOf(database);
    const { identity, isStarted, isEmptying, damage } = readNodeRow(disk.sql);
    if (isStarted || identity.origin === undefined || damage !== null) return [];
    return !isEmptying && openStore(disk).stored.hardState.isRemoved ? [] : `${shard}/${node}`;
  }).flat();
}

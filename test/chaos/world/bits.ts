import { GROUPS_LOG } from "../../../src/log/limits.ts";
import { entryKinds, isIntact } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Random } from "../../simulation/world/random.ts";
import type { Replica, Row } from "../oracle/judge-replicas.ts";
import { useDatabases } from "./databases.ts";

/** Rows that are damaged at a time. */
const rowsMax = 20;

/**
 * Flips a bit in the data of some rows of a node, while no process uses its database. Configurations are left as they are:
 * a node that can't read its own does not start, and must be replaced. The simulation of splits damages their steps.
 */
export function flipBits(directory: string, group: string, victim: number, random: Random): void {
  useDatabases(directory, group, { readOnly: false }, (database, node) => {
    if (node !== victim) return;
    const isStep = "coalesce(log, idx) IN (SELECT idx FROM entries WHERE name = ?)";
    const rows = database
      .prepare(
        `SELECT idx, data FROM entries WHERE kind <> 'configuration' AND NOT ${isStep} AND length(data) > 0`,
      )
      .all(GROUPS_LOG) as unknown as readonly { readonly idx: number; readonly data: Uint8Array }[];
    const update = database.prepare("UPDATE entries SET data = ? WHERE idx = ?");
    for (let i = 0; i < Math.min(rowsMax, rows.length); i += 1) {
      const { idx, data } = random.pick(rows);
      const at = random.below(data.length);
      data[at] = (data[at] ?? 0) ^ (1 << random.below(8));
      update.run(data, idx);
    }
  });
}

/** The damaged rows of which another node has a good copy. */
export function unrepaired(replicas: readonly Replica[]): readonly string[] {
  const copies = new Set(replicas.flatMap(({ rows }) => rows.filter(isIntactRow).map(placeOf)));
  return replicas.flatMap(({ node, rows }) =>
    rows
      .filter((row) => copies.has(placeOf(row)) && !isIntactRow(row))
      .map(({ idx }) => `row ${idx} of node ${node} is damaged`),
  );
}

const placeOf = ({ idx, checksum }: Row): string => `${idx}:${checksum}`;

function isIntactRow({ idx, term, checksum, data }: Row): boolean {
  const entry = { index: toIndex(idx), term, checksum, data: Buffer.from(data, "hex") };
  return entryKinds.some((kind) => isIntact({ ...entry, kind }));
}

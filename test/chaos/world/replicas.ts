import type { Replica, Row } from "../oracle/judge-replicas.ts";
import { useDatabases } from "./databases.ts";

/** The rows of the databases of a group's nodes, read beside the running process. */
export function readReplicas(directory: string, group = "0"): readonly Replica[] {
  return useDatabases(directory, group, { readOnly: true }, (database, node) => {
    const mark = database.prepare("SELECT judged_index AS judged FROM node").get();
    const { judged } = mark as { readonly judged: number };
    const rows = database.prepare(
      "SELECT idx, term, kind, log, start, count, checksum, hex(data) AS data FROM entries ORDER BY idx",
    );
    return { node, judged, rows: rows.all() as unknown as readonly Row[] };
  });
}

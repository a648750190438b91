/** A row of a node's log. */
export interface Row {
  readonly idx: number;
  readonly term: number;
  readonly kind: string;
  readonly log: number | null;
  readonly start: number | null;
  readonly count: number | null;
  readonly checksum: number;
  /** In hexadecimal. */
  readonly data: string;
}

export interface Replica {
  readonly node: number;
  /** Up to this row, rows that nobody needs may be removed, or reduced. */
  readonly judged: number;
  /** By index. */
  readonly rows: readonly Row[];
}

/**
 * Checks the databases of a cluster that came to rest: beyond what a node has tidied up, all have the same
 * rows.
 */
export function judgeReplicas(replicas: readonly Replica[]): readonly string[] {
  const tidied = Math.max(...replicas.map(({ judged }) => judged));
  const [first, ...others] = replicas.map(({ node, rows }) => ({
    node,
    rows: rows.filter(({ idx }) => idx > tidied).map((row) => JSON.stringify(row)),
  }));
  if (first === undefined) return ["there is no replica"];
  return others.flatMap(({ node, rows }) => {
    const at = Array.from({ length: Math.max(rows.length, first.rows.length) }).findIndex(
      (_, nth) => rows[nth] !== first.rows[nth],
    );
    if (at === -1) return [];
    return [`node ${first.node} has ${brief(first.rows[at])}, and node ${node} has ${brief(rows[at])}`];
  });
}

const brief = (row = "no more row"): string => row.slice(0, 120);

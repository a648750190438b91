export interface Replica {
  readonly node: number;
  /** The entries up to this index have left its log. */
  readonly compacted: number;
  /** The later ones, as text. */
  readonly entries: readonly string[];
  /** The keys and values of its map after all entries, as text and in order. */
  readonly items: readonly string[];
}

/** Checks the databases of a cluster that came to rest: all have the same map, and their logs end alike. */
export function judgeReplicas(replicas: readonly Replica[]): readonly string[] {
  const common = Math.max(...replicas.map(({ compacted }) => compacted));
  const [first, ...others] = replicas.map(({ node, compacted, entries, items }) => ({
    node,
    lines: [...entries.slice(common - compacted), ...items, `its end at ${compacted + entries.length}`],
  }));
  if (first === undefined) return ["there is no replica"];
  return others.flatMap(({ node, lines }) => {
    const at = lines.findIndex((line, nth) => line !== first.lines[nth]);
    if (at === -1) return [];
    return [`node ${first.node} has ${brief(first.lines[at])}, and node ${node} has ${brief(lines[at])}`];
  });
}

const brief = (line = ""): string => line.slice(0, 120);

import { type Contents, contentsOf } from "../../../core/backup/contents.ts";
import { theEnd } from "../../../core/backup/moment.ts";
import type { Loss, WholeGroup } from "../../../core/backup/parts.ts";
import { groupIdAt, groupIdOf } from "../../../core/log/slot.ts";
import { partsIn } from "./parts-in.ts";

/** What a salvaged file has and lacks: as facts for its JSON, and as a text. */
export async function reportOn(path: string) {
  const contents = await contentsOf(partsIn([path]), theEnd);
  const groups = contents.groups.map((group) => factsOf(group, contents));
  const lines = groups.flatMap(linesOf);
  if (groups.every(({ from }) => from === "leader"))
    lines.push(
      `Every group of ${contents.cluster} has a leader, so none needed a salvage. Does CLUSTER still have the old name?`,
    );
  return { facts: { salvaged: groups }, text: lines.join("\n") };
}

export type Report = Awaited<ReturnType<typeof reportOn>>;

function factsOf({ head, end }: WholeGroup, { losses, logs }: Contents) {
  const { cluster: name, salvagedFrom: from = "leader" } = head;
  return {
    group: groupIdOf(name),
    from: typeof from === "string" ? from : from.node,
    index: end.index,
    losses: losses.filter(({ group }) => group === name).map(({ cause, at, log }) => ({ cause, at, log })),
    gaps: logs.flatMap((log) =>
      log.group === name && log.hasGap ? { log: log.name, earliest: log.state.earliest } : [],
    ),
  };
}

function linesOf({ group, from, index, losses, gaps }: ReturnType<typeof factsOf>): readonly string[] {
  const gapLines = gaps.map(
    ({ log, earliest }) => `${log} has a gap. Restored, it begins at record ${earliest}.`,
  );
  const details = [...new Set(losses.map(lossText)), ...gapLines].map((line) => `  ${line}`);
  return [`Group ${group}: ${sourceText(from, index)}`, ...details];
}

function sourceText(from: number | string, index: number): string {
  if (from === "leader") return "read as usual, because it has a leader.";
  if (from === "nobody")
    return "no node holds anything, so its logs are missing. Take them from your last backup.";
  return `read from node ${from}, up to its last index, ${index}. Records that only the lost nodes had are missing. Records that were never acknowledged may have come along.`;
}

function lossText({ cause, at, log }: Omit<Loss, "kind">): string {
  switch (cause) {
    case "damaged-row":
      return `${log ?? "An unknown log"} has an unreadable row, at index ${at}. It may lack records or a change.`;
    case "partial-snapshot":
      return "This node was still copying its group's rows, so whole logs may be missing.";
    case "lost-split":
      return `The new group ${groupIdAt(at)} has no survivor that answers. Its logs are saved as they were at the split.`;
    case "silent-node":
      return `Node ${at} did not answer, and may hold newer records. If it comes back, salvage again.`;
  }
}

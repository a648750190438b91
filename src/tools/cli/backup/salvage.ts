/** The report that `timberline backup --salvage` prints: where each shard came from, and what may be lost. */

import type { BackupContents } from "../../../backup/contents.ts";
import type { WholeShard } from "../../../backup/sections.ts";
import type { FoundLoss } from "../../../backup/suspect-states.ts";
import { readBackup } from "../../../handlers/backup/read-backup.ts";
import { shardIdAt, shardIdOf } from "../../../log/slot.ts";
import { readFileSections } from "./sections-in.ts";

/** Describes what a salvaged file contains and what it is missing, both as JSON and as text. */
export async function salvageReport(path: string) {
  const contents = await readBackup(readFileSections(path));
  const shards = contents.shards.map((shard) => factsOf(shard, contents));
  const lines = shards.flatMap(linesOf);
  if (shards.every(({ from }) => from === "leader"))
    lines.push(
      `Every shard of ${contents.cluster} has a leader, so none needed a salvage. ` +
        "Does TIMBERLINE_CLUSTER still have the old name?",
    );
  const warnings = shards.some(({ from }) => from !== "leader") ? [UNDONE_CHANGES] : [];
  const suspect = contents.logs.filter(({ isSuspect }) => isSuspect).map(({ name }) => name);
  if (suspect.length > 0) lines.push(suspectText(suspect));
  return { facts: { salvaged: shards, suspect, warnings }, text: [...lines, ...warnings].join("\n") };
}

const NAMES_MAX = 10;

function someOf(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more (see --json)` : "";
  return names.slice(0, NAMES_MAX).join(", ") + more;
}

/** The warning about logs whose states may not match their positions. */
export function suspectText(names: readonly string[]): string {
  return (
    "The states of these logs may be wrong, because the salvage lacks rows: " +
    `${someOf(names)}. Check them before you let clients in.`
  );
}

/** The report can't name these changes, because only the lost nodes knew of them. */
const UNDONE_CHANGES = [
  "Changes that only the lost nodes had are undone. A private log may be public again, a fenced writer may",
  "write again, a closed log may be open, and deleted logs or trimmed records may be back. The same goes for",
  "other settings, consumers, snapshots and tenants' limits.",
  "After the restore, repeat your recent changes before you let clients in.",
].join("\n");

function factsOf({ head, end }: WholeShard, { losses, logs }: BackupContents) {
  const { shard: name, salvagedFrom: from = "leader" } = head;
  return {
    shard: shardIdOf(name),
    from: typeof from === "string" ? from : from.node,
    index: end.index,
    losses: losses.filter(({ shard }) => shard === name).map(({ shard: _, ...loss }) => loss),
    gaps: logs.flatMap((log) =>
      log.shard === name && log.hasGap ? { log: log.name, earliest: log.state.earliest } : [],
    ),
  };
}

function linesOf({ shard, from, index, losses, gaps }: ReturnType<typeof factsOf>): readonly string[] {
  const gapLines = gaps.map(
    ({ log, earliest }) => `${log} has a gap. Restored, it begins at record ${earliest}.`,
  );
  const details = [...new Set(losses.map(lossText)), ...gapLines].map((line) => `  ${line}`);
  return [`Shard ${shard}: ${sourceText(from, index)}`, ...details];
}

function sourceText(from: number | string, index: number): string {
  if (from === "leader") return "read as usual, because it has a leader.";
  if (from === "nobody")
    return "no node holds anything, so its logs are missing. Restore them from your last backup.";
  return (
    `read from node ${from}, up to its last index, ${index}. Records that only the lost nodes had are ` +
    "missing. Records that were never acknowledged may be included."
  );
}

function lossText({ cause, at, logs }: Omit<FoundLoss, "shard">): string {
  switch (cause) {
    case "damaged-page":
      return logs.length === 0
        ? "A page is unreadable. Logs may be missing, or lack archived records."
        : `A page is unreadable. These logs may be missing or incomplete: ${someOf(logs)}.`;
    case "damaged-log":
      return `Some entries from index ${at} on are unreadable. Any log may lack records or a change.`;
    case "partial-snapshot":
      return (
        "This node was still receiving a copy, so whole logs may be missing, and handlers may " +
        "apply records twice."
      );
    case "lost-split":
      return (
        `The new shard ${shardIdAt(at)} has no survivor that answers. ` +
        "Its logs are saved as they were at the split."
      );
    case "silent-node":
      return `Node ${at} did not answer, and may hold newer records. If it comes back, salvage again.`;
  }
}

/**
 * Finds the layer's states in a salvage that may not match their positions. A state and its position are
 * committed together, but they are different keys. If only the state is lost, the layer goes on from an
 * older state, or from none. If only the position is lost, it applies records twice. A state can't be
 * computed again, so an operator has to check it.
 */
import { LAYER_LOG } from "../log/limits.ts";
import { slotOfLog } from "../log/slot.ts";
import type { FoundLog } from "./found-logs.ts";
import type { SalvageLoss } from "./sections.ts";

export interface FoundLoss extends Pick<SalvageLoss, "cause" | "at"> {
  readonly shard: string;
  /** The logs that may have had keys in a damaged map page, if their names are still known. */
  readonly logs: readonly string[];
}

/** The log with `isSuspect` set, if it has a state that one of its shard's losses may affect. */
export function markIfSuspect(log: FoundLog, losses: readonly FoundLoss[]): FoundLog {
  const isAffected = losses.some((loss) => affects(loss, log));
  return isAffected && log.layer.hasState && !log.deleted ? { ...log, isSuspect: true } : log;
}

function affects({ cause, at, logs }: FoundLoss, log: FoundLog): boolean {
  switch (cause) {
    case "damaged-page":
      return logs.includes(log.name) || logs.includes(LAYER_LOG);
    case "damaged-log":
    case "partial-snapshot":
      return true;
    // The old shard has these states as of the split, but their callers may have seen later ones.
    case "lost-split":
      return slotOfLog(log) >= at;
    case "silent-node":
      return false;
  }
}

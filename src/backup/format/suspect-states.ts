/**
 * Finds the states in a salvage that may not match their handler's position. A state and its position are
 * committed together, but they are different keys. If only the state is lost, the handler goes on from an
 * older state, or from none. If only the position is lost, it applies records twice. A state can't be
 * computed again, so an operator has to check it.
 */
import type { Control } from "../../handlers/rules/state.ts";
import { HANDLERS_LOG } from "../../log/limits.ts";
import { slotOfLog } from "../../log/slot.ts";
import type { FoundLog } from "./found-logs.ts";
import type { Loss } from "./sections.ts";

export interface FoundLoss extends Pick<Loss, "cause" | "at"> {
  readonly shard: string;
  /** The logs that may have had keys in a damaged page, if their names are still known. */
  readonly logs: readonly string[];
}

/** The log with `isSuspect` set, if it has a state that one of its shard's losses may affect. */
export function withSuspicion(log: FoundLog, losses: readonly FoundLoss[]): FoundLog {
  const isAffected = losses.some((loss) => affects(loss, log));
  return isAffected && log.hasState && !log.deleted ? { ...log, isSuspect: true } : log;
}

function affects({ cause, at, logs }: FoundLoss, log: FoundLog): boolean {
  switch (cause) {
    case "damaged-page":
      return logs.includes(log.name) || logs.includes(HANDLERS_LOG);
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

/** The names of the handlers that have a suspect state. */
export function suspectHandlers(logs: readonly FoundLog[]): ReadonlySet<string> {
  const handlers = logs.flatMap((log) => (log.isSuspect ? log.handlers : []));
  return new Set(handlers.filter(({ control }) => control.hasState).map(({ name }) => name));
}

/** Pauses each handler that has a suspect state, so that it decides nothing before the operator's check. */
export function pausedIfSuspect(
  controls: ReadonlyMap<string, Control>,
  logs: readonly FoundLog[],
): ReadonlyMap<string, Control> {
  const suspects = suspectHandlers(logs);
  return new Map(
    [...controls].map(([name, one]) => [name, suspects.has(name) ? { ...one, isPaused: true } : one]),
  );
}

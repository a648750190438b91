/**
 * Finds the states in a salvage that may not match their handler's position. A state and its position are
 * committed together, but they are different rows. If only the state's row is lost, the handler goes on from
 * an older state. If only the position's row is lost, it applies records twice. A state can't be computed
 * again, so an operator has to check it.
 */
import type { Control } from "../handlers/state.ts";
import { HANDLERS_LOG } from "../log/limits.ts";
import { slotOfLog } from "../log/slot.ts";
import type { FoundLog } from "./found-logs.ts";
import type { Loss } from "./sections.ts";

/** The log with `isSuspect` set, if it has a state that one of the losses may affect. */
export function withSuspicion(
  log: FoundLog,
  losses: readonly (Loss & { readonly shard: string })[],
): FoundLog {
  const isAffected = losses.some((loss) => loss.shard === log.shard && affects(loss, log));
  return isAffected && log.hasState && !log.deleted ? { ...log, isSuspect: true } : log;
}

function affects({ cause, at, log: damaged }: Loss, log: FoundLog): boolean {
  switch (cause) {
    case "damaged-row":
      // A hidden log no longer has the name that the loss gives.
      return log.isHidden || [null, HANDLERS_LOG, log.name].includes(damaged);
    case "partial-snapshot":
      return true;
    // The old shard has these states as of the split, but its watermark has moved on since.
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

/**
 * Finds stored data that the deployed code can't serve (decision 63). It need not cause any lag or failure:
 * a log outside the pattern gets no turns, and a call to a newer state is refused before it is stored.
 */

import { tooNewError } from "../../rules/accepted.ts";
import { type KnownHandler, removalCommand, uncoveredPatterns } from "../../rules/admission.ts";
import { literalPrefix } from "../../rules/pattern.ts";
import { handlesLog } from "../../rules/plan.ts";
import type { HandlerLogStatus } from "../../wire/requests.ts";
import type { HandlerStore } from "../metadata/store.ts";

/** The most names that a status reads for one pattern. */
const NAMES_MAX = 100;

/** What is stranded and what to do about it, or null. `logs` are some of those that have work. */
export function whyStranded(
  store: HandlerStore,
  name: string,
  logs: readonly HandlerLogStatus[],
): string | null {
  const control = store.livingControl(name)?.value;
  if (control === undefined) return null;
  const handler = store.known(name);
  const reasons = [whyTooNew(store, handler, logs), control.hasState && whyUncovered(store, handler)];
  return reasons.filter(Boolean).join(" ") || null;
}

function whyTooNew(
  store: HandlerStore,
  { name, declared }: KnownHandler,
  logs: readonly HandlerLogStatus[],
): string | null {
  for (const { name: log, failure } of logs)
    if (failure?.needsNewerCode) return `The log ${log} waits. ${failure.error}`;

  const { stateVersion } = store.cursorsOf(name).progress;
  if (declared === undefined || declared.version >= stateVersion) return null;
  return `Some logs may refuse calls. ${tooNewError("Their state", stateVersion, declared.version)}`;
}

function whyUncovered(store: HandlerStore, handler: KnownHandler): string | null {
  const patterns = uncoveredPatterns(handler.control, handler.declared?.pattern ?? null);
  const [logs] = patterns.flatMap((pattern) => describeUncovered(store, handler, pattern) ?? []);
  if (logs === undefined) return null;
  return (
    `It no longer handles ${logs}. Their records and their retention wait. Deploy it for those logs ` +
    `again, or delete its data there: ${removalCommand(handler)}.`
  );
}

/** Returns null if there is no such log, as with a mistyped pattern that has been corrected. */
function describeUncovered(store: HandlerStore, { declared }: KnownHandler, pattern: string): string | null {
  const { logs } = store.deps;
  const names = logs.names({ prefix: literalPrefix(pattern), after: null, limit: NAMES_MAX });
  const example = names.find((log) => {
    const isLeft = handlesLog({ pattern }, log) && !(declared && handlesLog(declared, log));
    return isLeft && logs.incarnation(log)?.deleted === false;
  });
  if (example !== undefined) return `some logs of ${pattern}, such as ${example}`;
  return names.length === NAMES_MAX ? `some logs of ${pattern}` : null;
}

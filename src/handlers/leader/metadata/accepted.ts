/** Reads and writes what logs have accepted for handlers: see `handlers/rules/accepted.ts`. */

import type { MapChange } from "../../../base/map-change.ts";
import { batchOfEntry } from "../../../log/entry-codec.ts";
import { logOfEntry } from "../../../log/state-machine/apply.ts";
import { schema } from "../../../log/state-machine/schema.ts";
import type { AppendCommand } from "../../../log/types.ts";
import type { NewEntry } from "../../../node/layer/layer.ts";
import { toIndex } from "../../../raft/types.ts";
import {
  type AcceptedVersions,
  mayApplyCall,
  nothingAccepted,
  schemaVersionsForLog,
  tooNewError,
  versionNeeded,
  withoutRangesBefore,
  withVersionRange,
} from "../../rules/accepted.ts";
import { mayHaveData } from "../../rules/admission.ts";
import { calleeOf } from "../../rules/app-state.ts";
import { sourceKeys } from "../../rules/keys.ts";
import { letterPrefix } from "../../rules/letters.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { readAppState } from "./app-state.ts";
import { scanDeadLetters } from "./letters.ts";
import type { HandlerStore } from "./store.ts";

export const readAcceptedVersions = (
  { store, handler }: Pick<Cursors, "store" | "handler">,
  log: string,
): AcceptedVersions => store.get(sourceKeys.accepted(handler, log)) ?? nothingAccepted;

/**
 * The changes that must be in the same entry as its records. They follow the writer's code and not the
 * leader's, which may lack the handler or have another version of it.
 */
export function acceptedChanges(
  store: HandlerStore,
  { name, entry, schemas }: NewEntry,
): readonly MapChange[] {
  const batch = schemas && batchOfEntry(entry);
  if (!batch) return [];
  const { start: from, timestamp } = entry;
  const changed = new Map<string, AcceptedVersions>();
  const latest = (handler: string): AcceptedVersions =>
    changed.get(handler) ??
    (entry.kind === "create" ? nothingAccepted : readAcceptedVersions({ store, handler }, name));

  // Suppose that one release raises the version and mistypes the pattern. Its rollback gets these records.
  const ofStoredData = schemas.filter(({ reader }) => {
    const control = store.livingControl(reader);
    return control !== null && mayHaveData(control.value, name);
  });
  for (const { reader, version } of [...schemaVersionsForLog(name, schemas), ...ofStoredData]) {
    const before = latest(reader);
    // Pruning takes reads, so it only happens when a log gets its first record of a further version.
    const grows = before.versions.length > 0 && before.versions.every((range) => range.version !== version);
    const kept = grows ? withoutRangesBefore(before, firstReachable(store, reader, name)) : before;
    changed.set(reader, withVersionRange(kept, { version, from, until: from + batch.count }));
  }
  const callee = calleeOf(batch.records);
  if (callee !== undefined && !mayApplyCall(latest(callee), from))
    changed.set(callee, { ...latest(callee), firstCall: from });

  const index = toIndex(store.deps.indexes.last + 1);
  return Array.from(changed, ([handler, accepted]) => {
    const key = sourceKeys.accepted(handler, name);
    const stored = { version: index, timestamp, due: null, value: key.encode(accepted) };
    return schema.metadata(logOfEntry(entry, index)).at(key.key).put(stored);
  });
}

/**
 * The first record that a handler can still get. A trim alone does not rule that out. A dead letter has a
 * copy of its record, which older code must not retry after a rollback. And a running job may yet fail.
 */
function firstReachable(store: HandlerStore, handler: string, log: string): number {
  const source = store.livingControl(handler) && store.source(handler, log);
  if (source === null) return 0;
  const cursors = store.cursorsOf(handler);
  const [letter] = scanDeadLetters(cursors, letterPrefix(log));
  return Math.min(source.incarnation.state.earliest, cursors.peek(source).position, letter?.seq ?? Infinity);
}

/** Lets a handler apply the calls from `firstCall` on. Must be called in a transaction of the handler. */
export function acceptOldCalls(cursors: Cursors, log: string, firstCall: number): void {
  cursors.store.put(sourceKeys.accepted(cursors.handler, log), {
    ...readAcceptedVersions(cursors, log),
    firstCall,
  });
}

/**
 * Why a call must be refused after a rollback, or null. It would hang, and be applied days after its caller
 * has given up. If the caller or this leader has the newer code, a runner may well have it too.
 */
export function whyRolledBack(store: HandlerStore, handler: string, call: AppendCommand): string | null {
  const { name: log, schemas = [] } = call;
  if (store.livingControl(handler) === null) return null;
  const callerVersion = schemas.find(({ reader }) => reader === handler)?.version ?? 0;
  const version = Math.max(callerVersion, store.declaration(handler)?.version ?? 0);
  const cursors = store.cursorsOf(handler);

  const state = cursors.progress.stateVersion > version ? readAppState(cursors, log)?.state : undefined;
  if (state && state.version > version) return tooNewError(`The state of ${log}`, state.version, version);

  const accepted = readAcceptedVersions(cursors, log);
  const source = versionNeeded(accepted, 0, Infinity) > version && store.source(handler, log);
  const needed = source ? versionNeeded(accepted, cursors.peek(source).position, source.tail) : 0;
  return needed > version ? tooNewError(`A waiting record of ${log}`, needed, version) : null;
}

/** Reads and writes the application's state and the results of calls: see `core/handlers/app-state.ts`. */

import {
  type AppState,
  appKeys,
  type CallResult,
  noAppState,
  RESULT_MEMORY_MS,
  stateBytes,
  unexpired,
} from "../../core/handlers/app-state.ts";
import { dueKey, timeIn } from "../../core/handlers/due.ts";
import type { JobEffects } from "../../core/handlers/results.ts";
import { encodeValue } from "../../core/handlers/state.ts";
import { type Incarnation, presentIncarnation } from "../../core/log/view.ts";
import type { FailedCallStatus } from "../../protocol/transport/handlers.ts";
import type { Cursors } from "./cursors.ts";
import type { HandlerMetadata } from "./metadata.ts";

/** A state and its newest results share an entry up to this size. */
const SHARED_BYTES_MAX = 4_096;

/** The most pages of results that expire in one step. */
const EXPIRED_MAX = 64;

export const readAppState = ({ store, handler }: Cursors, log: string): AppState =>
  store.read<AppState>(appKeys.state(handler), log)?.value ?? noAppState;

/** The stored results of the records from `from` up to `until`, in order. */
export function* resultsIn(
  cursors: Cursors,
  log: string,
  from: number,
  until: number,
): Generator<CallResult> {
  const { store, handler } = cursors;
  const isInRange = ({ seq }: CallResult): boolean => from <= seq && seq < until;
  const newest = readAppState(cursors, log).results;
  let last = keyBefore(handler, from);
  while (from < (newest[0]?.seq ?? Infinity) && (last ?? "") < appKeys.results(handler, until - 1)) {
    const [key] = store.keys(appKeys.results(handler), 1, last, log);
    if (key === undefined) break;
    yield* store.read<CallResult[]>(key, log)?.value.filter(isInRange) ?? [];
    last = key;
  }
  yield* newest.filter(isInRange);
}

/** The results that are stored together with that of the record `seq`, if it has one. */
export function resultsAround(cursors: Cursors, log: string, seq: number): readonly CallResult[] {
  const { store, handler } = cursors;
  const newest = readAppState(cursors, log).results;
  if (seq >= (newest[0]?.seq ?? Infinity)) return newest;
  const [key] = store.keys(appKeys.results(handler), 1, keyBefore(handler, seq), log);
  return key === undefined ? [] : (store.read<CallResult[]>(key, log)?.value ?? []);
}

/**
 * The newest failed call of the last day, if this shard still has its log. Such a call leaves no dead letter
 * and no lag. So without this, a deployment that fails every call would look healthy.
 */
export function readLastFailedCall(cursors: Cursors): FailedCallStatus | null {
  const { store, progress } = cursors;
  const { host, logs } = store.deps;
  const failed = progress.lastFailedCall;
  if (failed === undefined || host.now() >= failed.at + RESULT_MEMORY_MS) return null;
  const log = presentIncarnation(failed.log, logs)?.name;
  if (log === undefined || !store.owns(log)) return null;
  const { seq, at } = failed;
  const result = resultsAround(cursors, log, seq).find((one) => one.seq === seq);
  return result && "error" in result ? { log, seq, at, message: result.error } : null;
}

/** The pages after this key end at `seq` or later. */
const keyBefore = (handler: string, seq: number): string | null =>
  seq === 0 ? null : appKeys.results(handler, seq - 1);

/** Stores a job's state and results. Must be called in a transaction of the handler. */
export function writeAppState(
  cursors: Cursors,
  { id, name: log, state: { earliest } }: Incarnation,
  effects: Pick<JobEffects, "state" | "results">,
): void {
  const { store, handler } = cursors;
  if (effects.state === null && effects.results.length === 0) return;
  const now = store.deps.host.now();
  const failed = effects.results.findLast((result) => "error" in result);
  if (failed) cursors.update({ lastFailedCall: { log: id, seq: failed.seq, at: failed.at } });
  const before = readAppState(cursors, log);
  const state = effects.state ?? before.state;
  const revision = before.revision + Number(effects.state !== null);
  let results = [...unexpired(before.results, earliest, now), ...effects.results];
  const last = results.at(-1);
  if (last !== undefined && stateBytes(state) + encodeValue(results).length > SHARED_BYTES_MAX) {
    writeResults(store, log, appKeys.results(handler, last.seq), results);
    results = [];
  }
  if (state !== before.state || results.length + before.results.length > 0)
    store.write(appKeys.state(handler), { state, revision, results }, null, log);
}

/** Writes or removes a page. One with old failures is looked at again once it is twice as old. */
export function writeResults(
  store: HandlerMetadata,
  log: string,
  key: string,
  page: readonly CallResult[],
): boolean {
  const now = store.deps.host.now();
  const last = page.at(-1);
  if (last === undefined) return store.write(key, null, null, log);
  const due = dueKey("results", now + Math.max(RESULT_MEMORY_MS, now - last.at));
  store.results.add(due);
  return store.write(key, page, due, log);
}

/** Removes some results that have expired. This never wakes a shard. */
export function expireResults(store: HandlerMetadata): void {
  const { host, logs } = store.deps;
  const now = host.now();
  const expired = [...store.results.take(EXPIRED_MAX, (due) => timeIn(due) <= now)];
  for (const { log: id, key, due } of expired) {
    const log = presentIncarnation(id, logs);
    if (log === null || !store.owns(log.name)) continue;
    const page = unexpired(store.read<CallResult[]>(key, log.name)?.value ?? [], log.state.earliest, now);
    if (!writeResults(store, log.name, key, page)) store.results.add(dueKey("results", timeIn(due)));
  }
}

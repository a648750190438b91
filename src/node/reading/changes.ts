/** Finds the logs that new entries have changed, so that a commit wakes only their readers. */

import type { LogId } from "../../core/log/types.ts";
import type { Index } from "../../core/raft/types.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import type { NodeDeps } from "../host.ts";

/** What a reader waits on: its log's incarnation, or the name while there is no log yet. */
export type WatchKey = LogId | string;

export const watchKeyOf = ({ log, name }: { readonly log: LogId; readonly name: string }): WatchKey =>
  log === MISSING_LOG ? name : log;

/**
 * The logs that the entries in (after, upTo] have changed. Returns null if any log may have changed: either
 * the range is partly compacted, so rows may be missing, or a split may have moved logs away.
 * @param withNames whether to include newly used names, which costs a second query
 */
export function changedIn(
  { raft, splits, storage }: Pick<NodeDeps, "raft" | "splits" | "storage">,
  after: Index,
  upTo: Index,
  withNames: boolean,
): readonly WatchKey[] | null {
  if (after < raft.state.snapshot.index || splits.changeIn(after, upTo)) return null;
  const logs = storage.touched(after, upTo);
  return withNames ? [...logs, ...storage.claimed(after, upTo)] : logs;
}

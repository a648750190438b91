import type { LogId } from "../../core/log/types.ts";
import type { Index } from "../../core/raft/types.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import type { NodeDeps } from "../host.ts";

/** What a reader waits on: its log's incarnation, or the name while there is no log yet. */
export type WatchKey = LogId | string;

export const watchKeyOf = ({ log, name }: { readonly log: LogId; readonly name: string }): WatchKey =>
  log === MISSING_LOG ? name : log;

/**
 * What the entries in (after, upTo] have changed. Null: anything, because a snapshot or a split came in.
 * @param withNames whether any reader waits on a name. Otherwise that query is saved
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

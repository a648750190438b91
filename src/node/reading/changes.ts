/** Finds the logs that new entries have changed, so that a commit wakes only their readers. */

import type { EntryEffects } from "../../log/state-machine/effects.ts";
import type { LogId } from "../../log/types.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import { PREFIX_WILDCARD } from "../../protocol/transport/changes.ts";
import type { Index } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";

type Deps = Pick<NodeDeps, "splits" | "storage">;

/** What a reader waits on: its log's incarnation, the name while there is no log yet, or a prefix. */
export type WatchKey = LogId | string;

export const watchKeyOf = ({ log, name }: { readonly log: LogId; readonly name: string }): WatchKey =>
  log === MISSING_LOG ? name : log;

/**
 * The logs that the applied entries after `after` have changed. Returns null if any log may have changed:
 * either some of those entries are compacted, or a split may have moved logs away.
 */
export function logsChangedAfter(deps: Deps, after: Index): readonly WatchKey[] | null {
  const effects = effectsIn(deps, after);
  return effects && [...effects.touched, ...effects.claimed];
}

/** The keys of the prefixes that those entries may have changed. None if `logsChangedAfter` gives null. */
export function prefixesChangedAfter(deps: Deps, after: Index): ReadonlySet<WatchKey> {
  const keys = new Set<WatchKey>();
  for (const name of effectsIn(deps, after)?.names ?? [])
    for (let length = 0; length <= name.length; length += 1)
      keys.add(name.slice(0, length) + PREFIX_WILDCARD);
  return keys;
}

/** Like `logsChangedAfter`, for the readers of states. An append alone is no news to them. */
export function statesChangedAfter(deps: Deps, after: Index): readonly WatchKey[] | null {
  const effects = effectsIn(deps, after);
  if (effects === null) return null;
  return [...new Set([...effects.withNewMetadata(), ...effects.freed, ...effects.claimed])];
}

function effectsIn({ splits, storage }: Deps, after: Index): EntryEffects | null {
  // A node that has just started asks from 0. Suppose that a member has been down since the shard was new,
  // so nothing is compacted. Each wake would read the whole log, which can be a gigabyte.
  if (after === 0) return null;
  return splits.changeIn(after, storage.appliedIndex) ? null : storage.effectsAfter(after);
}

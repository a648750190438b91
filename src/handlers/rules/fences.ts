/**
 * Fences keep erased outputs from arriving late. Suppose that an output is in flight while an erasure removes
 * it at its source, or that a deposed leader still sends it. It would create its log after the erasure. So
 * each output says how much of its shard's Raft log the sender had seen, and a target refuses those from
 * before the last erasure. The source sends an output again if it still has it.
 */

import type { ShardIndex } from "../../log/types.ts";
import type { LogView } from "../../log/view.ts";
import { handlerKeys } from "./keys.ts";

const storedFences = (view: LogView): readonly ShardIndex[] => handlerKeys.fences().get(view)?.value ?? [];

/**
 * Whether an erasure has fenced off the outputs of this sender. A shard that has split off since the erasure
 * needs no fence, because it never had the erased outputs.
 */
export const isFenced = (sender: ShardIndex, view: LogView): boolean =>
  storedFences(view).some(({ slot, index }) => slot === sender.slot && sender.index < index);

/** Merges new fences with the stored ones. A late request lowers none. */
export function mergeFences(fences: readonly ShardIndex[], view: LogView): readonly ShardIndex[] {
  const ascending = [...storedFences(view), ...fences].sort((a, b) => a.index - b.index);
  return [...new Map(ascending.map((fence) => [fence.slot, fence])).values()];
}

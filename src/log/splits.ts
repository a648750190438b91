/**
 * How a shard records its splits (decision 25). `node/splits/` carries them out.
 *
 * Each step is an ordinary metadata entry in `SHARDS_LOG`, so it survives elections and snapshots without any
 * special code. Once the `split` step is committed, the slots never return to the old shard.
 */

import { pack, toList, toNatural, toText, unpack } from "../base/packed.ts";
import { type Index, type NodeId, toIndex } from "../raft/types.ts";
import { decodeLogEntry, isMetadataEntry } from "./entry-codec.ts";
import type { MetadataEntry } from "./view.ts";

/**
 * The steps of a split. Each has its own metadata key, whose version is therefore the step's Raft index.
 *
 * - `planned`: the nodes of the new shard copy the old shard's state.
 * - `split`: from this entry on, the slots belong to the new shard.
 * - `released`: the new shard needs no more entries from the old one.
 * - `cleared`: this shard has deleted the other one's logs. Both shards write this step.
 * - `cancelled`: written instead of `split`. The old shard keeps the slots, and the new shard's name is never
 *   reused.
 */
export type SplitStep = "planned" | "split" | "released" | "cleared" | "cancelled";

/** What a Worker needs to know about a split to find the new shard. */
export interface SplitPoint {
  /** The first slot of the new shard. */
  readonly at: number;
  /** The regions of its nodes 1, 2 … */
  readonly regions: readonly string[];
}

/** A split according to the steps in a node's log, including uncommitted ones. */
export interface Split extends SplitPoint {
  /**
   * The old shard's voters at the time of the plan. Node 1 of the new shard copies the first one, and so on.
   */
  readonly voters: readonly NodeId[];
  /** The first leader of the new shard. Null before the step `split`. */
  readonly leader: NodeId | null;
  /** The index of each step, or `NEVER` if it isn't in the log. */
  readonly steps: Readonly<Record<SplitStep, Index>>;
  /** The time of its last step, in ms since the epoch. */
  readonly timestamp: number;
}

/** The index of a step that has not happened. It compares as later than any entry. */
export const NEVER = toIndex(Number.POSITIVE_INFINITY);

/** The prefix of a step's key. Log and tenant names can't contain `#`, so no other key looks like it. */
export const STEP_PREFIX = "g#";

/** The key of a step's metadata entry. */
export const splitStepKey = (at: number, step: SplitStep): string => `${STEP_PREFIX}${at}:${step}`;

/** The value of the step `planned`. */
export const encodeSplitPlan = ({ regions, voters }: Pick<Split, "regions" | "voters">): Uint8Array =>
  pack([regions, voters]);

/** The value of a later step. Only `split` names a leader. */
export const encodeSplitStep = (leader?: NodeId): Uint8Array => pack(leader === undefined ? [] : [leader]);

/**
 * The splits that the metadata entries of `SHARDS_LOG` describe, in the order of their plans. Throws
 * `CodecError`.
 */
export function decodeSplits(entries: readonly MetadataEntry[]): readonly Split[] {
  const splits = new Map<number, Split>();
  for (const { key, value, version, timestamp } of entries.toSorted((a, b) => a.version - b.version)) {
    const [slot, step = ""] = key.slice(STEP_PREFIX.length).split(":");
    const at = Number(slot);
    const fields = unpack(value);
    const before = splits.get(at) ?? planOf(at, fields);
    const leader = step === "split" ? toNatural(fields[0]) : before.leader;
    const steps = { ...before.steps, [step]: version };
    splits.set(at, { ...before, leader, timestamp, steps });
  }
  return [...splits.values()];
}

function planOf(at: number, [regions, voters]: readonly unknown[]): Split {
  const steps = { planned: NEVER, split: NEVER, released: NEVER, cleared: NEVER, cancelled: NEVER };
  const plan = { at, regions: toList(regions).map(toText), voters: toList(voters).map(toNatural) };
  return { ...plan, leader: null, steps, timestamp: 0 };
}

/**
 * Whether an encoded entry is a step of a split. This runs for every entry that is written, so it only
 * decodes metadata entries.
 */
export function isSplitStep(data: Uint8Array): boolean {
  const entry = isMetadataEntry(data) ? decodeLogEntry(data) : null;
  return entry?.kind === "metadata" && entry.key.startsWith(STEP_PREFIX);
}

import type { ShardIndex } from "../../log/types.ts";

/** One step of an erasure, at the leader of one shard. */
export interface EraseRequest {
  readonly kind: "erase";
  /** The name of one log, or the beginning of many. */
  readonly name: string;
  readonly isPrefix: boolean;
  readonly position: ErasurePosition;
  /** To be stored before the step: see `LayerTerm.raiseFences`. */
  readonly fences?: readonly ShardIndex[];
}

export type ErasureSelection = Pick<EraseRequest, "name" | "isPrefix">;

export const erasureCovers = ({ name, isPrefix }: ErasureSelection, log: string): boolean =>
  isPrefix ? log.startsWith(name) : log === name;

/** An erasure deletes the logs, removes the layer's copies, and checks that no log has appeared since. */
export const erasurePasses = ["logs", "copies", "check"] as const;

/** How far an erasure has come in a shard. */
export interface ErasurePosition {
  readonly pass: (typeof erasurePasses)[number];
  /** The last name or key that was scanned, or empty. */
  readonly after: string;
  /** From the leader's last answer. With any other, the step does nothing but return the right one. */
  readonly nonce: number | null;
}

export interface ErasureStep {
  /** How many logs were deleted. */
  readonly logs: number;
  /** How many waiting outputs for other logs were found and kept. */
  readonly keptOutputs: number;
  /** Some of the other logs that still read erased records. */
  readonly forks: readonly string[];
  /** Set if a backup holds the shard, or if a check has found a log. */
  readonly obstacle?: "hold" | "log";
  /** Null once the shard is done with this pass. */
  readonly next: ErasurePosition | null;
}

/** A step of the pass `copies`. */
export type RemovedCopies = Pick<ErasureStep, "keptOutputs" | "obstacle" | "next">;

export interface EraseAnswer extends ErasureStep {
  readonly kind: "erase";
  /** The end of the Raft log after the step. It is committed. */
  readonly end: ShardIndex;
}

/** One step of an erasure, at the leader of one shard. */
export interface EraseRequest {
  readonly kind: "erase";
  /** The name of one log, or the beginning of many. */
  readonly name: string;
  readonly isPrefix: boolean;
  readonly position: ErasurePosition;
}

/** How far an erasure has come in a shard. It deletes the logs, and then removes the handlers' copies. */
export interface ErasurePosition {
  readonly part: "logs" | "copies";
  /** The last name or key that was scanned, or empty. */
  readonly after: string;
  /** If this is false, the copies are only searched once a log was deleted. */
  readonly needsCopies: boolean;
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
  /** Null once the shard is done. */
  readonly next: ErasurePosition | null;
}

export interface EraseAnswer extends ErasureStep {
  readonly kind: "erase";
}

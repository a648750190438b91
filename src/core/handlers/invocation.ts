import type { StoredBatch } from "../log/types.ts";
import type { Output } from "./state.ts";

/** What a leader must know of a handler in the Worker's code. `HandlerOptions` explains the fields. */
export interface Declaration {
  readonly name: string;
  readonly pattern: string;
  /** Whether the function takes one record or a list. */
  readonly form: "record" | "batch";
  /** A time, ms since the epoch; 0: the earliest records. */
  readonly from: number | "tail";
  readonly maxBatchSize: number;
  readonly maxConcurrency: number;
  readonly maxRetries: number;
  readonly retryDelayMs: number;
  readonly timeoutMs: number;
  readonly onFailure: "dead-letter" | "stop";
}

/** A leader's call to a runner, with the next records of one log. */
export interface Invocation {
  readonly handler: string;
  readonly log: string;
  /** At least one record, and no gaps. */
  readonly batches: readonly StoredBatch[];
  /** How often the first record has failed so far. */
  readonly attempts: number;
  /** False in a replay: what the records emit is dropped. */
  readonly emits: boolean;
  /** How many records that can never succeed the runner may skip. At the next one it stops. */
  readonly skipsMax: number;
  /** The key of the records' ids. */
  readonly secret: string;
}

export type InvocationResult =
  | Handled
  /** No record has reached the handler: the runner is out of reach, or runs another version of the code. */
  | { readonly kind: "unavailable"; readonly error: string }
  /** The runner took the call, and never answered. A record may have crashed it. */
  | { readonly kind: "lost" };

/** A runner may stop after any record, so that calls stay short. */
export interface Handled {
  readonly kind: "handled";
  /** The records before this one are done or skipped. */
  readonly next: number;
  /** What the done records have emitted. Outputs for one log are in their order. */
  readonly outputs: readonly Output[];
  readonly skipped: readonly { readonly seq: number; readonly error: string }[];
  /** Why the record `next` has failed. Null: it was not tried. */
  readonly failure: RecordFailure | null;
}

export interface RecordFailure {
  readonly error: string;
  /**
   * - `record`: another attempt may succeed.
   * - `permanent`: none can.
   * - `batch`: several records have failed together, and any of them may be the cause.
   * - `cluster`: the handler needed Timberline, which was unavailable.
   */
  readonly cause: "record" | "permanent" | "batch" | "cluster";
  /** The delay that the error has asked for, ms. */
  readonly delayMs: number | null;
}

/** A runner begins no further record after this time, ms. So a backlog holds up no other log for long. */
export const TIME_SLICE_MS = 250;

/** How long a leader waits for an invocation, ms. The last record may begin at the end of the slice. */
export const invocationMs = ({ timeoutMs }: Declaration): number => TIME_SLICE_MS + timeoutMs + 5_000;

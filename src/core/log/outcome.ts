import type { Index } from "../raft/types.ts";
import type { Command, LogState, Seq } from "./types.ts";

/** The outcome of a command. Positions are record sequence numbers. `end` and `tail` are exclusive. */
export type Outcome =
  | Created
  | AppendOutcome
  | Altered
  | { readonly kind: "deleted" }
  /** Null: there is no such consumer, and there was nothing to do. */
  | { readonly kind: "consumer"; readonly consumer: ConsumerOffset | null }
  /** `version` is the version to expect in the next write; 0 if there is no value any more. */
  | { readonly kind: "metadata-set"; readonly version: number }
  /**
   * `before` is that of the log's snapshot now. `stored`: it is the command's snapshot, and not one that was
   * there.
   */
  | { readonly kind: "snapshot"; readonly before: Seq; readonly stored: boolean }
  /** `tail` is the position of the log's next record. `whole`: nothing is missing any more. */
  | { readonly kind: "restored"; readonly tail: Seq; readonly whole: boolean }
  | Refused;

/** The outcome of each kind of command, unless the log's state forbids it. */
export const outcomeKinds = {
  create: "created",
  append: "appended",
  trim: "altered",
  close: "altered",
  fence: "altered",
  renew: "altered",
  delete: "deleted",
  consumer: "consumer",
  metadata: "metadata-set",
  snapshot: "snapshot",
  restore: "restored",
} as const satisfies Readonly<Record<Command["kind"], Outcome["kind"]>>;

/** All outcomes that a command of this kind can have. */
export type OutcomeOf<C extends Command> = DoneOutcome<C> | Refused;

/** The outcome of a command that is not refused. */
export type DoneOutcome<C extends Command> = Extract<
  Outcome,
  { readonly kind: (typeof outcomeKinds)[C["kind"]] }
>;

export const isRefused = (outcome: Outcome): outcome is Refused => outcome.kind === "refused";

export interface Created {
  readonly kind: "created";
  /** Whether this command created the log; false if it existed already. */
  readonly fresh: boolean;
  readonly tail: Seq;
  /** Bytes of the batches that are not trimmed. For a fork, the batches of its source don't count. */
  readonly bytes: number;
  /** Timestamp of the log's last entry, ms since the epoch. */
  readonly timestamp: number;
  readonly state: LogState;
}

export interface AppendOutcome {
  readonly kind: "appended";
  readonly start: Seq;
  readonly end: Seq;
  /** The next sequence number right after this append. */
  readonly tail: Seq;
  readonly timestamp: number;
  /** The Raft index and term of the entry. */
  readonly index: Index;
  readonly term: number;
  /** A retry: the positions are those of the first attempt. */
  readonly duplicate: boolean;
  /** The producer's newest batch of this epoch; null for an append without a producer. */
  readonly producerSeq: number | null;
  /** Whether the log is closed now. */
  readonly closed: boolean;
  /** This attempt has created the log. */
  readonly created?: true;
}

/** The log was trimmed, closed, fenced or renewed, or nothing had to change. */
export interface Altered {
  readonly kind: "altered";
  readonly tail: Seq;
  readonly state: LogState;
  /**
   * A producer's retry of the batch that had closed the log, or a fence whose token was set already: see
   * `FencedAt`.
   */
  readonly duplicate: boolean;
}

/** A durable position in a log. */
export interface ConsumerOffset {
  readonly position: Seq;
  /** Changes with each write. Also a fencing token for the holder of the lease. */
  readonly version: number;
  readonly lease: Lease | null;
}

export interface Lease {
  readonly holder: string;
  /** Ms since the epoch, on the leader's clock. */
  readonly until: number;
  /** The duration that was asked for. */
  readonly ms: number;
}

/** The committed state of the log forbids the command. Nothing was written. */
export interface Refused {
  readonly kind: "refused";
  readonly refusal: Refusal;
}

export type Refusal =
  /** `deleted`: a log of this name existed before. */
  | { readonly reason: "log-not-found"; readonly deleted?: true }
  /** The log is deleted, but forks of it exist: its name can't be used again yet. */
  | { readonly reason: "log-gone" }
  /** Something newer was decided after the command began, so it was not meant for the log as it is now. */
  | { readonly reason: "overtaken" }
  /** A log of this name exists, with other settings than asked for. */
  | { readonly reason: "log-exists" }
  /** The name has an alias, or a log that a split has moved: the shard that has `slot` knows more. */
  | { readonly reason: "moved"; readonly slot: number }
  /** The name belongs to one shard, and the source of the fork to another. */
  | { readonly reason: "name-taken" }
  /** The log is still being restored. */
  | { readonly reason: "log-incomplete" }
  | { readonly reason: "log-closed"; readonly tail: Seq }
  /** `source`: the type is that of this log, the source of a fork. */
  | {
      readonly reason: "content-type-mismatch";
      readonly contentType: string | null;
      readonly source?: string;
    }
  /** The writer's sequence is not greater than the log's last one. */
  | { readonly reason: "writer-sequence-regression"; readonly writerSeq: string }
  /** `expectedSeq` was not the tail. */
  | {
      readonly reason: "sequence-mismatch";
      readonly expectedSeq: number;
      readonly tail: Seq;
      readonly fencingToken: string | null;
    }
  /** The command's fencing token was not the log's token. */
  | { readonly reason: "fenced"; readonly fencingToken: string | null; readonly tail: Seq }
  /** A newer epoch of the producer has appended. */
  | { readonly reason: "stale-producer-epoch"; readonly epoch: number }
  /** Earlier batches of the producer are missing. A new epoch begins at 0. */
  | {
      readonly reason: "producer-sequence-gap";
      readonly expectedSeq: number;
      readonly receivedSeq: number;
      readonly isNewEpoch: boolean;
    }
  /** A retry of a batch whose records have been trimmed or archived since. */
  | {
      readonly reason: "batch-trimmed";
      readonly earliest: Seq;
      readonly tail: Seq;
      readonly producerSeq: number;
      readonly closed: boolean;
    }
  /** A batch or a metadata entry is too large. */
  | { readonly reason: "batch-too-large"; readonly bytes: number; readonly bytesMax: number }
  /** A position beyond the tail. */
  | { readonly reason: "beyond-tail"; readonly tail: Seq }
  /** The source has trimmed the record at which a fork would begin. */
  | { readonly reason: "trimmed"; readonly earliest: Seq; readonly tail: Seq }
  | { readonly reason: "source-not-found" }
  | { readonly reason: "source-gone" }
  /** The chain of forks would be too long. */
  | { readonly reason: "fork-too-deep"; readonly depthMax: number }
  | { readonly reason: "version-mismatch"; readonly version: number }
  /** Another client holds the lease; null: the caller's lease is over, and no client holds it. */
  | { readonly reason: "lease-held"; readonly lease: Lease | null };
